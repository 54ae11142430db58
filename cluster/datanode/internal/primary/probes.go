package primary

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// redialEvery bounds the life of a connection that may lead to the wrong peer.
	redialEvery = 4 * time.Second
	// answerWithin is how long a node may be silent before it counts as dead. A refused connection counts at once.
	answerWithin = 2 * time.Second
	// stallSlack is how much later than that a request ends at most, unless this node was frozen.
	stallSlack = time.Second
	maxAnswer  = 4 << 10
)

// probes asks some nodes for GET /primary again and again. Each has a goroutine, so a dead one delays no other.
type probes struct {
	client    *http.Client
	cluster   string // the own one
	namespace string
	pause     func() time.Duration
	changed   func()

	running sync.WaitGroup
	stops   map[string]context.CancelFunc // belongs to the caller of set
	owners  sync.Map                      // address → owner

	mu sync.Mutex
	// answers has the last answer by HTTP address: nil after a failure, and no entry before the first request ends.
	answers map[string]*nodeapi.Primary
}

func newProbes(client *http.Client, cluster, namespace string, pause func() time.Duration, changed func()) *probes {
	return &probes{
		client: client, cluster: cluster, namespace: namespace, pause: pause, changed: changed,
		stops: map[string]context.CancelFunc{}, answers: map[string]*nodeapi.Primary{},
	}
}

// set asks these addresses from now on, until ctx ends.
func (p *probes) set(ctx context.Context, addresses []string) {
	for address, stop := range p.stops {
		if !slices.Contains(addresses, address) {
			stop()
			delete(p.stops, address)
			p.owners.Delete(address)
			p.mu.Lock()
			delete(p.answers, address)
			p.mu.Unlock()
		}
	}
	for _, address := range addresses {
		if p.stops[address] == nil {
			asking, stop := context.WithCancel(ctx)
			p.stops[address] = stop
			p.running.Go(func() { p.run(asking, address) })
		}
	}
}

func (p *probes) run(ctx context.Context, address string) {
	for {
		began := time.Now()
		got := p.ask(ctx, address)
		if got == nil && time.Since(began) > answerWithin+stallSlack && ctx.Err() == nil {
			continue // this node has stood still, which says nothing about the other
		}
		p.mu.Lock()
		was, asked := p.answers[address]
		if ctx.Err() == nil {
			p.answers[address] = got
		}
		p.mu.Unlock()
		if !asked || (was == nil) != (got == nil) || got != nil && *was != *got {
			p.changed()
		}
		if wait.For(ctx, varied(p.pause())) != nil {
			return
		}
	}
}

// varied returns a random time between half a pause and a whole one. Nodes vote on answers that are up to a pause
// old. If all probes kept their rhythm, two votes could chase each other around the nodes for ever.
func varied(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2) }

// ask returns a node's answer, or nil.
func (p *probes) ask(ctx context.Context, address string) *nodeapi.Primary {
	c := nodeapi.Client{HTTP: p.client, Timeout: answerWithin, Limit: maxAnswer}
	a, err := c.Do(ctx, nodeapi.Request{Address: address, Target: "/primary/" + p.namespace})
	var got nodeapi.Primary
	if err != nil || json.Unmarshal(a.Body, &got) != nil || got.Cluster == "" {
		return nil
	}
	if !p.accepts(address, &got) {
		return nil
	}
	return &got
}

// owner has the cluster that has first answered at an address, and another one that may answer there too.
type owner struct {
	first, other string
	redialed     time.Time
}

// accepts reports whether an answer counts. A cluster that has only got the address must neither fence this one nor
// get its clients. A peer that was rebuilt under another id has this cluster as its own peer. So has one that got
// another peer's address by mistake, and therefore no such connection is kept for long.
func (p *probes) accepts(address string, got *nodeapi.Primary) bool {
	stored, _ := p.owners.LoadOrStore(address, owner{first: got.Cluster})
	o := stored.(owner)
	if got.Cluster == o.first {
		return true
	}
	if slices.Contains(strings.Fields(got.Hears), p.cluster) {
		o.other = got.Cluster
	}
	if got.Cluster != o.other || time.Since(o.redialed) >= redialEvery {
		o.redialed = time.Now()
		p.client.CloseIdleConnections() // the next request resolves the name again
	}
	p.owners.Store(address, o)
	return got.Cluster == o.other
}

// all returns a copy of answers.
func (p *probes) all() map[string]*nodeapi.Primary {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.answers)
}
