package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// named gives a test's cluster an id, and the clock that all clusters of the test share.
func named(id string, clock *manual, more ...func(*Options)) func(*Options) {
	return func(o *Options) {
		o.Cluster = id
		o.Replication.TombstoneTTL = 200 * 365 * 24 * time.Hour // these tests use arbitrary times
		if clock != nil {
			o.Clock = clock.now
		}
		for _, tune := range more {
			tune(o)
		}
	}
}

// stream replays one cluster's log into another, as a syncer does.
type stream struct {
	t        *testing.T
	from, to *cluster
	id       store.SenderID
	target   string // the target cluster's id
	earlier  bool   // it sends no origins, like an earlier release
}

// flows starts a stream between two clusters that are taken to be equal.
func (c *cluster) flows(to *cluster) *stream {
	c.t.Helper()
	s := &stream{t: c.t, from: c, to: to, target: to.members[0].replica.opts.Cluster}
	s.id = store.SenderID{Cluster: c.members[0].replica.opts.Cluster, Namespace: "default"}
	c.asLeader("a peer is known", func(r *Replica) error {
		_, err := r.ConfirmPeer(c.t.Context(), s.target, 0)
		return err
	})
	at, _ := s.source().replica.State()
	to.asLeader("the sender is adopted", func(r *Replica) error {
		_, err := r.AdoptSender(c.t.Context(), s.id, 1, meta.HashCRC16, intake.Life{History: at.History, Born: at.Born}, at.Applied, at.Clock)
		return err
	})
	return s
}

// asLeader repeats a call on the current leader until it succeeds.
func (c *cluster) asLeader(what string, call func(r *Replica) error) {
	c.t.Helper()
	testkit.Eventually(c.t, what, func() bool {
		err := call(c.leader().replica)
		if err != nil && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrUnknownOutcome) {
			c.t.Fatalf("%s: %v", what, err)
		}
		return err == nil
	})
}

func (s *stream) source() *member { return s.from.leader() }

// slices returns the source's events after a position, without expiries and without mutations that
// the target made itself.
func (s *stream) slices(after event.Position) (all []intake.Slice, names event.Names, last event.Position, clock int64) {
	s.t.Helper()
	m := s.source()
	st, _ := m.replica.State()
	entries, err := m.replica.log.Entries(after.Index+1, st.Applied.Index+1, 1<<30)
	must(s.t, err)
	for _, e := range entries {
		ev := &event.Event{}
		if len(e.Data) == 0 {
			continue
		}
		must(s.t, event.Decode(e.Data, ev))
		if !ev.InFeed(e.Term) {
			continue
		}
		slice := intake.Slice{Position: event.Position{Term: e.Term, Index: e.Index}, Event: ev}
		kept := ev.Mutations[:0:0]
		for i := range ev.Mutations {
			if o := ev.Mutations[i].Origin; ev.Mutations[i].Op != event.OpExpire && (o == nil || st.Clusters.ID(o.Cluster) != s.target) {
				kept = append(kept, ev.Mutations[i])
				slice.Numbers = append(slice.Numbers, uint32(i))
			}
		}
		if ev.Mutations = kept; len(kept) > 0 {
			all = append(all, slice)
		}
	}
	return all, st.Clusters, st.Applied, st.Clock
}

// rangeFrom returns a range with everything after from.
func (s *stream) rangeFrom(from store.MutationPosition) *intake.Range {
	after := from.Position
	if from.Done != store.AllDone && after.Index > 0 {
		after.Index--
	}
	status, err := s.source().replica.ReplicationStatus()
	must(s.t, err)
	slices, names, last, clock := s.slices(after)
	rng := &intake.Range{Sender: s.id, From: from, To: store.MutationPosition{Position: last, Done: store.AllDone}, Time: clock, Names: names, Slices: slices}
	if !s.earlier {
		rng.Origins = &status.Origins
	}
	return rng
}

func (s *stream) place() (at store.Sender) {
	s.t.Helper()
	s.to.asLeader("the sender is open", func(r *Replica) error {
		p, err := r.OpenSender(s.t.Context(), s.id, 1, meta.HashCRC16, intake.Life{})
		at = p.Sender
		return err
	})
	return at
}

// needsSync reports whether the stream can't go on from its place.
func (s *stream) needsSync() (needs bool) {
	s.t.Helper()
	s.to.asLeader("the sender is open", func(r *Replica) error {
		p, err := r.OpenSender(s.t.Context(), s.id, 1, meta.HashCRC16, s.from.life())
		needs = p.NeedsSync
		return err
	})
	return needs
}

// catchUp replays everything up to the source's current position.
func (s *stream) catchUp() (all intake.Replayed) {
	s.t.Helper()
	head := s.source().applied()
	s.to.asLeader(fmt.Sprint("the stream reaches ", head), func(r *Replica) error {
		end := store.MutationPosition{Position: head, Done: store.AllDone}
		for at := s.place(); at.Reached.Compare(end) < 0; at = s.place() {
			got, err := r.Replay(s.t.Context(), s.cutToDecided(s.rangeFrom(at.Reached)))
			all.Applied += got.Applied
			all.Skipped += got.Skipped
			all.Conflicts += got.Conflicts
			if err != nil {
				return err
			}
		}
		return nil
	})
	has := s.place().Time
	s.from.asLeader("the peer's time is confirmed", func(r *Replica) error {
		_, err := r.ConfirmPeer(s.t.Context(), s.target, has)
		return err
	})
	return all
}

// cutToDecided removes the mutations before a range's start from its slices.
func (s *stream) cutToDecided(rng *intake.Range) *intake.Range {
	for len(rng.Slices) > 0 {
		first := &rng.Slices[0]
		n := len(first.Numbers)
		if (store.MutationPosition{Position: first.Position, Done: first.Numbers[n-1]}).Compare(rng.From) >= 0 {
			break
		}
		rng.Slices = rng.Slices[1:]
	}
	for len(rng.Slices) > 0 && (store.MutationPosition{Position: rng.Slices[0].Position, Done: rng.Slices[0].Numbers[0]}).Compare(rng.From) < 0 {
		first := &rng.Slices[0]
		first.Numbers, first.Event.Mutations = first.Numbers[1:], first.Event.Mutations[1:]
	}
	return rng
}

// conflictRows returns the conflict log of a replica, and checks the replica's counts of it.
func (m *member) conflictRows() (records []*conflict.Record, diverged []*conflict.Diverged) {
	m.t.Helper()
	bytes := uint64(0)
	must(m.t, m.replica.store.Own(event.OwnConflict, func(id, value []byte) bool {
		if id[0] == rowCounts {
			return true
		}
		rec, d, err := conflict.Row(append([]byte(nil), id...), append([]byte(nil), value...))
		must(m.t, err)
		bytes += uint64(len(id) + len(value))
		if rec != nil {
			records = append(records, rec)
		} else {
			diverged = append(diverged, d)
		}
		return true
	}))
	p, err := m.replica.ReplicationStatus()
	must(m.t, err)
	if p.ConflictRows != uint64(len(records)) || p.Diverged != uint64(len(diverged)) || p.ConflictBytes != bytes {
		m.t.Errorf("node %d: %d records, %d diverged, %d bytes are counted; there are %d, %d, %d", m.id, p.ConflictRows, p.Diverged, p.ConflictBytes, len(records), len(diverged), bytes)
	}
	return records, diverged
}

// rowCounts is the first byte of the id of the conflict log's row with counts.
const rowCounts = 0x00

// conflictCounts are the counts in the conflict log's first row.
type conflictCounts struct{ records, recordBytes, diverged, divergedSize uint64 }

// countsIn decodes the conflict log's first row.
func countsIn(t *testing.T, row []byte) (c conflictCounts) {
	t.Helper()
	if len(row) == 0 || row[0] != 1 {
		t.Fatalf("counts of the conflict log: % x", row)
	}
	row = row[1:]
	for _, to := range []*uint64{&c.records, &c.recordBytes, &c.diverged, &c.divergedSize} {
		n, size := binary.Uvarint(row)
		if size <= 0 {
			t.Fatalf("counts of the conflict log are cut short: % x", row)
		}
		*to, row = n, row[size:]
	}
	return c
}

// agreeOnRows checks that all replicas have the leader's own rows: senders, peers, conflicts and
// others.
func (c *cluster) agreeOnRows() {
	c.t.Helper()
	own := func(m *member) (rows []string) {
		for kind := event.OwnKind(1); kind <= event.OwnRelay; kind++ {
			must(c.t, m.replica.store.Own(kind, func(id, value []byte) bool {
				rows = append(rows, fmt.Sprintf("%d %x %x", kind, id, value))
				return true
			}))
		}
		return rows
	}
	// The leader may write a row during a comparison.
	testkit.Await(c.t, "the same rows on all replicas", func() error {
		leader := c.leader()
		before := leader.applied()
		want := own(leader)
		for _, m := range c.members {
			if m.replica.Applied() != before.Index || leader.applied() != before {
				return fmt.Errorf("node %d is at %d, the leader was at %s", m.id, m.replica.Applied(), before)
			}
			if got := own(m); fmt.Sprint(got) != fmt.Sprint(want) {
				return fmt.Errorf("node %d has rows\n%.2000q\nthe leader\n%.2000q", m.id, got, want)
			}
		}
		return nil
	})
}

// refused checks that a call was refused for the given reason.
func refused(t *testing.T, what string, err error, want intake.Refusal) *intake.ReplayError {
	t.Helper()
	var why *intake.ReplayError
	if !errors.As(err, &why) || why.Refusal != want {
		t.Fatalf("%s: %v, want refusal %d", what, err, want)
	}
	return why
}

// Cluster numbers in the ranges of a simulated sender.
const (
	byA event.ClusterNumber = 1
	byB event.ClusterNumber = 2
	byC event.ClusterNumber = 3
)

var senderNames = event.Names{"", "dc-a", "dc-b", "dc-c"}

// sender returns a stream for a simulated sender, whose changes no cluster of the test made.
func (c *cluster) sender(cluster string) *stream {
	s := &stream{t: c.t, to: c, id: store.SenderID{Cluster: cluster, Namespace: "default"}}
	c.asLeader("the sender is adopted", func(r *Replica) error {
		_, err := r.AdoptSender(c.t.Context(), s.id, 1, meta.HashCRC16, intake.Life{}, event.Position{Term: 1, Index: 1}, 1)
		return err
	})
	return s
}

// next returns a range that follows the sender's state at, with one event for each list of
// mutations.
func (s *stream) next(at store.Sender, time int64, events ...[]event.Mutation) *intake.Range {
	rng := &intake.Range{Sender: s.id, From: at.Reached, To: at.Reached, Time: time, Names: senderNames}
	for _, mutations := range events {
		rng.To = store.MutationPosition{Position: event.Position{Term: 1, Index: rng.To.Position.Index + 1}, Done: store.AllDone}
		rng.Slices = append(rng.Slices, intake.Slice{Position: rng.To.Position, Event: &event.Event{Mutations: mutations}})
	}
	return rng
}

// send replays one event.
func (s *stream) send(mutations ...event.Mutation) (intake.Replayed, error) {
	s.t.Helper()
	at := s.place()
	return s.to.leader().replica.Replay(s.t.Context(), s.next(at, at.Time, mutations))
}

// sent replays one event, which must be accepted.
func (s *stream) sent(mutations ...event.Mutation) intake.Replayed {
	s.t.Helper()
	got, err := s.send(mutations...)
	must(s.t, err)
	return got
}

func at(time int64, by event.ClusterNumber) event.Version {
	return event.Version{Time: time, Cluster: by}
}

// setBy returns the mutation of a SET.
func setBy(key, value string, v, prev event.Version) event.Mutation {
	return event.Mutation{
		Op: event.OpSet, Type: event.TypeString, Key: []byte(key), Value: []byte(value), Version: v, Prev: prev, Floor: v, ExpiryVersion: v, Command: "set",
		Before: event.Before{Exists: !prev.IsZero(), Type: event.TypeString},
	}
}

// delBy returns the mutation of a DEL.
func delBy(key string, v, prev event.Version) event.Mutation {
	return event.Mutation{
		Op: event.OpDel, Type: event.TypeString, Key: []byte(key), Version: v, Prev: prev, Floor: v, ExpiryVersion: v, Command: "del", Tombstone: true,
		Before: event.Before{Exists: true, Type: event.TypeString},
	}
}

// pushBy returns the mutation of an RPUSH, after which the list has count items.
func pushBy(key string, v, prev event.Version, count uint64, items ...string) event.Mutation {
	m := event.Mutation{
		Op: event.OpRPush, Type: event.TypeList, Key: []byte(key), Version: v, Prev: prev, KeyVersion: v, Generation: uint64(v.Time), Count: count, Command: "rpush",
		Before: event.Before{Exists: !prev.IsZero(), Type: event.TypeList},
	}
	place := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n^1<<63) }
	for i, item := range items {
		m.Elements = append(m.Elements, event.Element{Sub: place(count - uint64(len(items)) + uint64(i)), Value: []byte(item)})
	}
	m.Value = append(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, 0), count-1), 0)
	return m
}
