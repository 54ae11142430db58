package disk

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/wal"
)

// One goroutine looks at the operations that wait for the disk, and judges it by the oldest. It never
// touches the disk itself, nor a lock that is held across an operation. hung.go has the consequences for
// clients, and multiraft's hung.go those for the leaderships.
//
// An operation's age is the number of looks that have seen it. So a process that was paused, or got no
// CPU time, doesn't blame its disk.
const (
	paceEvery = 100 * time.Millisecond
	// An operation hangs after two election timeouts, but not before leastHang. After half of that time
	// the disk is strained.
	leastHang = 2 * time.Second
	// slowestLog is the rate, in bytes a second, at which a large write to the log or a store may proceed.
	// Other operations may have to wait for it, so all get that much more time.
	slowestLog = 10 << 20
	// A flush writes much, and waits for the flushes of other stores. It gets flushFactor times as long.
	flushFactor = 30
	// After a hang the node avoids leading until the disk hasn't been strained for firstHold times the
	// limit. Each further hang doubles that, up to lastHold times, until there was none for forgiveAfter
	// times. So leaderships don't go back and forth with a disk that stalls now and then.
	firstHold, lastHold, forgiveAfter = 5, 80, 300
)

// operation is one call that waits for the disk.
type operation struct {
	what      string
	partition string // "" unless it is a store's
	number    uint64 // tells it from the next call of its kind
	flush     bool
}

func (o operation) String() string {
	if o.partition == "" {
		return o.what
	}
	return fmt.Sprintf("%s of the store of %s", o.what, o.partition)
}

// calls counts the beginnings and ends of one goroutine's calls, so it is odd during a call.
type calls struct{ atomic.Uint64 }

func (c *calls) do(call func()) {
	c.Add(1)
	defer c.Add(1)
	call()
}

// running returns the number of the call that is under way, or 0.
func (c *calls) running() uint64 {
	n := c.Load()
	return n * (n % 2)
}

// verdict is what a look says about the disk.
type verdict struct {
	health.Pace
	strained, unfit bool
}

// paceJudge turns looks into verdicts. Its times count the looks, from 0.
type paceJudge struct {
	limit time.Duration // the age at which an operation hangs

	now           time.Duration
	began         map[operation]time.Duration
	hung          bool
	hangs         int           // since the disk was last forgiven
	hold          time.Duration // for how long a strain keeps the node unfit
	strainedUntil time.Duration
	unfitUntil    time.Duration
}

// judge takes the next look. logBytes is the size of the largest write that is under way.
func (j *paceJudge) judge(running []operation, logBytes int64) (v verdict) {
	j.now += paceEvery
	oldest, age := j.oldest(running)
	limit := j.limit
	if !j.hung { // a hang doesn't end because a large write begins
		limit += time.Duration(logBytes) * time.Second / slowestLog
	}
	hung := age >= limit
	if hung && !j.hung {
		j.noteHang()
	}
	if j.hung = hung; hung {
		v.Hung = oldest.String()
	}
	if hung || age >= j.limit/2 && !oldest.flush {
		j.strainedUntil = j.now + j.limit // bridges the time until the next operation is as old
		if hung || j.now < j.unfitUntil {
			j.unfitUntil = j.now + j.hold
		}
	}
	v.strained, v.unfit = j.now < j.strainedUntil, j.now < j.unfitUntil
	v.Slow = v.unfit && j.hangs > 1
	return v
}

// oldest returns the operation that is closest to hanging, and its age. A flush ages more slowly.
func (j *paceJudge) oldest(running []operation) (oldest operation, most time.Duration) {
	before := j.began
	if j.began = nil; len(running) > 0 {
		j.began = make(map[operation]time.Duration, len(running))
	}
	for _, op := range running {
		began, seen := before[op]
		if !seen {
			began = j.now
		}
		j.began[op] = began
		age := j.now - began
		if op.flush {
			age /= flushFactor
		}
		if age > most {
			oldest, most = op, age
		}
	}
	return oldest, most
}

func (j *paceJudge) noteHang() {
	switch {
	case j.hangs == 0 || j.now > j.unfitUntil+forgiveAfter*j.limit:
		j.hangs, j.hold = 0, firstHold*j.limit
	case j.now >= j.unfitUntil: // the node had been trusted again
		j.hold = min(2*j.hold, lastHold*j.limit)
	}
	j.hangs++
}

// LatencyOptions configures a Latency.
type LatencyOptions struct {
	ID      meta.NodeID
	DataDir string
	Meta    *metacache.Cache
	Table   *replicas.Table
	Log     *wal.Log
	Raft    *multiraft.Node
	Space   *Space
	Logger  *slog.Logger
	// datanode.Options describes the rest.
	ProbeDisk bool
	LogFS     wal.FS
}

// Latency is the state of the data folder's disk, as it decides who leads and serves.
type Latency struct {
	o      LatencyOptions
	last   atomic.Pointer[health.Pace] // nil while the disk is well
	probe  calls
	probed atomic.Int64 // the time that the last probe took, until TakeProbe
}

// NewLatency returns a Latency that takes the disk for healthy until Run finds otherwise.
func NewLatency(o LatencyOptions) *Latency { return &Latency{o: o} }

// Now returns the latest verdict. It is zero for a healthy disk.
func (lt *Latency) Now() health.Pace {
	if last := lt.last.Load(); last != nil {
		return *last
	}
	return health.Pace{}
}

// Hung reports whether an operation is overdue at this moment.
func (lt *Latency) Hung() bool {
	last := lt.last.Load()
	return last != nil && last.Hung != ""
}

// hangLimit returns the age at which an operation hangs.
func (lt *Latency) hangLimit() time.Duration { return max(leastHang, 2*lt.o.Raft.ElectionTimeout()) }

// Run judges the disk until ctx ends, which it does together with the raft loop.
func (lt *Latency) Run(ctx context.Context) error {
	ticker := time.NewTicker(paceEvery)
	defer ticker.Stop()
	judge := paceJudge{limit: lt.hangLimit()}
	var was verdict
	for {
		select {
		case <-ctx.Done():
			lt.DismissClients()
			return nil
		case <-ticker.C:
		}
		now := judge.judge(lt.operations())
		if now.Hung != "" {
			if now.Since = was.Since; was.Hung == "" {
				now.Since = time.Now().Add(-judge.limit)
			}
		}
		if now != was {
			lt.actOn(now)
		}
		if now.Hung != "" || was.Hung != "" {
			lt.tellReplicas(now.Hung != "")
		}
		lt.logPace(&was, &now)
		was = now
	}
}

// operations returns the operations that wait for the disk, and the size of the largest write.
func (lt *Latency) operations() (all []operation, logBytes int64) {
	add := func(op operation) {
		if op.number != 0 {
			all = append(all, op)
		}
	}
	write, bytes := lt.o.Raft.Writing()
	if write != 0 {
		logBytes = bytes
	}
	add(operation{what: "a write to the log", number: write})
	add(operation{what: "a write to the file " + probeFile, number: lt.probe.running()})
	add(operation{what: "the query for free space", number: lt.o.Space.statfs.running()})
	for _, r := range lt.o.Table.All {
		write, flush, bytes := r.StoreCalls()
		logBytes = max(logBytes, bytes)
		add(operation{what: "a write", partition: r.Name(), number: write})
		add(operation{what: "a flush", partition: r.Name(), number: flush, flush: true})
	}
	return all, logBytes
}

func (lt *Latency) actOn(v verdict) {
	lt.o.Raft.SetStrained(v.strained)
	lt.o.Raft.SetUnfit(multiraft.UnfitDisk, v.unfit)
	if v.Pace == (health.Pace{}) {
		lt.last.Store(nil)
		return
	}
	lt.last.Store(&v.Pace)
}

func (lt *Latency) logPace(was, now *verdict) {
	switch log := lt.o.Logger; {
	case now.Hung != "" && was.Hung == "":
		log.Error("the disk doesn't answer: this node gives up the leaderships that others can take", "operation", now.Hung)
	case now.Hung == "" && was.Hung != "":
		log.Info("the disk answers again", "after", time.Since(was.Since).Round(paceEvery).String())
	case was.unfit && !now.unfit:
		log.Info("the disk has been quick for a while: this node may lead again")
	}
}
