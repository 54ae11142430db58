package console

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// markStandbys notes in the map which other clusters are closed to clients, in all namespaces that lead there.
func (c *Console) markStandbys(ctx context.Context, m *flowMap) {
	p := newPeers(ctx, c.opts.DialPeer, m.feeds)
	defer p.close()
	for _, out := range m.Out {
		// The cluster behind a troubled link may be dead, and the page would wait for it.
		if !out.Cluster || out.Level != "ok" || !p.isStandby(out.Name) {
			continue
		}
		for _, side := range [][]flow{m.In, m.Out} {
			if i := slices.IndexFunc(side, out.same); i >= 0 {
				side[i].Standby = true
			}
		}
	}
}

func (p *peers) isStandby(cluster string) (closed bool) {
	for i := range p.feeds {
		if f := &p.feeds[i]; !f.inbound && f.ID == f.root && f.leadsTo(cluster) {
			if closed = p.isClosed(cluster, f.Namespace); !closed {
				break
			}
		}
	}
	return closed
}

// isClosed reports whether a node of another cluster says that a namespace takes no writes of clients.
func (p *peers) isClosed(cluster, namespace string) bool {
	_, top := p.topology(cluster, namespace)
	web := direct.PinTo(cluster).HTTP(1, p.dial)
	defer web.CloseIdleConnections()
	for _, n := range top.GetNodes() {
		if !n.Alive {
			continue
		}
		var answer nodeapi.Primary // the status is 503 for a standby
		a, err := nodeapi.Client{HTTP: web, Limit: maxAnswer}.Do(p.ctx,
			nodeapi.Request{Address: n.Http, Target: "/primary/" + namespace})
		if err == nil && json.Unmarshal(a.Body, &answer) == nil && answer.InContact {
			return !answer.Writable
		}
	}
	return false
}

// isStandby reports whether a cluster is closed to clients, and gets the changes of another.
func isStandby(c *Cluster, m *flowMap) bool {
	return slices.ContainsFunc(m.In, func(f flow) bool { return f.Cluster }) &&
		!slices.ContainsFunc(c.Partitions, func(p Partition) bool { return !p.Closed })
}
