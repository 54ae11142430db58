// Package primaries derives from the clusters' records who is the primary of a namespace, and what a switch
// has to do next. A tool that follows it keeps nothing that safety depends on. All functions are pure.
//
// # Invariants
//
// With those of package primacy, the model check holds Next to these:
//
//  4. Once all clusters answer, one more run finishes or aborts any switch.
//  5. Done means that the new primary was read as fully open.
//  6. After a planned switch, no changefeed runs in both clusters.
package primaries

import (
	"fmt"

	"github.com/zankv/zankv/cluster/partition/primacy"
)

// Action is what a tool does next. A planned switch passes the actions from Begin on in their order.
type Action int

// The actions of a Step. Unless noted, the call goes to the old primary.
const (
	Refuse   Action = iota + 1 // stop with Step.Err
	Wait                       // read again: partitions have no leader, or haven't followed their record yet
	Undo                       // send the call, which ends a switch under way
	Resume                     // resume the changefeeds of an aborted switch, and send the call
	Begin                      // check both clusters, and send the call
	Commit                     // catch up, verify, drain the changefeeds, and send the call
	Accept                     // send the call to the new primary
	TakeOver                   // continue the changefeeds in the new primary, and send the call
	Done                       // the new primary is open. For an abort: no switch is under way
)

// Step is the result of Next.
type Step struct {
	Action Action
	Call   *primacy.Call
	Err    error
}

// Intent is what a run of the tool wants.
type Intent struct {
	Abort, Force bool
	// Switch is the id of the switch that the run carries out. It undoes any other that isn't committed.
	Switch string
	// Others, Nodes and Feeds are those of primacy.Call.
	Others []primacy.Peer
	Nodes  []string
	Feeds  []primacy.Feed
}

// Next returns the next step of a planned switch from a to b. If b didn't answer, it has only its Cluster.
func Next(a, b *primacy.Side, in Intent) Step {
	switch s := a.Switch; {
	case a.State == "":
		return Step{Action: Wait}
	case s != nil && s.To.Cluster != b.Cluster && a.State == primacy.Leaving:
		return refuse("a switchover from %s to %s is under way", a.Cluster, s.To.Cluster)
	case a.State == primacy.Leaving:
		return leaving(a, b, in)
	case s != nil && s.Grant == nil:
		return step(Resume, a, primacy.Call{Kind: primacy.Finish})
	case s != nil && s.To.Cluster == b.Cluster:
		return granted(a, b, in)
	case in.Abort && switched(a, b):
		return tooLate(a, b)
	case !a.Agreed():
		return Step{Action: Wait}
	case in.Abort:
		return Step{Action: Done}
	case !b.Agreed():
		return Step{Action: Wait}
	case switched(a, b):
		return confirm(a, b)
	case b.Switch != nil && len(b.Switch.Feeds) > 0:
		return refuse("the last switchover from %s has left changefeeds paused", b.Cluster)
	}
	return step(Begin, a, primacy.Call{
		Kind: primacy.Begin, Force: in.Force, To: b.Peer(), Others: in.Others,
		Switch: in.Switch, Nodes: in.Nodes, Feeds: in.Feeds,
	})
}

// leaving goes on with the run's own switch, and undoes another one: nobody knows how far its checks went.
func leaving(a, b *primacy.Side, in Intent) Step {
	own := a.Switch.ID == in.Switch
	for _, other := range []primacy.Rank{b.Heard, b.Rank()} {
		current := other.Cluster != b.Cluster || b.SomeOpen()
		if current && other.Sole && other.Cluster != a.Cluster && other.Above(a.Rank()) {
			return step(Undo, a, primacy.Call{Kind: primacy.Yield, Rank: other})
		}
	}
	switch {
	case in.Abort || !own:
		return step(Undo, a, primacy.Call{Kind: primacy.Abort, To: b.Peer(), Force: in.Force || own && !b.Known()})
	case a.Ends() == nil || !b.Known():
		return Step{Action: Wait}
	}
	return step(Commit, a, primacy.Call{Kind: primacy.Commit, To: b.Peer(), Feeds: in.Feeds})
}

// granted only goes forward, because the call Accept of another run may be on its way.
func granted(a, b *primacy.Side, in Intent) Step {
	switch grant := a.Switch.Grant; {
	case in.Abort:
		return tooLate(a, b)
	case !b.Agreed():
		return Step{Action: Wait}
	case b.Heard.Above(grant.To), a.Heard.Above(grant.To) && b.Generation < grant.To.Generation:
		// There is a later primary. The changefeeds stay paused, because they may run there.
		return step(Undo, a, primacy.Call{Kind: primacy.Finish})
	case b.State == primacy.Leaving:
		return refuse("a switchover from %s to %s is under way", b.Cluster, b.Switch.To.Cluster)
	case b.Generation >= grant.To.Generation:
		return step(TakeOver, a, primacy.Call{Kind: primacy.Finish})
	default:
		return step(Accept, b, primacy.Call{Kind: primacy.Accept, Grant: grant})
	}
}

// switched reports whether the records say that b has followed a as the primary.
func switched(a, b *primacy.Side) bool {
	return a.State == primacy.Standby && b.State.Open() && b.Generation > a.Generation
}

func confirm(a, b *primacy.Side) Step {
	switch {
	case !a.Closed():
		return refuse("%s is the primary, but clients can still write to a part of %s", b.Cluster, a.Cluster)
	case !b.Open():
		return refuse("%s is the primary, but a part of it is closed", b.Cluster)
	}
	return Step{Action: Done}
}

func tooLate(a, b *primacy.Side) Step {
	if b.SomeOpen() {
		return refuse("clients can already write to %s, and going back would lose those writes", b.Cluster)
	}
	return refuse("%s has handed over, and %s may open at any moment", a.Cluster, b.Cluster)
}

// step returns a call for the revision that was read, unless the cluster would refuse it.
func step(action Action, at *primacy.Side, call primacy.Call) Step {
	call.Revision = new(at.Revision)
	if err := at.Check(&call); err != nil {
		return Step{Action: Refuse, Err: err}
	}
	return Step{Action: action, Call: &call}
}

func refuse(format string, args ...any) Step {
	return Step{Action: Refuse, Err: fmt.Errorf(format, args...)}
}

// Take returns the calls of a failover to b: the one that fences the old primary, and the one that opens b.
// least is above every generation that the tool has read.
func Take(b *primacy.Side, least int64) (fence, take *primacy.Call) {
	rank := primacy.Rank{Generation: max(least, b.Generation+1, b.Heard.Generation+1), Cluster: b.Cluster, Sole: true}
	return &primacy.Call{Kind: primacy.Yield, Rank: rank},
		&primacy.Call{Kind: primacy.Take, Rank: rank, Revision: new(b.Revision)}
}
