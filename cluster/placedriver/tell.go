package placedriver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// The elected driver tells its findings to the data nodes. So they are in /health, in the metrics that
// the alert rules use, and in doctor's output, none of which knows a driver. A healthy cluster costs no
// request, and another one a request for each node and survey.

// toEveryNode is the number of findings up to which every node gets all. Beyond it, a finding about a
// partition goes to one node, so that the cost doesn't grow with nodes times partitions.
const toEveryNode = 100

// tellNodes tells the nodes the findings of each survey, until the office ends.
func (l *leader) tellNodes() {
	var last *survey
	quiet := map[meta.NodeID]bool{} // nodes that know that nothing is left to tell
	for wait.For(l.ctx, l.opts.Interval/2) == nil {
		if s := l.survey.last.Load(); s != last && !s.at.IsZero() && s.view.Revision != 0 && !l.shouldYield(s) {
			last = s
			l.tell(l.judge(l.situation(s), ""), quiet)
		}
	}
}

// tell sends each node its message. While there is work, an empty one shows that a driver is at it.
func (l *leader) tell(v *verdict, quiet map[meta.NodeID]bool) {
	findings := append(v.own.Lasting(v.at.Add(-l.opts.Interval/2)), v.ofLearners()...)
	idle := len(findings)+len(v.own.Findings)+len(v.running) == 0
	// A message outlasts some surveys, each of which may wait for silent nodes.
	valid := 6*l.opts.Interval + 4*askWithin
	shares := v.share(findings)
	for id := range shares {
		if idle && quiet[id] {
			delete(shares, id)
		}
	}
	deaf := map[uint64]error{}
	var mu sync.Mutex
	var telling errgroup.Group
	telling.SetLimit(asked)
	for id, share := range shares {
		telling.Go(func() error {
			status, err := l.send(&v.view.Nodes[id].Node, share, valid)
			mu.Lock()
			defer mu.Unlock()
			quiet[id] = idle && status == http.StatusOK
			if err == nil && status != http.StatusOK {
				deaf[uint64(id)] = fmt.Errorf("status %d", status)
			}
			return nil
		})
	}
	_ = telling.Wait() // a node that doesn't answer gets the next message
	l.deaf.Store(&deaf)
}

func (l *leader) send(n *meta.Node, findings []health.Finding, valid time.Duration) (status int, err error) {
	body, err := json.Marshal(health.Message{Findings: findings, ValidMillis: valid.Milliseconds()})
	if err != nil {
		return 0, err
	}
	req := nodeapi.Request{Method: http.MethodPost, Target: "/health/driver", Body: body}
	a, err := l.client.exchange(l.ctx, askWithin, n, req)
	if a == nil {
		return 0, err
	}
	return a.StatusCode, err
}

// ofLearners returns the findings of the nodes with a learner's role, which doctor can't list.
func (v *verdict) ofLearners() (all []health.Finding) {
	for id, r := range v.reports {
		if v.view.Nodes[id].Role != "" {
			all = append(all, r.Findings...)
		}
	}
	return slices.DeleteFunc(all, func(f health.Finding) bool { return f.Told })
}

// share returns the findings for each data node that answers and can show them.
func (v *verdict) share(findings []health.Finding) map[meta.NodeID][]health.Finding {
	shares := map[meta.NodeID][]health.Finding{}
	var listeners []meta.NodeID
	for _, a := range v.answers {
		if id := meta.NodeID(a.Node.ID); a.Complete() && v.view.Nodes[id].Role == "" {
			shares[id], listeners = nil, append(listeners, id)
		}
	}
	if len(listeners) == 0 {
		return nil
	}
	for i, f := range findings {
		to := listeners
		if id, err := meta.ParsePartitionID(f.Partition); err == nil && len(findings) > toEveryNode {
			to = []meta.NodeID{listeners[i%len(listeners)]}
			voters := v.parts[id].Voters
			at := slices.IndexFunc(voters, func(n meta.NodeID) bool { return slices.Contains(listeners, n) })
			if at >= 0 {
				to[0] = voters[at]
			}
		}
		for _, id := range to {
			shares[id] = append(shares[id], f)
		}
	}
	return shares
}
