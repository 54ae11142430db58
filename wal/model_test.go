package wal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// modelGroup is the state of a group on disk.
type modelGroup struct {
	hs      raftpb.HardState
	base    Base
	entries []raftpb.Entry
	// truncated is the base in memory. If it is above base, the truncation isn't recorded on disk
	// yet.
	truncated Base
}

func (m modelGroup) last() uint64 { return m.base.Index + uint64(len(m.entries)) }

func (m modelGroup) term(i uint64) uint64 {
	if i == m.base.Index {
		return m.base.Term
	}
	return m.entries[i-m.base.Index-1].Term
}

// forget raises the base to b.
func (m modelGroup) forget(b Base) modelGroup {
	if b.Index > m.base.Index {
		m.entries = m.entries[b.Index-m.base.Index:]
		m.base = b
	}
	return m
}

// model is the state of the whole log. A model is never changed, only replaced.
type model map[uint64]modelGroup

func (m model) apply(updates []Update) model {
	out := maps.Clone(m)
	for id, g := range out {
		out[id] = g.forget(g.truncated)
	}
	for _, u := range updates {
		g := out[u.Group]
		if u.Snapshot != nil {
			g.base, g.truncated, g.entries = *u.Snapshot, *u.Snapshot, nil
		}
		if len(u.Entries) > 0 {
			keep := u.Entries[0].Index - g.base.Index - 1
			g.entries = append(slices.Clone(g.entries[:keep]), u.Entries...)
		}
		if u.HardState != (raftpb.HardState{}) {
			g.hs = u.HardState
		}
		out[u.Group] = g
	}
	return out
}

// compare reports how the log differs from the model. With memory set, it counts truncations that
// aren't on disk yet.
func (m model) compare(l *Log, memory bool) error {
	for id := uint64(1); id <= modelGroups; id++ {
		g, want := l.Group(id), m[id]
		if memory {
			want = want.forget(want.truncated)
		}
		if err := compareGroup(g, want); err != nil {
			return fmt.Errorf("group %d: %w", id, err)
		}
	}
	return nil
}

func compareGroup(g *Group, want modelGroup) error {
	if g.HardState() != want.hs {
		return fmt.Errorf("hard state %v, want %v", g.HardState(), want.hs)
	}
	if g.FirstIndex() != want.base.Index+1 || g.LastIndex() != want.last() {
		return fmt.Errorf("[%d, %d], want [%d, %d]", g.FirstIndex(), g.LastIndex(), want.base.Index+1, want.last())
	}
	for i := want.base.Index; i <= want.last(); i++ {
		if term, err := g.Term(i); err != nil || term != want.term(i) {
			return fmt.Errorf("term of %d is %d, %v; want %d", i, term, err, want.term(i))
		}
	}
	got, err := g.Entries(want.base.Index+1, want.last()+1, noLimit)
	if err != nil {
		return err
	}
	if err := sameEntries(got, want.entries); err != nil {
		return fmt.Errorf("Entries: %w", err)
	}
	r := g.NewReader(want.base.Index + 1)
	defer r.Close()
	for n := 0; n < len(want.entries); {
		batch, err := r.Next(want.last())
		if err != nil {
			return err
		}
		if err := sameEntries(batch, want.entries[n:n+len(batch)]); err != nil {
			return fmt.Errorf("Reader: %w", err)
		}
		n += len(batch)
	}
	return nil
}

func sameEntries(got, want []raftpb.Entry) error {
	if len(got) != len(want) {
		return fmt.Errorf("%d entries, want %d", len(got), len(want))
	}
	for i, e := range got {
		w := want[i]
		if e.Index != w.Index || e.Term != w.Term || e.Type != w.Type || !bytes.Equal(e.Data, w.Data) {
			return fmt.Errorf("entry %d of term %d with %d bytes, want %d of %d with %d", e.Index, e.Term, len(e.Data), w.Index, w.Term, len(w.Data))
		}
	}
	return nil
}

const modelGroups = 4

// modelRun drives a log and its model side by side. history[0] is the last state known durable. The
// states after it were appended without a sync.
type modelRun struct {
	rng     *rand.Rand
	fs      *crashFS
	o       Options
	l       *Log
	history []model
	// doing is the state that a failed call may have left on disk.
	doing model
}

func newModelRun(seed uint64, fs *crashFS) *modelRun {
	r := &modelRun{rng: rand.New(rand.NewPCG(seed, 1)), fs: fs, history: []model{{}}}
	r.o = Options{Dir: "/wal", Bound: "/wal.bound", SegmentBytes: 16 << 10, CacheBytes: 4 << 10, RecycleSegments: 2, FS: fs, Logger: slog.New(slog.DiscardHandler), NoPrezero: seed%2 == 0}
	return r
}

func (r *modelRun) now() model { return r.history[len(r.history)-1] }

// written adds a new state to the history.
func (r *modelRun) written(m model, synced bool) {
	if synced {
		r.history = r.history[:0]
	}
	r.history = append(r.history, m)
}

// step performs one random operation. If the log fails, doing holds the state that the operation
// aimed at.
func (r *modelRun) step() error {
	r.doing = nil
	switch n := r.rng.IntN(100); {
	case n < 70:
		return r.append()
	case n < 78:
		return r.compact()
	case n < 88:
		return r.truncate()
	case n < 90:
		return r.reclaim()
	case n < 95:
		return r.rewrite()
	case n < 97:
		return r.remove()
	default:
		return r.reopen()
	}
}

func (r *modelRun) append() error {
	var us []Update
	sync := false
	for id := uint64(1); id <= modelGroups; id++ {
		// The last group writes little.
		if id == modelGroups && r.rng.IntN(20) > 0 || r.rng.IntN(3) == 0 {
			continue
		}
		u := r.update(id, r.now()[id])
		sync = sync || u.MustSync || u.Snapshot != nil
		us = append(us, u)
	}
	r.doing = r.now().apply(us)
	if err := r.l.Append(us); err != nil {
		return err
	}
	r.written(r.doing, sync)
	return nil
}

func (r *modelRun) update(id uint64, g modelGroup) Update {
	g = g.forget(g.truncated)
	u := Update{Group: id, MustSync: r.rng.IntN(3) > 0}
	if r.rng.IntN(40) == 0 {
		index := g.last() + uint64(r.rng.IntN(5))
		u.Snapshot = &Base{Index: index, Term: g.hs.Term + 1}
		g = modelGroup{base: *u.Snapshot, hs: g.hs}
	}
	if r.rng.IntN(5) > 0 {
		first := g.last() + 1
		if r.rng.IntN(6) == 0 && len(g.entries) > 0 {
			first -= uint64(r.rng.IntN(min(len(g.entries), 6)))
			first = max(first, r.l.Group(id).mu.floor.Index+1)
		}
		for i := range uint64(r.rng.IntN(4)) {
			e := raftpb.Entry{Term: g.hs.Term + 1, Index: first + i, Type: raftpb.EntryType(r.rng.IntN(3))}
			// Keep an append within one frame, so that a crash leaves all of it or nothing.
			if n := r.rng.IntN(240); n > 20 {
				e.Data = bytes.Repeat([]byte{byte(r.rng.Uint32())}, n)
			}
			u.Entries = append(u.Entries, e)
		}
	}
	if r.rng.IntN(2) == 0 {
		u.HardState = raftpb.HardState{Term: g.hs.Term + uint64(r.rng.IntN(2)), Vote: r.rng.Uint64N(3), Commit: g.base.Index}
	}
	return u
}

func (r *modelRun) truncate() error {
	id := 1 + r.rng.Uint64N(modelGroups)
	g := r.now()[id]
	g = g.forget(g.truncated)
	if len(g.entries) == 0 {
		return nil
	}
	index := g.base.Index + 1 + r.rng.Uint64N(uint64(len(g.entries)))
	m := maps.Clone(r.now())
	changed := m[id]
	changed.truncated = Base{Index: index, Term: g.term(index)}
	m[id] = changed
	if err := r.l.Group(id).Truncate(index); err != nil {
		return err
	}
	r.history[len(r.history)-1] = m // nothing changed on disk
	return nil
}

func (r *modelRun) rewrite() error {
	id := 1 + r.rng.Uint64N(modelGroups)
	m := maps.Clone(r.now())
	if g, ok := m[id]; ok {
		m[id] = g.forget(g.truncated)
	}
	r.doing = m
	before := r.l.Stats().Frames
	if err := r.l.Rewrite(id); err != nil {
		return err
	}
	if r.l.Stats().Frames > before {
		r.written(m, true)
	}
	return nil
}

// reclaim puts all but the active segment over the cap. Like a rewrite, it changes no content.
func (r *modelRun) reclaim() error {
	m := r.now().apply(nil)
	r.doing = m
	r.l.SetMaxDiskBytes(1)
	if err := r.l.Reclaim(); err != nil {
		return err
	}
	r.written(m, true)
	return nil
}

// compact lets some entries move, and frees all segments that it can. It changes no content.
func (r *modelRun) compact() error {
	for _, g := range r.l.Groups() {
		index := g.LastIndex() - min(g.LastIndex(), r.rng.Uint64N(3)/2)
		g.Settle(index)
		g.AllowMove(index)
	}
	if err := r.reclaim(); err != nil {
		return err
	}
	return r.l.Compact(context.Background())
}

func (r *modelRun) remove() error {
	id := 1 + r.rng.Uint64N(modelGroups)
	m := maps.Clone(r.now())
	delete(m, id)
	r.doing = m
	before := r.l.Stats().Frames
	if err := r.l.RemoveGroup(id); err != nil {
		return err
	}
	r.written(m, r.l.Stats().Frames > before) // removing an unknown group doesn't sync
	return nil
}

// reopen closes the log and opens it again.
func (r *modelRun) reopen() error {
	if err := r.l.Close(); err != nil {
		return err
	}
	r.written(r.now(), true)
	l, err := Open(r.o)
	if err != nil {
		return err
	}
	r.l = l
	return r.adopt()
}

// adopt takes the recovered state into the model, after checking that it is one of the states that
// a crash may leave.
func (r *modelRun) adopt() error {
	candidates := r.history
	if r.doing != nil {
		candidates = append(slices.Clone(candidates), r.doing)
	}
	var errs []error
	for i, m := range slices.Backward(candidates) {
		if err := m.compare(r.l, false); err != nil {
			errs = append(errs, fmt.Errorf("state %d of %d: %w", i, len(candidates), err))
			continue
		}
		m = maps.Clone(m)
		for id, g := range m {
			g.truncated = g.base
			m[id] = g
		}
		r.history, r.doing = []model{m}, nil
		return nil
	}
	return errors.Join(errs...)
}

// crash opens the log as a power failure leaves it, or as a killed process leaves it.
func (r *modelRun) crash(killed bool) error {
	if killed {
		r.fs = r.fs.kill()
	} else {
		r.fs = r.fs.crash(r.rng)
	}
	r.o.FS = r.fs
	l, err := Open(r.o)
	if err != nil {
		return err
	}
	r.l = l
	return r.adopt()
}

// TestModel runs random operations, restarts and crashes. The log must always match the model.
func TestModel(t *testing.T) {
	seed := testkit.Seed(t)
	for round := range uint64(testkit.Rounds(t, 30)) {
		r := newModelRun(seed+round, newCrashFS())
		r.l = mustOpen(t, r.o)
		for i := range 400 {
			err := r.step()
			if err == nil && r.rng.IntN(50) == 0 {
				old := r.l
				err = r.crash(r.rng.IntN(3) == 0)
				old.Close()
			}
			if err == nil && r.rng.IntN(20) == 0 {
				err = r.now().compare(r.l, true)
			}
			if err != nil {
				t.Fatalf("seed %d step %d: %v", seed+round, i, err)
			}
		}
		mustClose(t, r.l)
	}
}

// TestFailEveryIO repeats one run and fails its first, second, third … operation. The machine then
// crashes, and everything acknowledged must still be there.
func TestFailEveryIO(t *testing.T) {
	seed := testkit.Seed(t)
	for n := 1; ; n++ {
		r := newModelRun(seed, newCrashFS())
		r.fs.failAt = n
		done, err := runUntilFailure(r)
		if err != nil {
			t.Fatalf("seed %d, failure %d: %v", seed, n, err)
		}
		if done {
			t.Logf("%d operations failed", n-1)
			return
		}
	}
}

// runUntilFailure returns done if no operation failed.
func runUntilFailure(r *modelRun) (done bool, err error) {
	fs := r.fs
	l, err := Open(r.o)
	if r.l = l; err == nil {
		for i := 0; i < 60 && err == nil; i++ {
			err = r.step()
		}
	}
	if err != nil && !errors.Is(err, errInjected) {
		return false, err
	}
	if errors.Is(err, ErrPoisoned) {
		if e := r.l.Append([]Update{{Group: 1, MustSync: true, HardState: hard(9, 9, 9)}}); !errors.Is(e, ErrPoisoned) && !errors.Is(e, ErrClosed) {
			return false, fmt.Errorf("append after %w: %w, want ErrPoisoned", err, e)
		}
	}
	old := r.l
	fs.mu.Lock()
	done = fs.failed == ""
	fs.failAt = 0
	fs.mu.Unlock()
	err2 := r.crash(r.rng.IntN(2) == 0)
	if old != nil {
		old.Close()
	}
	if err2 != nil {
		return false, fmt.Errorf("%s failed (%w), then: %w", fs.failed, err, err2)
	}
	return done, r.l.Close()
}
