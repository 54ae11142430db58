package admin

import (
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/nodeapi"
)

func (a raftGroups) raftStats(only string, leadersOnly bool) []nodeapi.RaftGroup {
	var local []replicas.Held
	var groups []*multiraft.Group
	for ns, r := range a.o.Table.All {
		if (only == "" || ns.Config.Name == only) && (!leadersOnly || r.Leading()) {
			local, groups = append(local, replicas.Held{Namespace: ns, Replica: r}), append(groups, r.Group())
		}
	}
	all, statuses := []nodeapi.RaftGroup{}, a.o.Raft.Statuses(groups)
	for i, r := range local {
		status, ok := statuses[groups[i]]
		if !ok {
			continue
		}
		nodes, conf := r.Members(), status.Conf()
		p := a.o.Meta.View().Partition(replicas.PartitionID(r.Name()))
		outranked := func(id uint64) bool {
			return p != nil && a.o.Fitness.Outranked(&p.Placement, meta.NodeID(nodes[id]))
		}
		all = append(all, nodeapi.RaftGroup{
			Partition: r.Name(), GroupID: r.Namespace.Meta.GroupID(int(r.Partition())),
			Leader:  meta.NodeID(nodes[status.Lead]),
			Members: raftMembers(conf.Voters, nodes), Learners: raftMembers(conf.Learners, nodes),
			Conf: (*nodeapi.RaftConf)(&conf), Stat: statOf(&status, outranked),
			Known: a.o.Meta.KnownOf(r.Namespace.Config.Name, int(r.Partition())), Indexes: r.IndexDigest(),
			KeepsStart: r.Growth().KeepsStart(),
		})
	}
	return all
}

func raftMembers(ids []uint64, nodes map[uint64]transport.NodeID) (all []nodeapi.RaftMember) {
	for _, id := range ids {
		all = append(all, nodeapi.RaftMember{Replica: id, Node: meta.NodeID(nodes[id])})
	}
	return all
}

func statOf(s *multiraft.Status, outranked func(replica uint64) bool) nodeapi.RaftStat {
	stat := nodeapi.RaftStat{
		ID: s.ID, Term: s.Term, Vote: s.Vote, Commit: s.Commit, Lead: s.Lead, RaftState: s.RaftState.String(),
		Applied: s.Applied, Transfer: s.LeadTransferee, Progress: map[uint64]nodeapi.Follower{},
	}
	for id, p := range s.Progress {
		stat.Progress[id] = nodeapi.Follower{
			Match: p.Match, Next: p.Next, State: p.State.String(), Active: p.RecentActive, Unfit: s.Unfit[id],
			Outranked: outranked(id),
		}
	}
	return stat
}
