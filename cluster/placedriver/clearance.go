package placedriver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// The replica that a step removes may be the last one with a right value. So the partition's leader first
// compares it with the others. A move does that before the new replica joins: a copy of a wrong leader would
// turn a majority against it into a tie. A driver that takes a step over compares again.

// awaitsClearance reports whether the step's replica may have to be compared before an action.
func (r *running) awaitsClearance(a action) bool {
	return !r.clearance.Cleared && (r.Kind == placement.Move || r.Kind == placement.Remove) &&
		(a.kind == join || a.kind == hand || a.kind == expel && a.node != 0)
}

// comparable reports whether a node has a good voter that isn't the only one.
func (g *group) comparable(p *meta.Placement, node meta.NodeID) bool {
	id := p.RaftIDs[node]
	return len(g.voters) > 1 && slices.Contains(g.voters, id) && !g.doubted[id]
}

// clear asks the partition's leader about the comparison. It returns what the step does meanwhile.
func (l *leader) clear(ctx context.Context, r *running, g *group) (action, error) {
	waiting := action{kind: comparing, node: r.From}
	n := l.opts.Meta.View().Nodes[g.leader]
	if n == nil {
		return waiting, fmt.Errorf("partition %s: metadata doesn't know its leader, node %d", r.Partition, g.leader)
	}
	if n.EventFormat < meta.UserLogFormat { // the release that brought that format brought the request
		l.log(r).Warn("placement: a replica is removed without a comparison: its leader runs an earlier release")
		r.clearance.Cleared = true
		return action{kind: cleared, node: r.From}, nil
	}
	asked := nodeapi.ClearanceRequest{Node: r.From, Pass: r.clearance.Pass}
	c, err := l.client.clearance(ctx, &n.Node, r.Partition, asked)
	if err != nil {
		return waiting, err
	}
	s := *r.state.Load()
	if s.obstacle = cmp.Or(c.Obstacle, s.obstacle); c.Bytes > r.compared { // a pass that starts again is no progress
		r.compared, s.moved = c.Bytes, time.Now()
	}
	r.state.Store(&s)
	r.clearance = c
	if c.Cleared {
		return action{kind: cleared, node: r.From}, nil
	}
	return waiting, nil
}

func (c *client) clearance(
	ctx context.Context, leader *meta.Node, id meta.PartitionID, req nodeapi.ClearanceRequest,
) (answer nodeapi.Clearance, err error) {
	body, err := json.Marshal(req)
	if err == nil {
		r := nodeapi.Request{Method: http.MethodPost, Target: "/cluster/scrub/" + id.String() + "/removal", Body: body}
		err = c.send(ctx, changeWithin, leader, r, &answer)
	}
	return answer, err
}
