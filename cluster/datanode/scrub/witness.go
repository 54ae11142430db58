package scrub

import "github.com/zankv/zankv/cluster/meta"

// A replica that was filled from a snapshot has its sender's wrong values, too. If it counted like any
// other, an odd leader and its copy would outvote the last good replica, and have it rebuilt. So a copy
// is no witness until a complete pass has found all voters equal. Each copy has a random name, and the
// record keeps the names of that pass. Without the record, no copy is a witness.

// copies returns the names of the copies among the replicas that have answered.
func (o *outcome) copies() map[meta.NodeID]string {
	names := map[meta.NodeID]string{}
	for node, a := range o.answers {
		if a.Copy != "" {
			names[node] = a.Copy
		}
	}
	return names
}

// proven is right, but returns nil if replicas differ and the majority depends on copies that are no
// witnesses.
func (o *outcome) proven(voters int, rec *record) []meta.NodeID {
	right := o.right(voters, rec.Keep)
	if rec.Keep != 0 || !o.differs() {
		return right
	}
	witnesses := 0
	for _, node := range right {
		if name := o.answers[node].Copy; name == "" || name == rec.Witnesses[node] {
			witnesses++
		}
	}
	if witnesses <= voters-len(right) {
		return nil
	}
	return right
}
