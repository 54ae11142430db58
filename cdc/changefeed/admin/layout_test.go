package admin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/sink/webhook"
)

func TestOnGrowth(t *testing.T) {
	b := newBench(t)
	var growing atomic.Bool
	b.server.opts.Growing = func(string) bool { return growing.Load() }
	_, err := b.Create(t.Context(), changefeed.Spec{ID: "f", Namespace: "default", SinkURI: "kafka://broker:9092/f"})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		choice  changefeed.OnGrowth
		growing bool
		want    string
	}{
		{"more", false, "want keep or add"},
		{"keep", true, `map[default:4] "nodes:layout" <nil>`}, // earlier releases leave that runner alone
		{"add", true, "abort the growth"},
		{"add", false, `map[] "" <nil>`},
	} {
		growing.Store(step.growing)
		s, err := b.Update(t.Context(), "f", Change{OnGrowth: &step.choice})
		if got := fmt.Sprintf("%v %q %v", s.Spec.Layout, s.Spec.Runner, err); !strings.Contains(got, step.want) {
			t.Errorf("%+v: got %s", step, got)
		}
	}
}

// The sink has no check of its own for growths.
func TestGrowthAsksTheSink(t *testing.T) {
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	b := newBench(t)
	b.server.opts.Open = map[string]worker.OpenSink{
		"http": func(s *changefeed.Spec) (changefeed.Sink, error) { return webhook.New(s) },
	}
	spec := changefeed.Spec{ID: "f", Namespace: "default", SinkURI: receiver.URL}
	if reason, _ := b.server.CheckGrowth(t.Context(), &spec, 8); !strings.Contains(reason, "404") {
		t.Errorf("got %q", reason)
	}
}
