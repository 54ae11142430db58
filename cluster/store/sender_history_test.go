package store

import (
	"maps"
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// The OwnSenderHistory row is read together with the sender's row, and older programs can ignore
// it.
func TestSenderHistory(t *testing.T) {
	s := openStore(t, memEngine(t), nil)
	a, w := s.NewApply(), newWorld()
	put := func(own ...event.OwnChange) {
		w.begin()
		w.ev.Own = append(w.ev.Own, own...)
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	id := SenderID{"b", "default", 0}
	want := Sender{
		Partitions: 1, Hash: "crc16", History: 0x9f2c51d0a7b3e644, Gap: event.Gap{After: 5, Before: 9}, RecoveredUntil: 4, Stream: 77,
		Regions: []Region{{Through: []byte("a"), Base: event.Position{Term: 1, Index: 2}}},
		Sync:    &FullSync{Base: event.Position{Term: 1, Index: 3}, Through: []byte("q"), HasAbsent: true, Absent: []byte("k1"), Gaps: map[string]event.Gap{"c": {After: 1, Before: 2}, "a": {Before: 7}}},
	}
	put(SenderChange(id, &want), SenderHistoryChange(id, &want))
	got, ok, err := findSender(s, id)
	must(t, err)
	got.Sync.Within = nil
	if !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v %+v, want %+v %+v", got, got.Sync, want, want.Sync)
	}
	if through := string(got.ResumeAfter()); through != "k" {
		t.Errorf("it goes on after %q", through)
	}
	got.Sync.Absent = []byte("a1")
	if got.Regions[0].Through = []byte("aa"); string(got.ResumeAfter()) != "aa" {
		t.Errorf("it goes on after %q, before the stream began", got.ResumeAfter())
	}
	put(SenderHistoryChange(id, nil))
	if got, _, err = findSender(s, id); err != nil || got.History != 0 || got.Sync == nil {
		t.Errorf("without it: %+v, %v", got, err)
	}
}

// For a rebuilt cluster, the state may lack its last changes before the rebuild. For this cluster,
// it may lack everything that didn't come back.
func TestGaps(t *testing.T) {
	s := openStore(t, memEngine(t), nil)
	a, w := s.NewApply(), newWorld()
	check := func(what string, want map[string]event.Gap, changes ...event.OwnChange) {
		t.Helper()
		w.begin()
		w.ev.Own = append(w.ev.Own, changes...)
		gather(t, a, w.end())
		must(t, a.Commit())
		snap := s.Snapshot()
		defer snap.Close()
		_, got, err := snap.ClusterWatermarks(Partitioning{"crc16", 1})
		must(t, err)
		if !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	own := testID.Cluster
	check("a new history", map[string]event.Gap{own: {Before: 50}}, HistoryChange(1, 50))
	sender := func(number uint32, gap event.Gap, past int64) []event.OwnChange {
		id := SenderID{"b", "default", number}
		at := &Sender{Partitions: 2, Hash: "crc16", Reached: MutationPosition{Position: event.Position{Term: 1, Index: 5}, Done: AllDone}, Time: 90, History: 3, Gap: gap, RecoveredUntil: past}
		return []event.OwnChange{SenderChange(id, at), SenderHistoryChange(id, at)}
	}
	check("one partition of two", map[string]event.Gap{own: {Before: 50}}, sender(0, event.Gap{After: 10, Before: 20}, 30)...)
	check("both", map[string]event.Gap{own: {After: 30, Before: 50}, "b": {After: 10, Before: 25}}, sender(1, event.Gap{After: 12, Before: 25}, 40)...)
}
