package replay

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
)

const roundTrip = 100 * time.Millisecond

func farTarget(t *testing.T) (*theTarget, *source, *Sink) {
	target, s := newTarget(t, 1, 1, "crc16"), newSource(0, 1)
	target.delay = roundTrip / 2
	return target, s, openSink(t, target, s, "")
}

// catchUp gives a writer 100 new events that fill a range each. It returns the round trips until all have arrived.
func catchUp(t *testing.T, s *source, w *Writer) float64 {
	t.Helper()
	from, began := len(s.events), time.Now()
	for n := range 100 {
		s.set(fmt.Sprint("k", n%7), fmt.Sprint(n, strings.Repeat("x", 1500)))
	}
	if err := s.give(t.Context(), w, from); err != nil {
		t.Fatal(err)
	}
	if done, err := s.settled(t.Context(), w, len(s.events)); !done {
		t.Fatal(err)
	}
	return float64(time.Since(began)) / float64(roundTrip)
}

func TestRangesDontWaitForAnswers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		target, s, sink := farTarget(t)
		w, meter := begun(t, target, sink, s, 1<<20)
		if trips := catchUp(t, s, w); trips > 4 {
			t.Errorf("100 ranges took %.1f round trips", trips)
		}
		if got := meter.ToSink.Estimate(); got != roundTrip {
			t.Errorf("the round trip is said to take %v", got)
		}
		target.check(s)
	})
}

// The requests in flight stay within the writer's share of the budget.
func TestCallKeepsToTheBudget(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const budget = 32 << 10
		target, s, sink := farTarget(t)
		w, meter := begun(t, target, sink, s, budget)
		var most atomic.Int64
		target.fault = func(string, uint32, uint32) fault {
			most.Store(max(most.Load(), meter.Buffered.Load()))
			return fault{}
		}
		if trips := catchUp(t, s, w); most.Load() > budget || trips > 40 {
			t.Errorf("%d bytes were held, and it took %.1f round trips", most.Load(), trips)
		}
		target.check(s)
	})
}

// A change waits for the spacing at most, not for the answer to the request before it.
func TestSmallChangesDontWaitForAnswers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		target, s, sink := farTarget(t)
		w, _ := begun(t, target, sink, s, 1<<20)
		const every, changes = 2 * time.Millisecond, 200
		requests := target.applies[0]
		for n := range changes {
			s.set(fmt.Sprint("k", n), "v")
			if err := s.give(t.Context(), w, n+1); err != nil {
				t.Fatal(err)
			}
			time.Sleep(every)
			due, r := n-int((roundTrip/2+leastSpacing)/every), target.partitions[0]
			r.mu.Lock()
			if due >= 0 && r.state[fmt.Sprint("k", due)] == nil {
				t.Errorf("change %d hasn't arrived", due)
			}
			r.mu.Unlock()
		}
		target.mu.Lock()
		defer target.mu.Unlock()
		if requests = target.applies[0] - requests; requests > int(changes*every/leastSpacing) {
			t.Errorf("%d requests", requests)
		}
	})
}

// Whatever ends a call, the target gets each change of the ranges in flight once.
func TestFaultsWithRangesInFlight(t *testing.T) {
	for name, happens := range map[string]func(*theTarget) fault{
		"refusal": func(*theTarget) fault { return fault{err: problem.New(problem.Overload, "too much")} },
		"outcome": func(*theTarget) fault { return fault{lost: problem.New(problem.Outcome, "it isn't known")} },
		"cut":     func(target *theTarget) fault { target.nodes[0].host.Reset(); return fault{} },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				target, s, sink := farTarget(t)
				w, meter := begun(t, target, sink, s, 1<<20)
				var applies atomic.Int64
				target.fault = func(call string, _, _ uint32) fault {
					if call == "apply" && applies.Add(1)%30 == 0 {
						return happens(target)
					}
					return fault{}
				}
				if trips := catchUp(t, s, w); trips > 40 || meter.Retries.Load() == 0 {
					t.Errorf("%.1f round trips, %d retries", trips, meter.Retries.Load())
				}
				target.check(s)
			})
		})
	}
}

// A target of release 1.1.0 gets one range a call, and more once it is upgraded.
func TestTargetWithoutApplyMany(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		target, s, sink := farTarget(t)
		target.old.Store(true)
		w, meter := begun(t, target, sink, s, 1<<20)
		if trips := catchUp(t, s, w); trips < 100 || trips > 105 || meter.Retries.Load() > 0 {
			t.Errorf("%.1f round trips, %d retries", trips, meter.Retries.Load())
		}
		target.old.Store(false)
		time.Sleep(singlyFor)
		if trips := catchUp(t, s, w); trips > 4 {
			t.Errorf("after the upgrade: %.1f round trips", trips)
		}
		target.check(s)
	})
}

// fullSync sends a source's state through a single writer, and cuts the connection at the given chunk.
func fullSync(t *testing.T, target *theTarget, s *source, sink *Sink, cutAt int64) (trips float64, err error) {
	var chunks atomic.Int64
	target.fault = func(call string, _, _ uint32) fault {
		if call == "apply" && chunks.Add(1) == cutAt {
			target.nodes[0].host.Reset()
			return fault{err: errors.New("cut")}
		}
		return fault{}
	}
	s.lost = len(s.events)
	began := time.Now()
	_, err = s.attempt(t.Context(), sink, rand.New(rand.NewPCG(1, 2)), &carrying{upTo: s.lost, budget: 1 << 20, stop: never})
	if err == nil && chunks.Load() < 40 {
		t.Errorf("only %d chunks", chunks.Load())
	}
	return float64(time.Since(began)) / float64(roundTrip), err
}

func manyKeys(s *source) {
	s.write(rand.New(rand.NewPCG(1, 2)), 1)
	for n := range 200 {
		s.set(fmt.Sprint("z", n), strings.Repeat("x", 300))
	}
}

func oneLargeKey(s *source) {
	s.write(rand.New(rand.NewPCG(1, 2)), 1)
	large := &value{version: event.Version{Time: 1, Cluster: 1}, fields: map[string]string{}}
	for n := range 200 {
		large.fields[fmt.Sprint(n)] = strings.Repeat("x", 300)
	}
	s.states[0]["large"] = large
}

func TestChunksDontWaitForAnswers(t *testing.T) {
	for name, fill := range map[string]func(*source){"many keys": manyKeys, "one large key": oneLargeKey} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				target, s, sink := farTarget(t)
				target.once = true
				fill(s)
				if trips, err := fullSync(t, target, s, sink, 0); err != nil || trips > 10 {
					t.Errorf("%.1f round trips, %v", trips, err)
				}
				target.check(s)
			})
		})
	}
}

// The target has applied many chunks whose answers are lost. The same writer continues.
func TestCutWithChunksInFlight(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		target, s, sink := farTarget(t)
		manyKeys(s)
		if _, err := fullSync(t, target, s, sink, 10); err != nil {
			t.Fatal(err)
		}
		target.check(s)
	})
}

// Within one key, nothing tells which chunks the target has. The writer ends, and the next one sends the key again.
func TestCutWithinALargeKey(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		target, s, sink := farTarget(t)
		oneLargeKey(s)
		_, err := fullSync(t, target, s, sink, 10)
		if e, ok := errors.AsType[*changefeed.Error](err); !ok || e.Final || !strings.Contains(e.What, "a large key") {
			t.Fatal(err)
		}
		if _, err := fullSync(t, target, s, sink, 0); err != nil {
			t.Fatal(err)
		}
		target.check(s)
	})
}

func TestNoSecondCompressionBesideTheTarget(t *testing.T) {
	for options, want := range map[string]bool{"": false, "?bandwidth=1MiB": true} {
		spec := &changefeed.Spec{SinkURI: "zankv://host:1" + options}
		sink, err := Open(spec, Options{Confirm: newSource(0, 1), BesideTarget: true})
		if err != nil || sink.config.Zstd != want {
			t.Fatalf("%q: %+v, %v", options, sink, err)
		}
		sink.Close()
	}
}
