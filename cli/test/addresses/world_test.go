package addresses

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	backup "github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/program"
	placedriver "github.com/zankv/zankv/cli/placedriver/app"
	restore "github.com/zankv/zankv/cli/restore/app"
	"github.com/zankv/zankv/cli/test/faults"
	cdc "github.com/zankv/zankv/cli/zankv-cdc/app"
	repair "github.com/zankv/zankv/cli/zankv-repair/app"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/replay/syncer"
)

var programs = map[string]func(stdin io.Reader, stdout, stderr io.Writer) *cli.App{
	"backup": backup.New, "restore": restore.New, "zankv-cdc": cdc.New, "zankv-repair": repair.New,
	"placedriver": placedriver.New,
}

// site is a cluster with a driver on each node's machine.
type site struct {
	*faults.Cluster
	drivers []*faults.Driver
}

func options(id string, nodes int) faults.Options {
	return faults.Options{ID: id, Nodes: nodes, Partitions: 2, NoDriver: true,
		Node: func(n *faults.Node, o *datanode.Options) {
			dial := o.Dial
			all := sink.All(registry.Options{
				Cluster: id, Nodes: []string{n.GRPCAddress()}, TLS: func(direct.Dial) direct.Dial { return dial },
			})
			c := &o.Changefeeds
			c.Sinks, c.Checks, c.OpenArchive, c.CloseSinks = all.Open, all.Check, all.OpenArchive, all.Close
			o.Etcd = []string{"etcd." + id + ":2379"}
		}}
}

// newSite starts the drivers. The first is elected.
func newSite(c *faults.Cluster) (s site) {
	s.Cluster = c
	for _, n := range c.Nodes {
		s.drivers = append(s.drivers, c.AddDriver(n))
	}
	return s
}

func list[T any](all []T, address func(T) string) string {
	var addresses []string
	for _, one := range all {
		addresses = append(addresses, address(one))
	}
	return strings.Join(addresses, ",")
}

// world has the clusters a and b, and the stranger x.
type world struct {
	*testing.T
	ctx     context.Context
	a, b, x site
	words   map[string]string
	running []func() // each ends a command in the background
}

func newWorld(a *faults.Cluster) *world {
	w := &world{T: a.T, ctx: direct.WithNetwork(a.T.Context(), a.Host.Dial), a: newSite(a)}
	w.b, w.x = newSite(a.Beside(options("b", 3))), newSite(a.Beside(options("x", 1)))
	w.words = map[string]string{
		"A": list(w.a.Nodes, (*faults.Node).GRPCAddress), "B": list(w.b.Nodes, (*faults.Node).GRPCAddress),
		"DRIVERS": list(w.a.drivers, (*faults.Driver).HTTPAddress), "DIR": w.TempDir(),
		"SICK": fmt.Sprint(a.Nodes[0].ID()), "WELL": fmt.Sprint(a.Nodes[2].ID()),
		"REDIS": w.b.Nodes[2].RedisAddress(), "CONSOLE": w.a.drivers[2].HTTPAddress(),
	}
	w.Cleanup(w.stopAll)
	return w
}

func (w *world) stopAll() {
	for _, stop := range w.running {
		stop()
	}
	w.running = nil
}

// state describes all that a command could change in a cluster.
func (s site) state() string {
	store := s.Etcd.Store()
	text := fmt.Sprint(store.View().Revision, store.Changefeeds().View().Revision, store.Drivers().View().Revision)
	for _, g := range s.Groups() {
		text += fmt.Sprint(" ", g.Leader.Stat.Commit)
	}
	return text
}

type screen struct {
	sync.Mutex
	text strings.Builder
}

func (s *screen) Write(p []byte) (int, error) {
	s.Lock()
	defer s.Unlock()
	return s.text.Write(p)
}

// run runs a line of the script, and returns its exit code and its output.
func (w *world) run(ctx context.Context, line string) (code int, output string) {
	args := strings.Fields(os.Expand(line, func(name string) string { return w.words[name] }))
	var err error
	switch args[0] {
	case "a>", "b>":
		output, err = map[string]site{"a>": w.a, "b>": w.b}[args[0]].Nodes[2].Do(args[1:]...)
	case "sleep":
		d, _ := time.ParseDuration(args[1])
		w.a.Sleep(d)
	case "stop":
		w.stopAll()
	case "browse":
		var page *nodeapi.Answer
		page, err = nodeapi.Client{HTTP: w.a.Web}.Do(ctx, nodeapi.Request{Address: args[1], Target: args[2]})
		if err == nil {
			output = string(page.Body)
		}
	case "locate": // as a syncer node does with its remote_sync_cluster
		var nodes []string
		nodes, err = syncer.Locate(ctx, strings.Split(args[1], ","), nil)
		output = fmt.Sprint(slices.Contains(nodes, w.a.Nodes[2].GRPCAddress()))
	case "zankv": // it takes only this from the nodes, and then needs a real etcd: see etcdmeta's TestMemberLosesItsPeers
		var endpoints []string
		_, endpoints, err = client.Etcd(ctx, args[len(args)-1])
		output = fmt.Sprint(endpoints)
	default:
		var out screen
		code = program.Run(ctx, programs[args[0]](strings.NewReader(""), &out, &out), args)
		return code, out.text.String()
	}
	if err != nil {
		return 1, err.Error()
	}
	return 0, output
}

// spawn runs a line until the script says stop.
func (w *world) spawn(line string) {
	ctx, cancel := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if code, output := w.run(ctx, line); code != 0 || ctx.Err() == nil {
			w.Errorf("%s: exit code %d\n%s", line, code, output)
		}
	})
	w.running = append(w.running, func() { cancel(); running.Wait() })
}
