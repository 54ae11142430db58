package canvass

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
)

// processes answers as its addresses say. They have the form CLUSTER-NUMBER-STATE.
type processes struct {
	List
	asked atomic.Int32
}

const (
	roundTrip = 10 * time.Millisecond
	timeout   = 5 * time.Second
)

func newProcesses(addresses string) *processes {
	p := new(processes)
	p.List = List{Given: strings.Fields(addresses), Pin: new(direct.Pin)}
	p.Probe = func(ctx context.Context, address string) (string, error) {
		_, err := p.ask(ctx, strings.TrimSuffix(address, "-unled"))
		return "", err
	}
	return p
}

func (p *processes) ask(ctx context.Context, address string) (string, error) {
	p.asked.Add(1)
	is := func(state string) bool { return strings.Contains(address, state) }
	switch {
	case is("dead"):
		return "", errors.New("refused")
	case is("silent"):
		return "", cmp.Or(wait.For(ctx, timeout), context.DeadlineExceeded)
	case is("far") && wait.For(ctx, 1500*time.Millisecond) != nil, wait.For(ctx, roundTrip) != nil:
		return "", ctx.Err()
	}
	if err := direct.CheckCluster(address[:1], p.Pin.Cluster()); err != nil {
		return "", err
	}
	if direct.SpeakerOf(ctx).Cluster = address[:1]; is("doubts") {
		direct.SpeakerOf(ctx).Doubt = direct.WithoutEtcd
	}
	if is("unled") {
		return address, ErrIncomplete
	}
	return address, nil
}

func (p *processes) best(ctx context.Context) string {
	all, err := Ask(ctx, &p.List, p.ask)
	if err != nil {
		return err.Error()
	}
	return all[0].Value
}

func TestWhoseAnswerCounts(t *testing.T) {
	for _, c := range []struct {
		addresses, pinned, want string
		took                    time.Duration
	}{
		{"a-1", "", "a-1", roundTrip},
		{"a-1 a-2 a-3", "", "a-1", 2 * roundTrip},
		{"a-1-dead a-2", "a", "a-2", roundTrip},
		{"a-1-silent a-2", "a", "a-2", askNextAfter + roundTrip},
		{"a-1-silent a-2", "", "a-2", votesWithin + 2*roundTrip},
		{"a-1-silent a-2 a-3", "", "a-2", askNextAfter + 2*roundTrip},
		{"a-1-doubts a-2-far a-3-silent", "a", "a-2", 1520 * time.Millisecond},
		{"a-1-unled a-2-unled a-3", "a", "a-3", 2 * roundTrip},
		{"a-1-unled a-2-doubts a-3-silent", "a", "a-2", stragglers + 2*roundTrip},
		{"a-1-unled a-2-silent a-3-silent", "a", "a-1", timeout + roundTrip},
		{"x-1 a-2-far a-3-far", "", "a-2", 3020 * time.Millisecond},
		{"x-1 x-2 a-3", "a", "a-3", 3 * roundTrip},
		{"x-1 a-2 a-3-dead", "", `x-1: it leads to cluster "x", and other addresses to another one`, roundTrip},
		{"a-1-silent a-2-dead", "", "a-1-silent: context deadline exceeded\na-2-dead: refused", timeout},
		{"", "", "no address", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := newProcesses(c.addresses), time.Now()
			p.Pin.Learn(c.pinned)
			if got := p.best(t.Context()); !strings.HasPrefix(got, c.want) || time.Since(began) != c.took {
				t.Errorf("%s: got %q after %v, want %q after %v", c.addresses, got, time.Since(began), c.want, c.took)
			}
		})
	}
}

func TestCommandAsksAroundOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var warnings []string
		ctx := WithNotes(t.Context(), func(text string) { warnings = append(warnings, text) })
		for _, want := range []int32{4 + 100, 100} {
			p := newProcesses("x-1 a-2-doubts a-3 a-4")
			var asking sync.WaitGroup
			for range 100 {
				asking.Go(func() { p.best(ctx) })
			}
			if asking.Wait(); p.asked.Load() != want || p.Pin.Cluster() != "a" {
				t.Errorf("%d questions for cluster %q, want %d for a", p.asked.Load(), p.Pin.Cluster(), want)
			}
		}
		want := []string{
			`x-1 is passed over: the address leads to cluster "x", not to "a"`, "a-2-doubts is passed over: it can't reach etcd",
		}
		if !slices.Equal(warnings, want) {
			t.Errorf("warnings %q, want %q", warnings, want)
		}
	})
}
