package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// two returns two clusters with a shared clock, and a load of all types for each.
func two(t *testing.T, sizeA, sizeB int, more ...func(*Options)) (a, b *cluster, la, lb *typesLoad) {
	clock, r := &manual{}, seeded(t)
	more = append(more, func(o *Options) { o.SinglePartition, o.HashTags = true, true })
	a, b = newCluster(t, sizeA, named("dc-a", clock, more...)), newCluster(t, sizeB, named("dc-b", clock, more...))
	return a, b, newTypesLoad(a, rand.New(rand.NewPCG(r.Uint64(), 1)), clock), newTypesLoad(b, rand.New(rand.NewPCG(r.Uint64(), 2)), clock)
}

// sameAs checks that two clusters have the same content.
func (c *cluster) sameAs(other *cluster) {
	c.t.Helper()
	of := ChecksumOf{}
	for _, m := range []*member{c.leader(), other.leader()} {
		st, _ := m.replica.State()
		of.Watermark, of.Wall = max(of.Watermark, st.Watermark), max(of.Wall, m.replica.opts.Clock().UnixMilli())
	}
	var sums [2]store.Checksum
	for i, m := range []*member{c.leader(), other.leader()} {
		sum, err := m.replica.ChecksumOf(c.t.Context(), of)
		must(c.t, err)
		sums[i] = sum
	}
	if sums[0].Watermark != sums[1].Watermark { // it has risen meanwhile
		c.sameAs(other)
		return
	}
	if sums[0].Total != sums[1].Total || sums[0].Keys != sums[1].Keys {
		c.t.Errorf("%d keys, %v and %d keys, %v", sums[0].Keys, sums[0].Total, sums[1].Keys, sums[1].Total)
		for _, key := range typeKeys {
			if x, y := c.do("dump", key), other.do("dump", key); x != y {
				c.t.Logf("%q: %q, %q", key, x, y)
			}
		}
	}
}

// owner is one of several writers that replay the same stream at once. It sends arbitrary ranges:
// from the checkpoint, from before or after it, in pieces.
func (s *stream) owner(r *rand.Rand, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		m := s.to.members[r.IntN(len(s.to.members))]
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Duration(1+r.IntN(400))*time.Millisecond)
		if live := m.live.Load(); live != nil && live.Leading() {
			s.sendAny(ctx, live, r)
		}
		cancel()
		pause(1 + r.IntN(4))
	}
}

func (s *stream) sendAny(ctx context.Context, replica *Replica, r *rand.Rand) {
	p, err := replica.OpenSender(ctx, s.id, 1, "crc16", intake.Life{})
	if err != nil {
		return
	}
	from := p.Sender.Reached
	if r.IntN(4) == 0 {
		from = store.MutationPosition{Position: event.Position{Term: from.Position.Term, Index: max(1, from.Position.Index-min(from.Position.Index, uint64(r.IntN(20))))}, Done: store.AllDone}
	}
	rng := s.cutToDecided(s.rangeFrom(from))
	if len(rng.Slices) > 1 && r.IntN(2) == 0 { // a part of it, perhaps up to the middle of an event
		rng.Slices = rng.Slices[:1+r.IntN(len(rng.Slices)-1)]
		last := &rng.Slices[len(rng.Slices)-1]
		rng.To, rng.Time = store.MutationPosition{Position: last.Position, Done: store.AllDone}, 0
		if n := len(last.Numbers); n > 1 && r.IntN(2) == 0 {
			n = 1 + r.IntN(n-1)
			rng.To.Done, last.Event.Mutations, last.Numbers = last.Numbers[n-1]+1, last.Event.Mutations[:n], last.Numbers[:n]
		}
	}
	if len(rng.Slices) > 1 && r.IntN(8) == 0 { // without its beginning
		rng.From = store.MutationPosition{Position: rng.Slices[0].Position, Done: store.AllDone}
		rng.Slices = rng.Slices[1:]
	}
	_, err = replica.Replay(ctx, rng)
	var why *intake.ReplayError
	switch {
	case errors.As(err, &why) && why.Refusal == intake.RefusedGap:
	case err != nil && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrUnknownOutcome) && !errors.Is(err, ErrClosed):
		s.t.Errorf("%s to %s: %v", rng.From, rng.To, err)
	}
}

// Everything that the clients of one cluster do happens in the other exactly once, whatever happens
// to the other's replicas, and however many writers send it.
//
//zankv:test system
func TestReplayExactlyOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b, load, _ := two(t, 1, 3, func(o *Options) { o.ProposalTimeout = 300 * time.Millisecond })
		s := a.flows(b)
		stop := make(chan struct{})
		var owners sync.WaitGroup
		for i := range 2 {
			r := rand.New(rand.NewPCG(load.r.Uint64(), uint64(i)))
			owners.Go(func() { s.owner(r, stop) })
		}
		r := rand.New(rand.NewPCG(load.r.Uint64(), 99))
		var written sync.WaitGroup
		written.Go(func() {
			for i := range testkit.Rounds(t, 400) {
				a.do("incr", "count")
				a.do("rpush", "items", fmt.Sprint(i))
				load.run(2)
				pause(15) // so that the writes last as long as the faults
			}
		})
		for until := inSeconds(t, 6); time.Now().Before(until); pause(r.IntN(200)) {
			t.Log(b.trouble(r))
		}
		written.Wait()
		close(stop)
		owners.Wait()
		s.catchUp()
		expect(t, "count", b.do("get", "count"), a.do("get", "count"))
		expect(t, "items", b.do("lrange", "items", "0", "-1"), a.do("lrange", "items", "0", "-1"))
		a.sameAs(b)
		b.equal()
		b.agreeOnRows()
		records, diverged := b.leader().conflictRows()
		if len(records)+len(diverged) > 0 {
			t.Errorf("%d conflicts, %d keys have diverged, and nobody else wrote; the first: %+v", len(records), len(diverged), records[0])
		}
		want := s.place()
		b.restart()
		if at := s.place(); !reflect.DeepEqual(at, want) {
			t.Errorf("after a restart of all it stands at %+v, want %+v", at, want)
		}
		b.agreeOnRows()
		a.sameAs(b)
	})
}

// restart shuts all replicas down, and starts them again.
func (c *cluster) restart() {
	for _, m := range c.members {
		m.shutdown()
	}
	for _, m := range c.members {
		m.start()
	}
	c.leader()
}

// writer writes to a load's keys, on any member that leads.
func (c *cluster) writer(l *typesLoad, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		live := c.members[l.r.IntN(len(c.members))].live.Load()
		if live == nil || !live.Leading() {
			pause(1)
			continue
		}
		_, words := l.next()
		done := make(chan struct{})
		live.Submit([]*command.Request{request(words...)}, func() { close(done) })
		answered(c.t, "a write", done)
		pause(1)
	}
}

// Both clusters write while one of them suffers all kinds of faults. Its replicas must agree on
// everything, including the counts, and each difference between the clusters must be recorded.
func TestReplayConflictsInTrouble(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b, la, lb := two(t, 1, 3, func(o *Options) { o.ProposalTimeout = 300 * time.Millisecond })
		there, back := a.flows(b), b.flows(a)
		a.do("set", typeKeys[0], "one") // at least one conflict in any case
		b.do("set", typeKeys[0], "other")
		stop := make(chan struct{})
		var running sync.WaitGroup
		r := rand.New(rand.NewPCG(la.r.Uint64(), 0))
		trouble := rand.New(rand.NewPCG(la.r.Uint64(), 99))
		running.Go(func() { there.owner(r, stop) })
		running.Go(func() { b.writer(lb, stop) })
		running.Go(func() {
			for range testkit.Rounds(t, 60) {
				la.run(5)
				pause(60) // so that the writes last as long as the faults
			}
		})
		for until := inSeconds(t, 4); time.Now().Before(until); pause(trouble.IntN(200)) {
			t.Log(b.trouble(trouble))
		}
		close(stop)
		running.Wait()
		for range 2 {
			there.catchUp()
			back.catchUp()
		}
		for _, c := range []*cluster{a, b} {
			c.equal()
			c.agreeOnRows()
			if records, _ := c.leader().conflictRows(); len(records) == 0 {
				t.Errorf("no conflicts")
			}
		}
		a.differsOnlyWhereItSays(b)
	})
}

// apart limits each line of a load to the keys of its own family. So a key changes its type only
// after a removal.
func (l *typesLoad) apart(families ...string) {
	all := l.lines
	l.lines = nil
	for _, line := range all {
		if slices.Contains(families, line.family) {
			for _, key := range mostly[line.family] {
				l.lines = append(l.lines, typeLine{family: line.family, text: strings.ReplaceAll(line.text, "%k", key)})
			}
		}
	}
	for _, text := range []string{"del %k", "expire %k 60", "pexpire %k %r", "persist %k", "pexpireat %k 1"} {
		for _, family := range families {
			l.lines = append(l.lines, typeLine{family: family, text: text})
		}
	}
}

// Both clusters write the same keys, and replay each other's changes. At the end, the types for
// which the policy keeps the later version must be equal. For other types, each key that differs
// must be recorded as diverged. All replicas must have the same conflicts.
//
//zankv:test system
func TestReplayBothWays(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		policy conflict.Policy
		apart  []string // families that must converge
	}{
		"all types":              {conflict.PolicyDefault, nil},
		"all types, by elements": {conflict.PolicyElement, nil},
		"what converges":         {conflict.PolicyDefault, []string{"strings", "bitmaps", "hashes"}},
		"elements converge":      {conflict.PolicyElement, []string{"strings", "bitmaps", "hashes", "sets", "sorted sets"}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				a, b, la, lb := two(t, 3, 3, func(o *Options) { o.Replication.Policy = c.policy })
				if c.apart != nil {
					la.apart(c.apart...)
					lb.apart(c.apart...)
				}
				there, back := a.flows(b), b.flows(a)
				for round := range 12 {
					var both sync.WaitGroup
					both.Go(func() { la.run(10) })
					both.Go(func() { lb.run(10) })
					both.Wait()
					if round%3 != 0 {
						there.catchUp()
					}
					back.catchUp()
					if round%4 == 0 {
						b.transfer(b.members[int(b.leader().id)%3])
					}
					if round == 6 {
						b.restart()
					}
				}
				for range 3 {
					there.catchUp()
					back.catchUp()
				}
				for _, c := range []*cluster{a, b} {
					c.equal()
					c.agreeOnRows()
					if records, _ := c.leader().conflictRows(); len(records) == 0 {
						t.Errorf("no conflicts")
					}
				}
				a.differsOnlyWhereItSays(b)
				if c.apart != nil {
					a.sameAs(b)
				}
			})
		})
	}
}

// differsOnlyWhereItSays checks that each key that differs between the clusters is recorded as
// diverged in both of them.
func (c *cluster) differsOnlyWhereItSays(other *cluster) {
	c.t.Helper()
	var diverged [2]map[string]bool
	for i, m := range []*member{c.leader(), other.leader()} {
		diverged[i] = map[string]bool{}
		_, open := m.conflictRows()
		for _, d := range open {
			diverged[i][string(d.Key)] = true
		}
	}
	for _, key := range typeKeys {
		if x, y := c.do("dump", key), other.do("dump", key); x != y && !(diverged[0][key] && diverged[1][key]) {
			c.t.Errorf("%q differs%s, and is recorded as diverged: %v and %v", key, firstDifference(x, y), diverged[0][key], diverged[1][key])
		}
	}
	c.t.Logf("diverged: %v", diverged)
}

// firstDifference shows where two texts begin to differ.
func firstDifference(x, y string) string {
	at := 0
	for at < min(len(x), len(y)) && x[at] == y[at] {
		at++
	}
	return fmt.Sprintf(" from byte %d of %d and %d on: %.40q, %.40q", at, len(x), len(y), x[at:], y[at:])
}

// The clusters write while their link is cut for longer than tombstones are kept. Two full syncs
// then make them equal again, except for keys that both record as diverged.
func TestReplayAfterLongCut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, policy := range []conflict.Policy{conflict.PolicyDefault, conflict.PolicyElement} {
			a, b, la, lb := two(t, 1, 1, func(o *Options) { o.Replication.Policy, o.Replication.TombstoneTTL = policy, time.Hour })
			there, back := a.flows(b), b.flows(a)
			sides := [2]*side{{t: t, id: "dc-a", parts: []*cluster{a}}, {t: t, id: "dc-b", parts: []*cluster{b}}}
			for round := range 4 {
				la.run(20)
				there.catchUp()
				back.catchUp()
				lb.run(20)
				back.catchUp()
				there.catchUp()
				la.run(5)
				lb.run(5)
				la.clock.advance(2 * time.Hour)
				for _, s := range sides {
					s.parts[0].leader().tickPeers()
				}
				testkit.Eventually(t, "the places are too old", func() bool { return there.needsSync() && back.needsSync() })
				first := round % 2
				sides[first].fullSync(sides[1-first], la.r, 2)
				sides[1-first].fullSync(sides[first], la.r, 2)
				there.catchUp()
				back.catchUp()
				a.differsOnlyWhereItSays(b)
			}
		}
	})
}

// dumps returns the serialised values of all keys of typesLoad.
func (c *cluster) dumps() (all []string) {
	c.t.Helper()
	for _, key := range typeKeys {
		all = append(all, c.do("dump", key))
	}
	return all
}

// Only one cluster is written to. The way back from the other one is started for the first time
// while that is behind, and goes on later. That isn't a conflict, whatever the writes were.
func TestReplayWayBackStartsLate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, policy := range []conflict.Policy{conflict.PolicyDefault, conflict.PolicyElement} {
			a, b, load, _ := two(t, 1, 1, func(o *Options) { o.Replication.Policy = policy })
			there := a.flows(b)
			back := &syncing{t: t, from: &side{t: t, id: "dc-b", parts: []*cluster{b}}, to: &side{t: t, id: "dc-a", parts: []*cluster{a}}, draw: load.r, cut: 2}
			for range 8 {
				load.run(30)
				there.catchUp()
				load.run(30)
				before := a.dumps()
				back.run()
				for i, dump := range a.dumps() {
					if dump != before[i] {
						t.Errorf("%q became %q, was %q", typeKeys[i], dump, before[i])
					}
				}
			}
			there.catchUp()
			back.follow()
			a.sameAs(b)
			for _, c := range []*cluster{a, b} {
				records, diverged := c.leader().conflictRows()
				for _, rec := range records {
					t.Errorf("a conflict: %s %s of %q %q: here %v %v, there %v %v by %s", rec.Action, rec.Reason, rec.Key, rec.Sub, rec.Here.Type, rec.Here.Version, rec.There.Type, rec.There.Version, rec.Command)
				}
				if len(diverged) > 0 {
					t.Errorf("%d keys have diverged", len(diverged))
				}
			}
		}
	})
}
