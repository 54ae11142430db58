package sentinel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	// outage is longer than redis-py's timeout of 5 s, so that it gives a write up and goes on at another node.
	outage = 9 * time.Second
	// calm follows each return. HAProxy needs two checks until it uses the node again.
	calm = 3 * time.Second
	// aftermath ends the run. BullMQ needs up to a minute to run a stalled job again, and TCP may take as long to
	// deliver an abandoned write.
	aftermath = 70 * time.Second

	// These are libraries of testdata/README.md.
	orders, celery, bullMQ = "orders", "Celery-prefork", "BullMQ"
	// states is the number of writes to each order.
	states = 4
)

// setup is a way for clients to reach three servers.
type setup struct {
	name  string
	start func(*machines, *testing.T)
	// spread says that the clients use all machines at once.
	spread bool
	// These promises are asserted. All other figures are measurements.
	keepsValues, hidesRestarts bool
}

var setups = []setup{
	{name: "HAProxy", start: (*machines).startBehindHAProxy, spread: true, keepsValues: true, hidesRestarts: true},
	// The libraries' Sentinel modes report errors in a restart of Redis too. redis-py repeats no command there, and
	// ioredis reports the end of its list of Sentinels, although it then starts over.
	{name: "Sentinel", start: (*machines).startWithSentinel, keepsValues: true},
	{name: "DNS", start: (*machines).startWithName, keepsValues: true},
	{name: "Redis", start: (*machines).startRedis},
}

// fault takes a machine's server out of service, and brings it back.
type fault struct {
	name    string
	strike  func(*machines, context.Context, int) error
	planned bool
}

// The restart comes first, so that no late error of another fault counts for it.
var faults = []fault{
	{name: "restart", strike: (*machines).restart, planned: true},
	{name: "kill", strike: (*machines).kill},
	{name: "freeze", strike: (*machines).freeze},
	{name: "unplug", strike: (*machines).unplug},
}

// TestFailingNodes restarts, kills, freezes and unplugs the nodes that redis-py, Celery and BullMQ use. It prints the
// table in deployments/manual/following.md.
func TestFailingNodes(t *testing.T) {
	var running sync.WaitGroup // the set-ups mostly wait, and t.Parallel would run only one for each core
	defer running.Wait()
	for _, s := range setups {
		running.Go(func() {
			t.Run(s.name, func(t *testing.T) {
				if apart, err := processes.Apart("^TestFailingNodes$/^"+s.name+"$", t.Output()); !apart {
					must(t, "the run", err)
					return
				}
				startTrial(t, s).run()
			})
		})
	}
}

// trial is one set-up with its programs.
type trial struct {
	setup
	*machines
	*programs
}

// result is what the programs have seen during the strikes of one fault.
type result struct {
	acknowledged map[string][]int // by library, like the others
	failures     map[string][]string
	pauses       map[string]time.Duration // the longest time in which a worker ran no job
}

var working = []part{{orders, writer}, {celery, writer}, {celery, consumer}, {bullMQ, writer}, {bullMQ, consumer}}

func startTrial(t *testing.T, s setup) *trial {
	network, err := processes.NewNetwork(3)
	must(t, "the network", err)
	t.Cleanup(func() { must(t, "close the network", network.Close()) })
	m := &machines{network: network}
	s.start(m, t)
	processes.Await(t, "the servers", m.ready)
	all := newPrograms(t, m.connect...)
	all.start(all.python(), writer, orders)
	all.start(all.python(), writer, celery)
	all.start(all.python(), consumer, celery)
	all.start(all.node(), writer+","+consumer, bullMQ)
	all.awaitProgress(bounded(t), "the start", working)
	t.Logf("failures at the start: %s", all.takeFailures())
	return &trial{s, m, all}
}

func (tr *trial) run() {
	var results []result
	for _, f := range faults {
		results = append(results, tr.measure(f))
	}
	must(tr.t, "the aftermath", tr.watch(map[string]time.Duration{}, func() error {
		return wait.For(tr.t.Context(), aftermath)
	}))
	table := "| set-up | fault | writes, jobs | errors | exits | ran twice | never ran | went back | pause, s |"
	for i, f := range faults {
		r := results[i]
		back := tr.wentBack(r.acknowledged[orders])
		if tr.keepsValues && len(back) > 0 {
			tr.t.Errorf("%s: these orders have gone back to an earlier state: %v", f.name, back)
		}
		if tr.hidesRestarts && f.planned && len(r.failures) > 0 {
			tr.t.Errorf("%s: the programs have failed: %q", f.name, r.failures)
		}
		table += fmt.Sprintf("\n| %s | %s | %s |", tr.name, f.name, strings.Join(tr.cells(r, len(back)), " | "))
	}
	tr.t.Logf("redis-py/Celery/BullMQ, or Celery/BullMQ:\n%s", table)
}

// measure strikes three times, and lets all programs recover after each.
func (tr *trial) measure(f fault) result {
	before := maps.Clone(tr.numbers)
	r := result{acknowledged: map[string][]int{}, pauses: map[string]time.Duration{}}
	for round := range tr.servers {
		victim, ctx := tr.victim(round), bounded(tr.t)
		must(tr.t, f.name, tr.watch(r.pauses, func() error {
			if err := f.strike(tr.machines, ctx, victim); err != nil {
				return err
			}
			return errors.Join(wait.Until(ctx, processes.Sparingly(tr.ready)), wait.For(ctx, calm))
		}))
	}
	for _, library := range tr.libraries {
		p := part{library, writer}
		r.acknowledged[library] = tr.numbers[p][len(before[p]):]
	}
	r.failures = maps.Clone(tr.failures)
	tr.t.Logf("failures after %s: %s", f.name, tr.takeFailures())
	return r
}

// victim returns the machine with the most clients. If they are spread, each machine has its turn, so that every
// connection is hit.
func (tr *trial) victim(round int) int {
	counts, victim := tr.connections(tr.t), round
	if !tr.spread {
		victim = slices.Index(counts, slices.Max(counts))
	}
	tr.t.Logf("the machines have %v connections; number %d is next", counts, victim)
	if counts[victim] == 0 {
		tr.t.Fatal("no client would notice")
	}
	return victim
}

// watch tends the programs while event runs, and then until each of them has worked again. It raises pauses to the
// longest time between two jobs of a worker.
func (tr *trial) watch(pauses map[string]time.Duration, event func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- event() }()
	lastJob := map[string]time.Time{celery: time.Now(), bullMQ: time.Now()}
	idle := slices.Clone(working)
	for ctx, over := tr.t.Context(), false; len(idle) > 0; {
		if err := wait.For(ctx, pace/2); err != nil {
			return fmt.Errorf("%v stand still: %w", idle, err)
		}
		before := maps.Clone(tr.numbers)
		tr.tend()
		worked := func(p part) bool { return len(tr.numbers[p]) > len(before[p]) }
		for library, last := range lastJob {
			if worked(part{library, consumer}) {
				pauses[library], lastJob[library] = max(pauses[library], time.Since(last)), time.Now()
			}
		}
		if over {
			idle = slices.DeleteFunc(idle, worked)
		} else if len(ended) > 0 {
			if err := <-ended; err != nil {
				return err
			}
			ctx, over = bounded(tr.t), true
		}
	}
	return nil
}

// wentBack returns the orders that are missing, or have an earlier state than one of these acknowledged writes.
func (tr *trial) wentBack(writes []int) (back []int) {
	ctx := bounded(tr.t)
	address, err := tr.primary(ctx)
	must(tr.t, "the primary", err)
	client := redis.NewClient(&redis.Options{Addr: address})
	defer client.Close()
	for _, n := range writes {
		state, err := client.Get(ctx, fmt.Sprint("order:", n/states)).Int()
		if errors.Is(err, redis.Nil) {
			state, err = -1, nil
		}
		must(tr.t, "an order", err)
		if state < n%states && !slices.Contains(back, n/states) {
			back = append(back, n/states)
		}
	}
	return back
}

// cells returns a row's figures.
func (tr *trial) cells(r result, wentBack int) []string {
	each := func(libraries []string, figure func(library string) int) string {
		var figures []string
		for _, library := range libraries {
			figures = append(figures, strconv.Itoa(figure(library)))
		}
		return strings.Join(figures, "/")
	}
	exits := func(library string) int { return count(r.failures[library], exit) }
	jobs := func(matches func(runs int) bool) func(string) int {
		return func(library string) (n int) {
			for _, job := range r.acknowledged[library] {
				if matches(count(tr.numbers[part{library, consumer}], job)) {
					n++
				}
			}
			return n
		}
	}
	all, queues := []string{orders, celery, bullMQ}, []string{celery, bullMQ}
	return []string{
		each(all, func(library string) int { return len(r.acknowledged[library]) }),
		each(all, func(library string) int { return len(r.failures[library]) - exits(library) }),
		each(queues, exits),
		each(queues, jobs(func(runs int) bool { return runs > 1 })),
		each(queues, jobs(func(runs int) bool { return runs == 0 })),
		strconv.Itoa(wentBack),
		each(queues, func(library string) int { return int(r.pauses[library].Round(time.Second).Seconds()) }),
	}
}

func count[T comparable](values []T, wanted T) (n int) {
	for _, v := range values {
		if v == wanted {
			n++
		}
	}
	return n
}
