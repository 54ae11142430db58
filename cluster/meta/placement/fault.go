package placement

// Fault is the kind of a partition's finding.
type Fault int

// The faults, the worst last.
const (
	NoFault   Fault = iota // a step runs that only balances the cluster
	Misplaced              // a replica is to move or to leave
	Crowded                // too many replicas share a data centre or a rack
	TooFew                 // fewer replicas than wanted are up to date
	NoQuorum               // it has no leader, or no majority that is up to date
)

// present returns the partition as it is. On a board, its running step counts as done.
func (b *board) present(p *part) *part {
	if p.step == nil {
		return p
	}
	now := *p
	now.voters = make([]int, len(p.Voters))
	for i, id := range p.Voters {
		now.voters[i] = b.index[id]
	}
	return &now
}

// fault returns the worst fault of a partition that has a finding. A running step excuses none.
func (b *board) fault(p *part) Fault {
	now := b.present(p)
	spare := b.spare(now)
	switch {
	case spare < 0 || p.Leader == 0:
		return NoQuorum
	case spare+quorum(len(now.voters)) < p.space.Replicas:
		return TooFew
	case len(now.voters) == p.space.Replicas && b.crowding(p.space.class, now.voters) > p.space.crowding:
		return Crowded
	case p.step != nil && p.step.Cause == Balance:
		return NoFault
	default:
		return Misplaced
	}
}
