package robustness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// world is data centres that have no route to each other. All reach the broker, and the test
// reaches all.
type world struct {
	bin    processes.Binaries
	dir    string
	broker *broker
	sites  map[string]*processes.Site // by cluster id
}

// startWorld makes a data centre for each cluster id, and starts the broker.
func startWorld(t *testing.T, ids ...string) *world {
	w := &world{dir: artifacts(t), sites: map[string]*processes.Site{}}
	var err error
	w.bin, err = built()
	succeeds(t, err)
	network, err := processes.NewNetwork(len(ids))
	succeeds(t, err)
	t.Cleanup(func() { succeeds(t, network.Close()) })
	for i, id := range ids {
		w.sites[id], err = network.Site(i)
		succeeds(t, err)
	}
	for from, site := range w.sites {
		for to, other := range w.sites {
			done, err := runAt(t.Context(), site, "ip", "route", "get", other.Address)
			succeeds(t, err)
			if routed := done.Code == 0; routed != (from == to) {
				t.Fatalf("the route from %s to %s: %s%s", from, to, done.Stdout, done.Stderr)
			}
		}
	}
	w.broker = newBroker(t, filepath.Join(w.dir, "kafka"))
	return w
}

func succeeds(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// patiently returns a context that ends a wait that hangs.
func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

func runAt(ctx context.Context, site *processes.Site, line ...string) (*processes.Outcome, error) {
	return processes.Run(ctx, site.Wrapper[0], slices.Concat(site.Wrapper[1:], line)...)
}

// centre is a cluster in its data centre. Its methods end the test if they fail.
type centre struct {
	*processes.Cluster
	t *testing.T
}

// start runs a cluster until the test ends. Each node has a replica of each partition.
func (w *world) start(t *testing.T, id string, nodes, partitions int, further ...string) *centre {
	dir := filepath.Join(w.dir, id)
	succeeds(t, os.Mkdir(dir, 0o755))
	c, err := processes.Start(patiently(t), processes.Options{
		Binaries: w.bin, Dir: dir, ClusterID: id, Site: w.sites[id], Nodes: nodes, Replicas: nodes,
		Namespace: namespace, Partitions: partitions, Further: further,
	})
	succeeds(t, err)
	t.Cleanup(func() {
		c.Kill()
		succeeds(t, c.Alarms())
	})
	for _, name := range further {
		_, err := c.CreateNamespace(patiently(t), name,
			"--partitions", fmt.Sprint(partitions), "--replicas", fmt.Sprint(nodes))
		succeeds(t, err)
	}
	return &centre{Cluster: c, t: t}
}

func (c *centre) nodes() string { return strings.Join(c.GRPCAddrs(), ",") }

func (c *centre) operator() *Operator { return &Operator{Binary: c.CDC, Nodes: c.GRPCAddrs()} }

// awaitFeed waits until a changefeed of the cluster exists and is as wanted.
func (c *centre) awaitFeed(id string, wanted func(*Feed) bool) {
	c.t.Helper()
	succeeds(c.t, wait.Until(patiently(c.t), processes.Sparingly(func(ctx context.Context) error {
		feed, err := c.operator().Query(ctx, id)
		if err == nil && !wanted(&feed) {
			err = fmt.Errorf("%s is %s, with the trouble %+v", id, feed.State, feed.Trouble)
		}
		return err
	})))
}

func (c *centre) client(namespace string) *redis.Client {
	client := patientClient(c.Nodes[0], namespace)
	c.t.Cleanup(func() { client.Close() })
	return client
}

// syncer starts a zankv-cdc sync. With a nil site it runs where it reaches all clusters.
func (c *centre) syncer(name string, site *processes.Site, args ...string) *processes.Process {
	p := processes.New(name, filepath.Join(c.Dir, name+".log"), c.CDC, append([]string{"sync"}, args...)...)
	if site != nil {
		p.Wrapper = site.Wrapper
	}
	succeeds(c.t, p.Start())
	c.t.Cleanup(func() {
		p.Kill()
		if c.t.Failed() {
			c.t.Log(p.LogTail())
		}
		succeeds(c.t, p.Alarm())
	})
	return p
}

// produce starts a syncer from the cluster into a topic, in the cluster's data centre. It returns
// when the topic exists, because a consumer doesn't wait long for that.
func (c *centre) produce(uri string, flags ...string) *processes.Process {
	name := c.ClusterID + "-into-" + filepath.Base(uri)
	p := c.syncer(name, c.Site, append(flags, "--source", c.nodes(), "--target", uri)...)
	succeeds(c.t, p.AwaitOutput(patiently(c.t), "syncer started"))
	return p
}

// consume starts a syncer from a topic into the cluster, in the cluster's data centre.
func (c *centre) consume(uri string, flags ...string) *processes.Process {
	name := c.ClusterID + "-from-" + filepath.Base(uri)
	return c.syncer(name, c.Site, append(flags, "--source", uri, "--target", c.nodes())...)
}

// send starts a direct syncer.
func (c *centre) send(to *centre, flags ...string) *processes.Process {
	name := c.ClusterID + "-to-" + to.ClusterID
	return c.syncer(name, nil, append(flags, "--source", c.nodes(), "--target", to.nodes())...)
}

func (c *centre) pair(other *centre, namespace string) (*Pair, Shared) {
	s := Shared{Name: namespace, Partitions: [2]int{c.Partitions, other.Partitions}}
	return &Pair{Clusters: [2]*processes.Cluster{c.Cluster, other.Cluster}, Shared: []Shared{s}}, s
}

// reaches returns when the targets have all changes that the cluster has now.
func (c *centre) reaches(namespace string, targets ...*centre) {
	c.t.Helper()
	for _, target := range targets {
		p, s := c.pair(target, namespace)
		_, err := p.AwaitCarried(c.t.Context(), s, 0)
		succeeds(c.t, err)
	}
}

// equals waits until all replicas of both clusters have the same checksums, and returns the content
// that clients read in both.
func (c *centre) equals(namespace string, other *centre) map[string]Entry {
	c.t.Helper()
	p, s := c.pair(other, namespace)
	_, unequal := p.AwaitEqual(c.t.Context(), s)
	content, err := p.SameContent(c.t.Context(), namespace)
	succeeds(c.t, unequal, err)
	return content
}

// chunks returns the number of chunks of full syncs that each node has taken since its start.
func (c *centre) chunks() []int {
	c.t.Helper()
	all := make([]int, len(c.Nodes))
	for i, n := range c.Nodes {
		metrics, err := processes.Get(patiently(c.t), n.HTTP(), "/metrics")
		succeeds(c.t, err)
		_, rest, _ := strings.Cut(string(metrics), "\n"+`zankv_replay_ranges_total{of="state"}`)
		_, err = fmt.Sscan(rest, &all[i])
		succeeds(c.t, err)
	}
	return all
}

// syncsFully reports whether the cluster takes a part of a full sync while do runs. A full sync
// would repair what the stream has lost, so tests of the stream have to rule it out.
func (c *centre) syncsFully(do func()) bool {
	c.t.Helper()
	before := c.chunks()
	var pids []int
	for _, n := range c.Nodes {
		pids = append(pids, n.PID())
	}
	do()
	for i, after := range c.chunks() {
		if c.Nodes[i].PID() != pids[i] {
			before[i] = 0
		}
		if after > before[i] {
			return true
		}
	}
	return false
}

// load is clients that write to a cluster and count.
type load struct {
	*Tallies
	source    *centre
	namespace string
}

func (c *centre) newLoad(namespace string) *load {
	w := NewWorkload(testkit.Seed(c.t), 0, boundTo(c.Cluster, namespace))
	w.Pause = clientPause(c.t)
	return &load{Tallies: NewTallies(w, 2), source: c, namespace: namespace}
}

// during lets the clients write while do runs.
func (l *load) during(do func()) {
	running, stop := context.WithCancel(l.source.t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() { l.Run(running) })
	do()
}

// writes returns when some more commands were answered. The clients stay at full speed for a while,
// so that a fault meets changes on their way.
func (l *load) writes() {
	l.source.t.Helper()
	succeeds(l.source.t, l.Progress(patiently(l.source.t), 100))
}

// isExactIn checks that the targets equal the source, and have each acknowledged write once.
func (l *load) isExactIn(targets ...*centre) {
	l.source.t.Helper()
	for _, target := range targets {
		l.source.reaches(l.namespace, target)
		succeeds(l.source.t, l.Check(l.source.equals(l.namespace, target)))
	}
}
