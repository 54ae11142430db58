package partition

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Replication configures how changes from other clusters are taken.
type Replication = intake.Replication

// Options configure a Replica. All are required, except those with a default.
type Options struct {
	Cluster   string
	Namespace string
	Partition uint32
	// Cut says how the namespace is divided into partitions. It decides which partitions of other
	// clusters share keys with this one. Without it, all of them may.
	Cut     store.Partitioning
	Group   uint64
	Replica uint64 // this replica's raft id
	// Members are the nodes of the group's replicas, by raft id. SetMembers replaces them.
	Members map[uint64]transport.NodeID
	// Voters are the first voters of a new group. Without them, an empty replica joins a group that
	// exists: it waits for a snapshot from the leader, who adds it to the group.
	Voters    []uint64
	Preferred bool // this replica stands for election at once when the group is new
	// LogOnly reports whether a replica of the group, maybe this one, keeps only the log, without
	// keys. It serves the feed, and never gets a vote. nil means that none does.
	LogOnly func(replica uint64) bool

	Dir        string // used by this replica alone; created if missing
	OpenEngine func(dir string) (engine.Engine, error)
	// StoreTurns lets Open return before the store is open. A replica that neither leads nor is read
	// opens it when it receives from the channel. Then an error goes to Fatal. nil: Open opens it.
	// It must be nil if the log may have lost something.
	StoreTurns <-chan struct{}
	Cache      *store.Cache
	Log        *wal.Log
	Node       *multiraft.Node
	Logger     *slog.Logger
	Clock      func() time.Time // measures ages and waits (default time.Now)
	Wall       WallClock        // default: Clock, which counts as checked
	// RecoverIn makes this replica the only one of a group that has lost its quorum, from this term on
	// (see multiraft.Recovery). Repeating that changes nothing. 0: no.
	RecoverIn uint64
	// OnLeadership is called with each change of leader or term. The replica's goroutine calls it,
	// so it must not block.
	OnLeadership func(multiraft.Leadership)
	// Fatal is called when the replica can't continue, except for damage. It should end the process.
	Fatal func(error)
	// OnDamage is called when Damage or Retired changes (damage.go). Replaceable reports whether another
	// replica can take over. Neither may block. Without them, damage goes to Fatal.
	OnDamage    func()
	Replaceable func() bool
	// DiskFull returns the error text for writes that this node's disk has no space for. The
	// replica asks for it when its group is short of space; "" means that other nodes are.
	// Default: always "".
	DiskFull func() string

	Observer   Observer   // may be nil
	ScriptHost ScriptHost // nil: scripts can't ask about the node, and their messages count no subscribers
	Compactor  Compactor  // may be nil
	// BuildPace is shared by the replicas of a node. It may be nil.
	BuildPace *BuildPace
	// TopKeysOff stops the tracking of hot keys and large collections while it is true. Call
	// ResetTopKeys after each change. nil: they are always tracked.
	TopKeysOff *atomic.Bool
	// NamesKeys reports whether a reader of the feed needs the name of each key that is removed by prefix
	// (default: no). It must not block.
	NamesKeys func() bool

	// Settings can be replaced with Configure.
	Settings
	// SyncerOnly is the initial role of a partition whose role was never switched (see SetRole).
	SyncerOnly bool
	// HomeRole is nil unless the partition belongs to a database of another namespace. It returns that
	// namespace's role, which goes before SyncerOnly. It must not block, and its result may change only
	// once, from HomeUnknown. Until then a partition that was never switched admits no write.
	HomeRole func() HomeRole
	// StartClosed lets only the syncer write after the partition was down. The first leader since then
	// switches the role. A replica that restarts while others serve changes nothing.
	StartClosed bool
	// Limits bound the arguments and effects of commands (default command.DefaultLimits).
	// SinglePartition says that this is the namespace's only partition, HashTags that keys with the
	// same hash tag are in the same partition.
	Limits          *command.Limits
	SinglePartition bool
	HashTags        bool
	// Database is the number under which clients select the namespace.
	Database int
	// MaxEventBytes bounds one event (default 64 MiB). QueuedRequests bounds the requests that
	// aren't answered yet (default 65536).
	MaxEventBytes  int
	QueuedRequests int
	// BlockedRequests bounds, separately, the requests in lanes that a blocking command holds up
	// (default 65536).
	BlockedRequests int
	// FlightBytes bounds the batches that are proposed but not applied (default 128 MiB).
	FlightBytes int
	// LargeWrites is shared by all partitions of a node. Nil: no bound for them together.
	LargeWrites *LargeWrites
	// ExpiryBudget is shared by all partitions of a node (default: one for this partition).
	ExpiryBudget *ExpiryBudget
	// ProposalTimeout is the time after which a client is told that the outcome of its write is
	// unknown (default 4 s). A large event has a tenth of a second more for each MiB.
	ProposalTimeout time.Duration
}

func (o *Options) setDefaults() {
	if o.FlightBytes == 0 {
		o.FlightBytes = flightBytes
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Wall == nil {
		o.Wall = trustedClock(o.Clock)
	}
	if o.Observer == nil {
		o.Observer = noObserver{}
	}
	if o.LogOnly == nil {
		o.LogOnly = func(uint64) bool { return false }
	}
	if o.MaxEventBytes == 0 {
		o.MaxEventBytes = 64 << 20
	}
	if o.QueuedRequests == 0 {
		o.QueuedRequests = 1 << 16
	}
	if o.BlockedRequests == 0 {
		o.BlockedRequests = 1 << 16
	}
	if o.ProposalTimeout == 0 {
		o.ProposalTimeout = 4 * time.Second
	}
	if o.ExpiryBudget == nil {
		o.ExpiryBudget = new(ExpiryBudget)
	}
	if o.DiskFull == nil {
		o.DiskFull = func() string { return "" }
	}
	o.Retention.setDefaults()
}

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
	flights    flights
	proposer   proposer
	evaluator  *evaluator
	replies    replies
	lead       leader
	expirer    expirer
	retainer   retainer
	arrived    []*lane   // this round's lanes, until they are evaluated
	armed      time.Time // deadline to which the timer of blocked commands is set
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
	}
	*p = proposer{wiring: w, applier: a, flights: f}
	r.evaluator = newEvaluator(p)
	r.lead = leader{
		wiring: w, applier: a, flights: f, proposer: p, evaluator: r.evaluator, replies: &r.replies,
		returning: &r.returning, reading: make(chan struct{}, 1), settle: r.settle, tenure: newTenure(),
	}
	r.expirer = expirer{wiring: w, applier: a, flights: f, proposer: p, evaluator: r.evaluator, lead: &r.lead}
	r.snapshots = snapshots{wiring: w, applier: a}
	r.retainer = retainer{wiring: w, applier: a, snapshots: &r.snapshots}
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
	fresh := state.Applied == base
	r.returning = returning{maybe: r.opts.StartClosed, settled: state.Applied.Term}
	r.flushed.Store(state.Applied.Index) // the state found at a start is durable
	r.applied.Store(state.Applied.Index)
	group, err := r.opts.Node.Add(multiraft.GroupConfig{
		ID: r.opts.Group, Replica: r.opts.Replica, Nodes: r.opts.Members,
		Applied: state.Applied.Index, AppliedTerm: state.Applied.Term, ConfState: conf, NeverVotes: r.opts.LogOnly,
		Machine: r, Campaign: fresh && r.opts.Preferred || slices.Equal(conf.Voters, []uint64{r.opts.Replica}), Unsynced: r.opts.Unsynced,
		Recovery: r.recovery(),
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

// markStart writes a chain mark at the applied position if the log begins there.
func (a *applier) markStart() error {
	if applied := a.store.State().Applied; applied.IsZero() || a.log.FirstIndex() != applied.Index+1 {
		return nil
	}
	return a.markBase()
}

// begin finishes an installation that a crash interrupted, and opens the store unless that can wait. It
// returns the state from which raft goes on.
func (a *applier) begin() (state store.State, err error) {
	if err := os.MkdirAll(a.opts.Dir, 0o700); err != nil {
		return state, err
	}
	if err := removeLeftovers(a.opts.Dir); err != nil {
		return state, err
	}
	if err := finishInstall(a.opts.Dir); err != nil {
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
	r.tasks.Wait()
	if cerr := r.applier.close(); err == nil {
		err = cerr
	}
	return err
}

const (
	// housekeeping is the interval of the periodic work in tick.
	housekeeping = 500 * time.Millisecond
	// housekeepingTurns is the number of moments in an interval at which replicas do it. On a node with
	// many replicas, many of them share a moment: to wake a sleeping processor for each of them would
	// cost more than their work. All at once would keep clients waiting.
	housekeepingTurns = 10
)

// untilTick returns the time from now until a partition's next housekeeping. The turns follow the wall
// clock, so the replicas of a node agree on them. If that clock is set, one interval is shorter.
func untilTick(partition uint32, now time.Time) time.Duration {
	turn := time.Duration(partition%housekeepingTurns) * housekeeping / housekeepingTurns
	return now.Add(-turn).Truncate(housekeeping).Add(housekeeping + turn).Sub(now)
}

// run is the replica's goroutine. It owns every field that isn't marked otherwise.
func (r *Replica) run() {
	defer close(r.done)
	if r.Late() && !r.openLate() {
		return
	}
	ticks := time.NewTimer(untilTick(r.opts.Partition, time.Now()))
	defer ticks.Stop()
	waits := time.NewTimer(housekeeping)
	defer waits.Stop()
	var spare arrivals
	for {
		tick := false
		select {
		case <-r.stop:
			r.abandon(nil)
			return
		case <-ticks.C:
			if r.opts.Node.Stopped() { // the node can't exit while requests wait for the raft loop
				r.abandon(nil)
				return
			}
			ticks.Reset(untilTick(r.opts.Partition, time.Now()))
			tick = true
		case <-r.cleaning.wake():
			r.cleaning.woken()
		case <-r.building.wake():
			r.building.woken()
		case <-r.expirer.wake():
			r.expirer.woken()
		case <-waits.C:
			r.armed = time.Time{}
		case <-r.box.wake:
		}
		// Let other runnable goroutines go first: the requests that they send join this round.
		runtime.Gosched()
		work := r.box.swap(spare)
		if err := r.handle(&work, tick); err != nil {
			r.opts.Fatal(err)
			r.abandon(work.lanes)
			return
		}
		r.armTimer(waits)
		work.reset()
		spare = work
	}
}

// handle processes one round of arrivals.
func (r *Replica) handle(work *arrivals, tick bool) error {
	r.arrived = work.lanes
	for _, a := range work.assigned {
		r.flights.assign(a)
	}
	if len(work.assigned) > 0 {
		r.proposer.takeBackOffer()
	}
	for _, p := range work.dropped {
		r.handleDropped(p)
	}
	for i := range work.committed {
		if err := r.applyCommitted(&work.committed[i], r.ownEvent, r.settleApplied); err != nil {
			return err
		}
		r.returning.applied(&work.committed[i])
		r.group.Applied()
	}
	for _, l := range work.leadership {
		r.noteLeadership(l)
	}
	if r.Retired() && r.servingNow() {
		r.stopServing()
	}
	r.startServing()
	r.lead.giveRole()
	for _, f := range work.calls {
		f()
	}
	r.lead.endOverdue()
	r.lead.evaluateLanes(r.arrived)
	r.arrived = nil
	r.lead.unblockAll(work.unblocks)
	if r.Retired() {
		return nil
	}
	if tick {
		if err := r.tick(); err != nil {
			return err
		}
	}
	if err := r.expirer.expireMore(); err != nil {
		return err
	}
	if err := r.buildIndexes(); err != nil {
		return err
	}
	return r.cleanUp()
}

func (r *Replica) tick() error {
	r.lookForDamage()
	r.expireWaits()
	r.flights.window.measure(time.Now())
	r.lead.refuseOverdue()
	now, wall := r.opts.Clock(), r.Now()
	if err := r.expirer.expire(wall); err != nil {
		return err
	}
	if err := r.expirer.tellExpired(wall); err != nil {
		return err
	}
	if err := r.tellOverdue(wall); err != nil {
		return err
	}
	if err := r.lead.tickPeers(wall); err != nil {
		return err
	}
	r.tendRankings(now)
	r.tendCache(now)
	r.activity.top.Age(now)
	r.snapshots.tidy(now)
	r.snapshots.tidyRest(now)
	return r.retainer.retain(now)
}

// abandon answers all waiting requests when the replica closes. The raft loop won't report the
// outcome of the proposals that it has taken, so their requests end as Unknown.
func (r *Replica) abandon(lanes []*lane) {
	r.stopServing()
	r.replies.failLanes(lanes)
	r.replies.failLanes(r.box.close())
	for _, b := range r.proposer.withdrawClosed() {
		r.replies.resolveAnswers(b, command.Elsewhere)
	}
	// clients wait only for batches with keys here; a task's caller also watches r.done
	for _, at := range r.flights.keys {
		r.replies.resolveAnswers(at.batch, command.Unknown)
	}
	for number := range r.replies.confirming {
		r.replies.confirmed(number, false)
	}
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
