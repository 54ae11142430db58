package scrub

import (
	"cmp"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// record is the state of one partition's comparisons. Nodes exchange and save it as JSON. A record
// doesn't change once it is shared: the leader edits a clone.
type record struct {
	// Magic is the namespace's magic code. A record of another one is void.
	Magic int64 `json:"magic"`
	// Term and Step order the records of a partition, without a clock.
	Term uint64 `json:"term"`
	Step uint64 `json:"step"`

	// Since is the beginning of the first pass. Ended is the end of the last one, Compared of the
	// last one in which every voter had answered for every part.
	Since    time.Time `json:"since,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`
	Compared time.Time `json:"compared,omitzero"`
	// Witnesses has the Copies of the last pass that found all voters equal (witness.go).
	Witnesses map[meta.NodeID]string `json:"witnesses,omitempty"`

	// The fields below describe the last pass, which may be running.
	Pass    uint64 `json:"pass"`
	Running bool   `json:"running,omitempty"`
	// Asked says that an operator has asked for it, or for the pass whose repairs it checks.
	Asked bool `json:"asked,omitempty"`
	// Unpaced says that a move waits for it, so that Settings.BytesPerSecond doesn't apply.
	Unpaced bool `json:"unpaced,omitempty"`
	// Keep is the node whose replica the operator has declared right, or 0.
	Keep   meta.NodeID `json:"keep,omitempty"`
	Next   []byte      `json:"next,omitempty"` // the beginning of the next part
	Bytes  int64       `json:"bytes,omitempty"`
	Voters int         `json:"voters,omitempty"`
	// Answered are the voters that have answered for every part. Good are those that were also
	// right in every part. Missing says why the pass is incomplete, or is empty.
	Answered []meta.NodeID `json:"answered,omitempty"`
	Good     []meta.NodeID `json:"good,omitempty"`
	Missing  string        `json:"missing,omitempty"`
	// Copies names the voters' snapshots at the first part. Nobody changes the map.
	Copies map[meta.NodeID]string `json:"copies,omitempty"`

	// Found has the first difference of each odd replica, and the first tie.
	Found []difference `json:"found,omitempty"`
	// Rebuilt is the difference for which a replica was last told to rebuild itself.
	Rebuilt *nodeapi.ScrubDifference `json:"rebuilt,omitempty"`
}

type difference struct {
	nodeapi.ScrubDifference
	From []byte `json:"from,omitempty"`
	To   []byte `json:"to,omitempty"`
}

func (r *record) clone() *record {
	c := *r
	c.Answered, c.Good, c.Found = slices.Clone(r.Answered), slices.Clone(r.Good), slices.Clone(r.Found)
	return &c
}

func (r *record) newer(than *record) bool {
	return cmp.Or(cmp.Compare(r.Term, than.Term), cmp.Compare(r.Step, than.Step)) > 0
}

// begin starts a pass. The differences of earlier passes stay until a complete one has ended.
func (r *record) begin(voters []meta.NodeID, asked bool, now time.Time) {
	if r.Since.IsZero() {
		r.Since = now
	}
	r.Pass++
	r.Unpaced = false
	r.Running, r.Asked, r.Keep, r.Next, r.Bytes, r.Missing = true, asked, 0, nil, 0, ""
	r.Voters, r.Answered, r.Good = len(voters), slices.Clone(voters), slices.Clone(voters)
}

// end ends the pass after its last part.
func (r *record) end(voters []meta.NodeID, now time.Time) {
	r.Running, r.Next, r.Ended, r.Voters = false, nil, now, len(voters)
	if r.Missing == "" && len(common(voters, r.Answered)) < len(voters) {
		r.Missing = "a replica has joined during the comparison"
	}
	if r.Missing == "" {
		r.Compared = now
		r.Found = slices.DeleteFunc(r.Found, func(d difference) bool { return d.Pass != r.Pass })
		if len(r.Found) == 0 {
			r.Witnesses = r.Copies
		}
	}
}

// abandon ends the pass before its last part. No replica is known to be good then.
func (r *record) abandon(why string, now time.Time) {
	r.Running, r.Next, r.Ended, r.Good, r.Missing = false, nil, now, nil, why
}

// has reports whether this pass has found a node odd already, or a tie if the node is 0.
func (r *record) has(odd meta.NodeID) bool {
	return slices.ContainsFunc(r.Found, func(d difference) bool { return d.Odd == odd && d.Pass == r.Pass })
}

// add replaces an earlier pass's difference of the same node.
func (r *record) add(d difference) {
	r.Found = append(slices.DeleteFunc(r.Found, func(old difference) bool { return old.Odd == d.Odd }), d)
}

// urgent reports whether the partition goes before the others.
func (r *record) urgent() bool { return len(r.Found) > 0 || r.Running && r.Asked }

// retryShare is the part of a period after which an incomplete pass is repeated.
const retryShare = 8

// due reports whether the next pass should begin. A time in the future comes from a wrong clock,
// and must not put the pass off for longer than a period.
func (r *record) due(period time.Duration, now time.Time) bool {
	if r.Missing != "" {
		period /= retryShare
	}
	return r.Ended.IsZero() || now.Sub(r.Ended).Abs() >= period
}

// common returns the nodes that are in both lists.
func common(a, b []meta.NodeID) []meta.NodeID {
	return slices.DeleteFunc(slices.Clone(a), func(n meta.NodeID) bool { return !slices.Contains(b, n) })
}
