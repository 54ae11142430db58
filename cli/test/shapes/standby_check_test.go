package shapes

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/conflict"
)

// awaitEqual waits until each standby has what the primary's clients wrote. The primary must have it all the time.
func (s *standbyStory) awaitEqual() {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; {
		pass(3 * time.Second)
		err := s.difference()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("the clusters don't converge: %v", err)
		}
	}
}

func (s *standbyStory) difference() error {
	for _, name := range slices.Sorted(maps.Keys(s.written)) {
		k := s.written[name]
		if err := s.checkWriter(name, k); err != nil {
			s.t.Fatalf("the primary is harmed: %v%s", err, s.history(name))
		}
		for _, c := range s.line {
			// A slower clock may still show what had expired in the primary when its state was read.
			now := time.Now().Add(max(c.clock, s.primary.clock))
			if got, want := s.read(c, name).at(now), k.states[0].at(now); !got.equal(want) {
				return fmt.Errorf("key %s: %s has %s, want %s%s", name, c, got, want, s.history(name))
			}
		}
	}
	return nil
}

// checkNoGap checks that no full sync has changed a cluster since a time. Its changefeeds would record a gap.
func (w *world) checkNoGap(c *cluster, since time.Time) {
	w.t.Helper()
	since, found := since.Add(c.clock), false
	w.mutations(c, func(ev *event.Event, m *event.Mutation) {
		if !found && m.Command == conflict.TakeoverCommand && ev.Wall >= since.UnixMilli() {
			found = true
			w.t.Errorf("false gap in %s: %s of key %s%s", c, m.Op, m.Key, w.history(string(m.Key)))
		}
	})
}

// history shows the mutations of a key in each cluster's log.
func (w *world) history(name string) (text string) {
	second := func(ms int64) float64 { return max(time.UnixMilli(ms).Sub(w.began).Seconds(), -1) }
	version := func(v event.Version) string { return fmt.Sprintf("%.3f@%d", second(v.Time/1e6), v.Cluster) }
	for _, c := range w.survivors() {
		w.mutations(c, func(ev *event.Event, m *event.Mutation) {
			if string(m.Key) == name {
				text += fmt.Sprintf("\n%s %6.1fs: %s (%s) of %d elements, version %s, floor %s, expiry %.1f of %s",
					c, second(ev.Wall)-c.clock.Seconds(), m.Op, m.Command, len(m.Elements), version(m.Version),
					version(m.Floor), second(m.ExpireAt), version(m.ExpiryVersion))
			}
		})
	}
	return text
}

// mutations visits the logs of a cluster's partitions.
func (w *world) mutations(c *cluster, visit func(*event.Event, *event.Mutation)) {
	for partition := range uint32(c.partitions) {
		r, err := feed.Open(w.t.Context(), feed.Config{
			Nodes: []string{c.grpc}, Namespace: namespace, Partition: partition, From: feed.Earliest(),
			Uncompressed: true, Dial: []grpc.DialOption{direct.Dial(c.host.Dial).Option()},
		})
		w.must(err)
		defer r.Close()
		for item, err := r.Next(); !errors.Is(err, io.EOF); item, err = r.Next() {
			if w.must(err); item.Event != nil {
				for i := range item.Event.Mutations {
					visit(item.Event, &item.Event.Mutations[i])
				}
			}
		}
	}
}
