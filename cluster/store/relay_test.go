package store

import (
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// TestOriginsOfRelays: a relay's time is the lowest of its partitions, and an origin's is the
// highest of its ways.
func TestOriginsOfRelays(t *testing.T) {
	s := openStore(t, memEngine(t), nil)
	a, w := s.NewApply(), newWorld()
	write := func(rows ...event.OwnChange) {
		w.begin()
		w.ev.Own = append(w.ev.Own, rows...)
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	relay := func(cluster string, partition uint32, origins ...Origin) {
		t.Helper()
		id := SenderID{cluster, "default", partition}
		at := Sender{Partitions: 2, Hash: "crc16", Time: 100, Relay: Relay{
			Checked: 100, Reports: true, AsOf: 99, Origins: origins,
			Skips: []Skip{{"x", 3, 98, true}, {"y", 0, 97, false}},
		}}
		at.Reached.Position = event.Position{Term: 1, Index: 5}
		write(SenderChange(id, &at), RelayChange(id, &at.Relay))
		if got, _, err := findSender(s, id); err != nil || !reflect.DeepEqual(got.Relay, at.Relay) {
			t.Errorf("read %+v, %v; want %+v", got.Relay, err, at.Relay)
		}
	}
	check := func(what string, want Origin) {
		t.Helper()
		snap := s.Snapshot()
		defer snap.Close()
		cut := Partitioning{"murmur3", 2}
		origins, err := snap.Origins(cut)
		must(t, err)
		horizons, gaps, err := snap.ClusterWatermarks(cut)
		must(t, err)
		want.Cluster = "a"
		if !reflect.DeepEqual(origins[0], want) || horizons["a"] != want.Time || gaps["a"] != want.Gap {
			t.Errorf("%s: %+v, in a snapshot %d and %v; want %+v", what, origins[0], horizons["a"], gaps["a"], want)
		}
	}
	far := func(time int64) Origin { return Origin{Cluster: "a", Time: time, Via: []string{"z"}} }
	relay("b", 0, far(50))
	check("a partition of the relay is unknown", Origin{Via: []string{"z", "b"}})
	relay("b", 1)
	check("it doesn't name the origin", Origin{Via: []string{"z", "b"}})
	relay("b", 1, far(40))
	check("both do", Origin{Time: 40, Via: []string{"z", "b"}})
	gap := event.Gap{After: 10, Before: 20}
	relay("c", 0, Origin{Cluster: "a", Time: 30, Gap: gap})
	relay("c", 1, Origin{Cluster: "a", Time: 35})
	check("a shorter way is behind", Origin{Time: 40, Gap: gap, Via: []string{"c"}})
	relay("c", 0, Origin{Cluster: "a", Time: 60, Gone: true})
	relay("c", 1, Origin{Cluster: "a", Time: 60, Gone: true})
	check("a way has ended", Origin{Time: 60, Via: []string{"z", "b"}})
	write(ForgottenChange([]Origin{{Cluster: "a", Time: 70, Gone: true}}))
	check("it came directly once", Origin{Time: 70, Via: []string{"z", "b"}})
}
