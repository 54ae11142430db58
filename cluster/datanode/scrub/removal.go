package scrub

import (
	"context"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cluster/nodeapi"
)

// A new replica is a copy of the leader's. If the leader has a wrong value, two moves replace both right
// copies, and all replicas agree ever after. So a replica that can be reached is compared before it is removed.

// Clear tells whether a replica of a partition that this node leads may be removed, and begins a pass if one is
// needed. The caller repeats its request until the answer is yes.
func (s *Scrubber) Clear(ctx context.Context, r Replica, req nodeapi.ClearanceRequest) (nodeapi.Clearance, error) {
	if !r.Leading() {
		return nodeapi.Clearance{}, ErrNotLeader
	}
	c, again := s.recordOf(r).clearance(req, r.Name())
	if !again {
		return c, nil
	}
	err := s.request(ctx, ask{Replica: r, unpaced: true})
	c.Pass = s.recordOf(r).Pass
	return c, err
}

// clearance answers a request, and reports whether a new pass has to begin.
func (r *record) clearance(req nodeapi.ClearanceRequest, partition string) (c nodeapi.Clearance, again bool) {
	c.Pass, c.Bytes = req.Pass, r.Bytes
	recent := req.Pass != 0 && r.Pass >= req.Pass
	switch {
	case r.state() == nodeapi.ScrubUndecided:
		c.Obstacle = "the replicas differ, and no majority decides: placedriver ctl partition compare " + partition
	case len(r.Found) > 0: // a repair is under way, and a pass follows it
	case !recent:
		return c, true
	case r.Running:
	case slices.Contains(r.Good, req.Node):
		c.Cleared = true
	default:
		c.Obstacle = fmt.Sprintf("the replica on node %d couldn't be compared with the others (%s); "+
			"if that node is stopped, it is removed without a comparison", req.Node, r.Missing)
		return c, true
	}
	return c, false
}
