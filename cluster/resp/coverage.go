package resp

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
)

// leads reports whether a partition's commands can run through the session's port without MOVED.
func (s *session) leads(partition int) bool {
	if s.kind != ClusterPort {
		return true
	}
	exec := s.srv.backend.Executor(s.ns, partition)
	return exec != nil && exec.Leading()
}

// covered returns the partitions of a command on the whole namespace. On a cluster port they are those of the node's
// shard in CLUSTER SLOTS, so a listed replica has its master's. problem is the error reply, or "".
func (s *session) covered(write bool) (only cursors.Selection, problem string) {
	if s.kind != ClusterPort {
		return nil, ""
	}
	shard := s.srv.opt.NodeID
	if master, replica := masterOf(s); replica && write {
		return nil, readOnly
	} else if replica {
		shard = master.ID
	}
	only = cursors.None(s.ns.Partitions)
	for p := range s.ns.Partitions {
		switch leader, known := s.srv.lastLeader(s.ns, p); {
		case s.leads(p), known && leader.ID == shard:
			only.Add(p)
		case !known: // no node would cover it
			return nil, clusterDown
		}
	}
	return only, ""
}

// relayTo runs a cluster port's command at the leaders of some partitions, in a round of its own.
func (rd *round) relayTo(only cursors.Selection, spec *command.Spec, args [][]byte) {
	rd.finish()
	all := rd.newWhole(spec, args)
	for p := range rd.session.ns.Partitions {
		if only.Has(p) {
			part := rd.newPart(all, rd.session.ns, p, false, false)
			part.Args = args
			rd.start(part)
		}
	}
	if len(all.parts) == 0 {
		gather(all)
	}
	rd.lanes.relay = true
	rd.finish()
}
