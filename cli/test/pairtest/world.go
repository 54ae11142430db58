package pairtest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// delay is the time that bytes take between two sites. Because of it, successive writes have different times, and a
// client that writes without a pause lets the clock advance.
const delay = 2 * time.Millisecond

// world says where a test's clusters run. The zero value stands for virtual clusters on loopback.
type world struct {
	start func(id string, partitions int) Running // see StartWith

	// In a Bubble, each cluster has a site. Clients, tools and syncers share the office.
	network *memnet.Network
	office  *memnet.Host
	sites   []*memnet.Host
}

// worlds maps tests to their *world, because a test can't add values to its own context. Subtests inherit none.
var worlds sync.Map

func enter(t testing.TB, w *world) {
	worlds.Store(t, w)
	t.Cleanup(func() { worlds.Delete(t) })
}

func worldOf(t testing.TB) *world {
	if w, ok := worlds.Load(t); ok {
		return w.(*world)
	}
	return &world{}
}

var bubbles atomic.Int64

// Bubble is a testkit.Bubble in which NewSide and New start their clusters on a network in memory.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	testkit.Bubble(t, func(t *testing.T) {
		// The clock stops when the test ends, and some goroutines of libraries end only after a pause.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		// Tools name files by the time, and tests share the working directory. So each bubble has a day of its own.
		time.Sleep(time.Duration(bubbles.Add(1)) * 24 * time.Hour)
		network := memnet.New()
		office := network.Host()
		enter(t, &world{network: network, office: office, sites: []*memnet.Host{office}})
		test(t)
	})
}

// StartWith makes NewSide and New call start for the clusters of a test.
func StartWith(t testing.TB, start func(id string, partitions int) Running) {
	enter(t, &world{start: start})
}

// Context returns the test's context, with the network on which tools and clients reach the test's clusters.
func Context(t testing.TB) context.Context {
	if office := worldOf(t).office; office != nil {
		return direct.WithNetwork(t.Context(), office.Dial)
	}
	return t.Context()
}

// newSite returns a host for a cluster, or nil outside of a Bubble.
func (w *world) newSite() *memnet.Host {
	if w.network == nil {
		return nil
	}
	host := w.network.Host()
	for _, other := range w.sites {
		w.network.Delay(host, other, delay)
	}
	w.sites = append(w.sites, host)
	return host
}
