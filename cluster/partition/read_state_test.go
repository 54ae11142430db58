package partition

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// foldLog folds the member's log up to an index.
func (m *member) foldLog(index uint64) *event.Fold {
	m.t.Helper()
	var fold event.Fold
	reader := m.replica.NewLogReader(m.replica.FirstIndex())
	defer reader.Close()
	for reader.Index() <= index {
		entries, err := reader.Next(index)
		must(m.t, err)
		for i := range entries {
			e := &entries[i]
			var ev event.Event
			if e.Type != raftpb.EntryNormal || len(e.Data) == 0 {
				continue
			}
			must(m.t, event.Decode(e.Data, &ev))
			if ev.Term == e.Term {
				fold.Event(&ev)
			}
		}
	}
	must(m.t, fold.Err())
	return &fold
}

// field names an element of a key.
type field struct{ key, sub string }

// readState folds a reader's rows. It also returns the elements' versions, by key and element.
func readState(s *StateReader) (fold *event.Fold, versions map[field]event.Version, err error) {
	fold, versions = &event.Fold{}, map[field]event.Version{}
	for {
		rows, err := s.Next()
		if errors.Is(err, io.EOF) {
			return fold, versions, fold.Err()
		}
		if err != nil {
			return nil, nil, err
		}
		for i := range rows {
			fold.Apply(&rows[i])
			for j := range rows[i].Elements {
				e := &rows[i].Elements[j]
				versions[field{string(rows[i].Key), string(e.Sub)}] = e.Prev
			}
		}
	}
}

// live prints the content of a fold that hasn't expired at wall. If versions isn't nil, it replaces
// the elements' versions.
func live(fold *event.Fold, wall int64, versions map[field]event.Version) string {
	var b strings.Builder
	for _, key := range fold.Keys() {
		m, _ := fold.Get([]byte(key))
		if m.Expired(wall) {
			continue
		}
		value := m.Value
		m.Value = nil // %v would print each byte as a number
		fmt.Fprintf(&b, "%q %+v %x\n", key, m, value)
		for e := range fold.Elements([]byte(key)) {
			if versions != nil {
				e.Version = versions[field{key, string(e.Sub)}]
			}
			if m.Type == event.TypeList {
				e.Version = event.Version{} // items have the list's version
			}
			fmt.Fprintf(&b, "\t%d:%s %.20q %d %v %v\n", len(e.Sub), e.Sub, e.Value, len(e.Value), e.Score, e.Version)
		}
	}
	return b.String()
}

// everyType returns a random write to a key of a random type. Some keys expire almost at once.
func everyType(r *rand.Rand) []string {
	n := func(most int) string { return fmt.Sprint(r.IntN(most)) }
	switch r.IntN(14) {
	case 0:
		return []string{"set", "s" + n(20), n(1000), "px", fmt.Sprint(1 + r.IntN(30))}
	case 1:
		return []string{"hset", "h" + n(5), "f" + n(30), n(1000)}
	case 2:
		return []string{"hdel", "h" + n(5), "f" + n(30)}
	case 3:
		return []string{"sadd", "set" + n(5), n(30), n(30)}
	case 4:
		return []string{"srem", "set" + n(5), n(30)}
	case 5:
		return []string{"zincrby", "z" + n(5), n(10), n(30)}
	case 6:
		return []string{"zpopmin", "z" + n(5)}
	case 7:
		return []string{"lpush", "l" + n(5), n(100), n(100)}
	case 8:
		return []string{"rpop", "l" + n(5)}
	case 9:
		return []string{"linsert", "l" + n(5), "before", n(100), "between"}
	case 10:
		return []string{"setbit", "b" + n(3), n(100_000), n(2)}
	case 11:
		return []string{"pexpire", []string{"h", "z", "l", "b"}[r.IntN(4)] + n(3), fmt.Sprint(1 + r.IntN(30))}
	case 12:
		return []string{"del", []string{"s", "h", "set", "z", "l", "b"}[r.IntN(6)] + n(3)}
	}
	return []string{"append", "s" + n(20), "x"}
}

// Writes during a read don't matter: the rows are equal to the folded log up to the state's
// position, and the chain is the log's at that position.
func TestStateIsOfOnePosition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newCluster(t, 1, nil)
		m := c.leader()
		for i := range 40 { // 800 KiB each, read in parts
			c.do("hset", "h-large", fmt.Sprintf("%0100d", i), strings.Repeat("v", 20<<10))
			c.do("rpush", "l-large", strings.Repeat("i", 20<<10))
		}
		for range testkit.Rounds(t, 25) {
			before := m.replica.Applied()
			var writers sync.WaitGroup
			for range 4 {
				own := rand.New(rand.NewPCG(r.Uint64(), 0))
				writers.Go(func() {
					for range 25 {
						<-m.pending(request(everyType(own)...))
					}
				})
			}
			must(t, m.replica.WaitApplied(t.Context(), before))
			s, err := m.replica.OpenState(nil, false)
			must(t, err)
			c.do("append", "s0", "x") // at least this write comes after the state's position
			fold, versions, err := readState(s)
			s.Close()
			writers.Wait()
			must(t, err)
			state := s.State()
			if got, want := live(fold, 0, versions), live(m.foldLog(state.Applied.Index), state.Wall, nil); got != want {
				t.Fatalf("the state at %s is\n%s\nthe log gives\n%s", state.Applied, got, want)
			}
			pause(10) // some keys expire
		}
		s, err := m.replica.OpenState(nil, false)
		must(t, err)
		defer s.Close()
		if now, _ := m.replica.State(); s.State().Applied != now.Applied || s.State().Chain != now.Chain || s.State().LastEvent != now.LastEvent {
			t.Errorf("position and chain %+v, the replica's are %+v", s.State(), now)
		}
		m.folded() // checks the chain
	})
}

// A slow reader doesn't delay the installation of a snapshot, and gets an error. The next reader
// reads the new state.
func TestStateIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.behind(seeded(t))
		var open []*StateReader
		for range 3 {
			s, err := m.replica.OpenState(nil, false)
			must(t, err)
			open = append(open, s)
		}
		if rows, err := open[0].Next(); err != nil || len(rows) == 0 {
			t.Fatalf("%d rows, %v", len(rows), err)
		}
		open[2].Close()
		old, ahead := m.applied(), c.leader().applied()
		c.isolate(m, false)
		testkit.Eventually(t, "the snapshot is installed", func() bool { return m.applied().Index >= ahead.Index })
		for _, s := range open[:2] {
			if _, err := s.Next(); !errors.Is(err, errReplaced) {
				t.Errorf("%v, want errReplaced", err)
			}
			s.Close()
		}
		if _, err := open[2].Next(); !errors.Is(err, errStateClosed) {
			t.Errorf("closed before: %v, want errStateClosed", err)
		}
		s, err := m.replica.OpenState(nil, false)
		must(t, err)
		fold, _, err := readState(s)
		must(t, err)
		if s.State().Applied.Index <= old.Index || int64(fold.Len()) != s.State().Keys {
			t.Errorf("the new state is of %s, %d keys, want %d", s.State().Applied, fold.Len(), s.State().Keys)
		}
		// Closing a replica ends its readers, too.
		m.shutdown()
		if _, err := s.Next(); !errors.Is(err, errReplaced) {
			t.Errorf("after the replica was closed: %v", err)
		}
		s.Close()
	})
}

// No reader stays on a replaced store, whenever readers are opened and snapshots installed.
func TestStateIsReplacedAtAnyMoment(t *testing.T) {
	// Not in parallel with other tests: its goroutines have to run at the same time.
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		for i := range 50 {
			c.do("hset", "h", fmt.Sprint(i), strings.Repeat("v", 50_000))
		}
		must(t, m.replica.Flush())
		var stop atomic.Bool
		var readers sync.WaitGroup
		var read, lost atomic.Int64
		for range 4 {
			readers.Go(func() {
				for !stop.Load() {
					s, err := m.replica.OpenState(nil, false)
					if err != nil {
						t.Error(err)
						return
					}
					switch _, _, err := readState(s); {
					case err == nil:
						read.Add(1)
					case errors.Is(err, errReplaced):
						lost.Add(1)
					default:
						t.Error(err)
					}
					s.Close()
				}
			})
		}
		for i := 0; i < 20 || read.Load() < 20 || lost.Load() < 5; i++ {
			must(t, m.replica.do(t.Context(), func() {
				if err := m.replica.replace(m.replica.openEngine); err != nil { // replaces the store by itself
					t.Error(err)
				}
			}))
			if i == 100_000 {
				t.Errorf("%d states were read, %d lost", read.Load(), lost.Load())
				break
			}
		}
		stop.Store(true)
		readers.Wait()
		m.replica.readers.Lock()
		defer m.replica.readers.Unlock()
		if n := len(m.replica.readers.open); n != 0 {
			t.Errorf("%d readers are still there", n)
		}
	})
}

// A reader whose Close has begun still holds a snapshot, so the store must wait for it.
//
// This test has the real clock, because it pauses while goroutines wait for a mutex. Its one member needs
// no timeout, and a late goroutine can't make it fail.
func TestStateIsReplacedWhileAReaderCloses(t *testing.T) {
	m := newCluster(t, 1, nil).leader()
	s, err := m.replica.OpenState(nil, false)
	must(t, err)
	s.mu.Lock() // as Next does
	var closing sync.WaitGroup
	defer closing.Wait()
	closing.Go(s.Close)
	<-time.After(50 * time.Millisecond) // Close comes as far as it can
	time.AfterFunc(50*time.Millisecond, s.mu.Unlock)
	must(t, m.replica.do(t.Context(), func() { err = m.replica.replace(m.replica.openEngine) }))
	must(t, err)
}
