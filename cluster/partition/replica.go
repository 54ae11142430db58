package partition

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Replica is this node's replica of one partition. It runs the goroutine, and connects the objects that
// do the work with the raft loop and the clients (see DESIGN.md).
type Replica struct {
	*wiring
	applier
	*intake.Receiver // takes the changes of other clusters

	stop      chan struct{}
	snapshots snapshots
	hang      hang

	// Any goroutine may use the following fields without a lock.
	published atomic.Pointer[multiraft.Leadership]
	missed    atomic.Uint64 // a read point that this replica didn't reach in time. Until it does, reads don't wait

	repair timeRepair

	// The replica's goroutine owns all fields below.
	leadership multiraft.Leadership
	unchecked  unchecked
	returning  returning
	outage     outage
	// lacksQuorum is outage.long, for any goroutine.
	lacksQuorum atomic.Bool
	flights     flights
	proposer    proposer
	evaluator   *evaluator
	replies     replies
	lead        leader
	expirer     expirer
	retainer    retainer
	arrived     []*queuedLane // this round's lanes, until they are evaluated
	armed       time.Time     // deadline to which the timer of blocked commands is set
}

// newReplica makes and connects the objects of a replica, which has no log, store or group yet.
func newReplica(opts Options) *Replica {
	opts.setDefaults()
	w := &wiring{opts: opts, name: fmt.Sprintf("%s-%d", opts.Namespace, opts.Partition)}
	w.box = newMailbox(opts.QueuedRequests)
	w.catchDamage()
	w.settings.Store(&opts.Settings)
	w.members.Store(&opts.Members)
	r := &Replica{wiring: w, stop: make(chan struct{}), flights: newFlights(w.opts.FlightBytes), replies: newReplies(w)}
	r.published.Store(&multiraft.Leadership{})
	r.Receiver, w.peers = intake.New(receiverCore{r}, intake.Options{
		Cluster: opts.Cluster, Name: w.name, Partition: opts.Partition, Cut: opts.Cut,
		MaxEventBytes: opts.MaxEventBytes, Replication: opts.Replication, Clock: opts.Wall.Now, Fatal: w.opts.Fatal,
		EventFormat: func() byte { return w.settings.Load().EventFormat },
		IndexFormat: func() byte {
			if opts.Database != 0 {
				return 0
			}
			return w.settings.Load().EventFormat
		},
	})
	a, f, p := &r.applier, &r.flights, &r.proposer
	*a = applier{
		wiring: w, logOnly: opts.LogOnly(opts.Replica), done: make(chan struct{}), needed: make(chan struct{}, 1),
		copies: copies{using: make(chan struct{}, 1)},
	}
	*p = proposer{wiring: w, applier: a, flights: f}
	r.evaluator = newEvaluator(p)
	r.lead = leader{
		wiring: w, applier: a, flights: f, proposer: p, evaluator: r.evaluator, replies: &r.replies,
		returning: &r.returning, reading: make(chan struct{}, 1), settle: r.settle, tenure: newTenure(),
		misses: missLoader{applier: a, evaluator: r.evaluator, spare: new(laneReads)},
	}
	r.expirer = expirer{wiring: w, applier: a, flights: f, proposer: p, evaluator: r.evaluator, lead: &r.lead}
	r.snapshots = snapshots{wiring: w, applier: a}
	r.retainer = retainer{wiring: w, applier: a, snapshots: &r.snapshots, holds: LogHolds{wiring: w, applier: a}}
	return r
}

// base is the position at which every new group starts. The log begins after it, so a replica that
// joins empty gets a snapshot, which contains the group's configuration. A log from the very first
// entry would begin before there was a configuration.
var base = event.LogStart

// Open opens a replica's store, creates it if the partition is new, and joins the raft group.
func Open(opts Options) (*Replica, error) {
	r := newReplica(opts)
	r.log = opts.Log.Group(opts.Group)
	state, err := r.begin()
	if err != nil {
		return nil, fmt.Errorf("partition %s: %w", r.name, err)
	}
	if err := r.join(&state); err != nil {
		if r.store != nil {
			err = closeAfter(err, r.state.engine)
		}
		return nil, fmt.Errorf("partition %s: %w", r.name, err)
	}
	return r, nil
}

// join joins the raft group with the given position and configuration.
func (r *Replica) join(state *store.State) error {
	var conf raftpb.ConfState
	if err := conf.Unmarshal(state.ConfState); err != nil {
		return fmt.Errorf("configuration in the store: %w", err)
	}
	fresh, down, start := state.Applied == base, r.opts.StartClosed, uint64(0)
	if f := r.opts.Founding; f != nil && state.Applied == f.Start {
		fresh, down, start = true, down && !f.Unbroken, f.Start.Index
	}
	r.returning = returning{maybe: down, settled: state.Applied.Term}
	r.flushed.Store(state.Applied.Index) // the state found at a start is durable
	r.applied.Store(state.Applied.Index)
	group, err := r.opts.Node.Add(multiraft.GroupConfig{
		ID: r.opts.Group, Replica: r.opts.Replica, Nodes: r.opts.Members,
		Applied: state.Applied.Index, AppliedTerm: state.Applied.Term, ConfState: conf, NeverVotes: r.opts.LogOnly,
		Machine: r, Campaign: fresh && r.opts.Preferred || slices.Equal(conf.Voters, []uint64{r.opts.Replica}), Unsynced: r.opts.Unsynced,
		Start: start, Recovery: r.recovery(), OnDiverged: func(reason error) { r.NoteDamage(reason) },
	})
	if err != nil {
		return err
	}
	r.group = group
	if !r.Late() {
		if err := r.markStart(); err != nil {
			return errors.Join(err, r.opts.Node.Remove(r.opts.Group))
		}
	}
	go r.run()
	return nil
}

// markStart makes the log begin at a chain mark. A truncation changes the log and the store, and a stop may
// keep either change alone.
func (a *applier) markStart() error {
	applied, base := a.store.State().Applied, a.log.FirstIndex()-1
	switch {
	case applied.IsZero():
		return nil
	case applied.Index == base:
		return a.markBase()
	}
	oldest, ok, err := a.store.OldestMark()
	if err != nil || !ok || oldest.Index <= base || oldest.Index > a.log.LastIndex() {
		return err
	}
	return a.log.Truncate(oldest.Index)
}

// begin finishes an installation that a crash interrupted, and opens the store unless that can wait. It
// returns the state from which raft goes on.
func (a *applier) begin() (state store.State, err error) {
	if err := durable.MkdirAll(a.opts.Dir); err != nil {
		return state, err
	}
	if err := removeLeftovers(a.opts.Dir); err != nil {
		return state, err
	}
	if err := finishInstall(a.opts.Dir); err != nil {
		return state, err
	}
	if err := errors.Join(a.adoptCopy(), a.start.find(&a.opts)); err != nil {
		return state, err
	}
	if state, ok := a.mayOpenLate(); ok {
		a.late.Store(true)
		a.state.Lock() // openLate unlocks it
		return state, nil
	}
	if err := a.openStore(); err != nil {
		return state, err
	}
	if a.store.State().Applied.IsZero() && len(a.opts.Voters) > 0 {
		if err := a.bootstrap(&raftpb.ConfState{Voters: a.opts.Voters}); err != nil {
			return state, closeAfter(err, a.state.engine)
		}
	}
	state = a.store.State()
	if err := a.start.maybeKeep(a.store); err != nil {
		return state, closeAfter(err, a.state.engine)
	}
	a.notePosition(&state)
	return state, nil
}

func (a *applier) openStore() error {
	e, err := a.opts.OpenEngine(filepath.Join(a.opts.Dir, storeDir))
	if err != nil {
		return err
	}
	if err := a.use(e); err != nil {
		return closeAfter(err, e)
	}
	return nil
}

// Name returns the partition's name, <namespace>-<number>.
func (r *Replica) Name() string { return r.name }

// Leadership returns what this replica knows about the group's leader.
func (r *Replica) Leadership() multiraft.Leadership { return *r.published.Load() }

// Leading reports whether this replica serves as the leader.
func (r *Replica) Leading() bool { return r.serving.Load() != 0 }

// Group returns the replica's raft group.
func (r *Replica) Group() *multiraft.Group { return r.group }

// Close leaves the raft group, ends the goroutine, and closes the store.
func (r *Replica) Close() error {
	err := r.opts.Node.Remove(r.opts.Group)
	if errors.Is(err, multiraft.ErrStopped) {
		err = nil
	}
	close(r.stop)
	<-r.done
	r.tellAllChanged()
	if s := r.lastStore.Load(); s != nil {
		s.StopJobs()
	}
	r.tasks.Wait()
	if cerr := r.applier.close(); err == nil {
		err = cerr
	}
	return err
}

// LogStats describes this replica's part of the node's log.
func (r *Replica) LogStats() wal.GroupStats { return r.log.Stats() }

// Members returns the nodes of the group's replicas, by raft id.
func (r *Replica) Members() map[uint64]transport.NodeID { return *r.members.Load() }

// SetMembers replaces the nodes of the group's replicas by those that metadata shows. The map must
// not change afterwards.
func (r *Replica) SetMembers(members map[uint64]transport.NodeID) {
	r.members.Store(&members)
	r.group.SetNodes(members)
}

// Partition returns the partition's number within its namespace.
func (r *Replica) Partition() uint32 { return r.opts.Partition }
