package primary

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/nodeapi"
)

var voters = []string{"a", "b", "c"}

// election is three nodes that choose a master from their probes of each other.
type election struct {
	mu      sync.Mutex
	masters map[string]string
	// Until calm, as during a start, the nodes choose at random.
	calm   time.Time
	random *rand.Rand
}

func (e *election) RoundTrip(r *http.Request) (*http.Response, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(nodeapi.Primary{Cluster: "dc", InContact: true, Master: e.masters[r.URL.Host]})
	return w.Result(), err
}

func (e *election) decide(self string, answers map[string]*nodeapi.Primary) {
	e.mu.Lock()
	defer e.mu.Unlock()
	answers[self] = &nodeapi.Primary{InContact: true, Master: e.masters[self]}
	var all []candidate
	for _, name := range voters {
		all = append(all, candidate{port: name, answer: answers[name]})
	}
	if e.masters[self] = chooseHere(all, e.masters[self], 1, false); time.Now().Before(e.calm) {
		e.masters[self] = voters[e.random.IntN(2)]
	}
}

// Answers are up to a pause old. Probes that keep their rhythm can pass a vote around for ever.
func TestNodesAgreeWheneverTheyProbe(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 200 {
		synctest.Test(t, func(t *testing.T) {
			e := &election{masters: map[string]string{}, calm: time.Now().Add(time.Second)}
			e.random = rand.New(rand.NewPCG(random.Uint64(), 0))
			ctx, cancel := context.WithCancel(t.Context())
			var group sync.WaitGroup
			defer group.Wait()
			defer cancel()
			for _, self := range voters {
				var p *probes
				pause := func() time.Duration { e.decide(self, p.all()); return calmPause }
				p = newProbes(&http.Client{Transport: e}, "a", "shop", pause, func() {})
				for _, other := range slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return name == self }) {
					phase := time.Duration(random.Int64N(int64(calmPause)))
					group.Go(func() { time.Sleep(phase); p.run(ctx, other) })
				}
			}
			time.Sleep(8 * time.Second)
			e.mu.Lock()
			defer e.mu.Unlock()
			if m := e.masters; m["a"] != m["b"] || m["b"] != m["c"] {
				t.Fatalf("the nodes name %v", m)
			}
		})
	}
}

// staleLine keeps its connection to one cluster until it is closed. Then it reaches the one in dns.
type staleLine struct{ connected, dns string }

func (l *staleLine) CloseIdleConnections() { l.connected = l.dns }

func (l *staleLine) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(nodeapi.Primary{Cluster: l.connected, Hears: "a"})
	return w.Result(), err
}

func TestPeerAtAnotherPeersAddressIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var line staleLine
		p := newProbes(&http.Client{Transport: &line}, "a", "shop", nil, nil)
		for _, line = range []staleLine{{"b", "b"}, {"c", "c"}, {"c", "b"}} {
			time.Sleep(5 * time.Second)
			p.ask(t.Context(), "b")
			if got := p.ask(t.Context(), "b"); got == nil || got.Cluster != line.dns {
				t.Errorf("got %+v, want the answer of %s", got, line.dns)
			}
		}
	})
}
