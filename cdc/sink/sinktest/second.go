package sinktest

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
)

// second lets other changefeeds try the place of a first one. They are refused for good, and the first
// one writes on.
func (k *Kind) second(t *testing.T) {
	s := k.begin(t)
	for range 40 {
		s.stream.Event()
	}
	s.spec.SinkURI = strings.NewReplacer("{cluster}", "dc-a", "%7Bcluster%7D", "dc-a").Replace(s.spec.SinkURI)
	o := s.own()
	defer o.end()
	o.write(20)
	o.settle()
	for _, other := range []struct{ cluster, id string }{{"dc-a", "other"}, {"dc-b", s.spec.ID}} {
		spec := s.spec
		spec.ID = other.id
		sink, err := k.Open(&spec)
		if err != nil {
			t.Fatal(err)
		}
		defer sink.Close()
		_, err = sink.Open(s.ctx, changefeed.Target{
			Spec: &spec, Cluster: other.cluster, Partition: 3, Partitions: 4, Epoch: s.epoch + 1,
			Budget: changefeed.NewBudget(16 << 20), Meter: new(changefeed.Meter),
		})
		if e, ok := errors.AsType[*changefeed.Error](err); !ok || e.Code != changefeed.CodeSinkDiverged || !e.Final {
			t.Fatalf("changefeed %s of %s: %v", other.id, other.cluster, err)
		}
		places := func(sink changefeed.Sink) []string {
			return sink.(changefeed.ExclusiveSink).Places("dc-a", "default", 4)
		}
		if got, want := places(sink), places(o.sink); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("places %q and %q", got, want)
		}
	}
	if !o.write(20) {
		t.Fatal("the first changefeed was fenced off")
	}
	o.settle()
}
