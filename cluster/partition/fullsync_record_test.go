package partition

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// tornSides are a source of two partitions and its target, in which the sync of the first one has broken off.
type tornSides struct {
	*testing.T
	a, b *side
	draw *rand.Rand
}

func (s *tornSides) write(value string) {
	for i := range 200 {
		s.a.do("set", fmt.Sprint("k", i), value)
	}
}

// sync returns that of a partition of the source. It breaks off after some chunks.
func (s *tornSides) sync(p uint32, chunks int) *syncing {
	return &syncing{t: s.T, from: s.a, to: s.b, p: p, draw: s.draw, each: func() bool { chunks--; return chunks >= 0 }}
}

func (s *tornSides) record() intake.SyncState {
	s.Helper()
	s.b.do("get", "k0") // the leader serves
	r := s.b.parts[0].leader().replica
	status, err := r.ReplicationStatus()
	must(s.T, err)
	if len(status.Syncs) != 1 || status.Syncs[0].SyncRecord != r.SyncRecords().Applied()[s.a.id] {
		s.Fatalf("the store has %+v, and the leader %+v", status.Syncs, r.SyncRecords().Applied())
	}
	return status.Syncs[0]
}

func (s *tornSides) wantTorn(when string, want bool) {
	s.Helper()
	if got := s.record(); got.Torn() != want {
		s.Fatalf("%s: got %+v, want torn: %t", when, got, want)
	}
}

func (s *tornSides) decide(d intake.Decision, progress uint64) error {
	return s.b.parts[0].leader().replica.SyncRecords().Decide(s.Context(), s.a.id, d, progress)
}

func (s *tornSides) forget() {
	for p := range uint32(2) {
		must(s.T, s.b.parts[0].leader().replica.ForgetSender(s.Context(), s.sync(p, 0).sender()))
	}
}

func (s *tornSides) rebuildAndSync() {
	s.a = newSide(s.T, "dc-a", 2, 1)
	s.a.fullSync(s.b, s.draw, 0)
}

func (s *tornSides) finish() {
	s.a.fullSync(s.b, s.draw, 0)
	s.sync(0, 0).follow()
}

func TestRecordOfAFullSync(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]func(*tornSides){
		"a new leader": func(s *tornSides) {
			was := s.record()
			s.b.parts[0].leader().restart(s.draw)
			if got := s.record(); got != was {
				s.Errorf("got %+v, want %+v", got, was)
			}
		},
		"a newer snapshot": func(s *tornSides) {
			after := s.record().After
			s.write("3")
			s.a.fullSync(s.b, s.draw, 0)
			s.wantTorn("with keys of two snapshots", true)
			s.sync(0, 0).follow()
			if s.wantTorn("behind both", false); s.record().After != after {
				s.Errorf("the start has moved from %s to %s", after, s.record().After)
			}
		},
		"another sender": func(s *tornSides) {
			s.sync(1, 1000).run()
			s.wantTorn("with one sender complete", true)
		},
		"forgotten and back": func(s *tornSides) {
			s.forget()
			s.wantTorn("forgotten", true)
			s.finish()
			s.wantTorn("synced", false)
		},
		"rebuilt": func(s *tornSides) {
			s.rebuildAndSync()
			s.wantTorn("after the sync from an empty cluster", true)
			must(s.T, s.decide(intake.Accept, 0))
			s.wantTorn("accepted", false)
		},
		"forgotten and rebuilt": func(s *tornSides) {
			s.forget()
			s.rebuildAndSync()
			s.wantTorn("after the sync from an empty cluster", true)
		},
		"rebuilt and adopted": func(s *tornSides) {
			from := newSide(s.T, "dc-a", 2, 1).parts[0]
			_, err := s.b.parts[0].leader().replica.AdoptSender(s.Context(), s.sync(0, 0).sender(), 2, meta.HashCRC16,
				from.life(), from.leader().applied(), from.life().Born)
			must(s.T, err)
			s.wantTorn("equal to a cluster that has no more", true)
		},
		"accepted, and going on": func(s *tornSides) {
			must(s.T, s.decide(intake.Accept, 0))
			s.sync(0, 2).run()
			s.wantTorn("with further keys", true)
		},
		"halted": func(s *tornSides) {
			planned := s.record().Progress
			if s.sync(0, 2).run(); s.decide(intake.Halt, planned) == nil {
				s.Fatal("a halt is taken although the sync has gone on")
			}
			must(s.T, s.decide(intake.Halt, s.record().Progress))
			begin := &intake.Begin{Sender: s.sync(0, 0).sender(), Base: s.a.parts[0].leader().applied()}
			_, err := s.b.parts[0].leader().replica.BeginSync(s.Context(), begin)
			if !strings.Contains(fmt.Sprint(err), "has taken back") {
				s.Fatalf("the sync goes on: %v", err)
			}
			must(s.T, s.decide(intake.Resume, 0))
			s.finish()
			s.wantTorn("half taken back, and then finished", true)
		},
		"taken back and rebuilt": func(s *tornSides) {
			must(s.T, s.decide(intake.Halt, s.record().Progress))
			must(s.T, s.decide(intake.Accept, 0))
			s.forget()
			from := newSide(s.T, "dc-a", 2, 1).parts[0]
			for p := range uint32(2) {
				_, err := s.b.parts[0].leader().replica.AdoptSender(s.Context(), s.sync(p, 0).sender(), 2,
					meta.HashCRC16, from.life(), from.leader().applied(), from.life().Born)
				must(s.T, err)
			}
			begin := &intake.Begin{Sender: s.sync(0, 0).sender(), Base: from.leader().applied(), Life: from.life()}
			_, err := s.b.parts[0].leader().replica.BeginSync(s.Context(), begin)
			if err == nil || !s.record().Has(store.SyncHalted) {
				s.Fatalf("a new history has ended the halt: %v, %+v", err, s.record())
			}
			must(s.T, s.decide(intake.Resume, 0))
			if s.rebuildAndSync(); s.record().Ended == 0 {
				s.Errorf("got %+v, want a sync that has ended", s.record())
			}
		},
		"a sync that changes nothing": func(s *tornSides) {
			s.finish()
			s.sync(0, 2).run()
			s.wantTorn("half way", false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := &tornSides{T: t, a: newSide(t, "dc-a", 2, 1), b: newSide(t, "dc-b", 1, 3), draw: seeded(t)}
				s.a.replicates("dc-b")
				s.write("1")
				s.sync(0, 1000).run()
				s.wantTorn("before the first sync of the second sender", true)
				if s.sync(1, 1000).run(); s.record().Torn() || !s.record().Has(store.SyncFirst) {
					t.Fatalf("after the first sync: %+v", s.record())
				}
				s.write("2")
				if s.sync(0, 2).run(); !s.record().Torn() || s.record().Has(store.SyncFirst) || s.record().Had == 0 {
					t.Fatalf("during the second one: %+v", s.record())
				}
				story(s)
			})
		})
	}
}
