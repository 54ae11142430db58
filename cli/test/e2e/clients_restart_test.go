package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// restartKeys has two keys in each of three partitions.
var restartKeys = []string{"{b}1", "{b}2", "{c}1", "{c}2", "{a}1", "{a}2"}

// TestClusterClientsInRollingRestart stops and starts each node in turn, while cluster clients count. None gets an
// error, and no write is lost or repeated. With one partition, two nodes are listed as replicas.
func TestClusterClientsInRollingRestart(t *testing.T) { // not parallel, because it keeps the machine busy
	home := installedClients(t)
	for _, partitions := range []int{1, 3} {
		t.Run(fmt.Sprint("partitions=", partitions), func(t *testing.T) {
			c := ownCluster(t, processes.Options{
				Nodes: 3, Partitions: partitions, Replicas: 3,
				Configure: func(_ int, c *config.Config) { c.ElectionTick, c.LeaderReturnSeconds = 50, new(int64(1)) },
			})
			addr := c.Nodes[0].Cluster(c.Namespace)
			programs := []*countingProgram{ // Java comes first, because its start needs the cores
				startCounting(t, home, addr, "java/Restart.java", processes.JavaLine(home)...),
				startCounting(t, home, addr, "python/restart.py", "python3", "-B"),
				startCounting(t, home, addr, "node/restart.js", "node"),
			}
			goOn := func(when string) {
				for _, p := range programs {
					p.request()
				}
				for _, p := range programs {
					p.await(t, when)
				}
			}
			for _, n := range c.Nodes {
				must(t, "stop", n.Stop(bounded(t)))
				goOn("without " + n.Name)
				must(t, "start", n.Start())
				testkit.Await(t, n.Name+" is ready", func() error {
					return processes.GetJSON(t.Context(), n.HTTP(), "/node/allready", nil)
				})
				goOn("with " + n.Name)
			}
			for _, p := range programs {
				p.finish(t, c)
			}
		})
	}
}

// countingProgram is a running program of the section "Through a rolling restart" in testdata/clients/README.md.
type countingProgram struct {
	name     string
	cmd      *exec.Cmd
	requests io.WriteCloser
	replies  *bufio.Scanner
	errs     bytes.Buffer
}

// startCounting returns when the program counts.
func startCounting(t *testing.T, home, addr, program string, line ...string) *countingProgram {
	args := slices.Concat(line[1:], []string{filepath.Join("testdata", "clients", program), addr}, restartKeys)
	p := &countingProgram{name: program, cmd: exec.CommandContext(boundedForPrograms(t), line[0], args...)}
	p.cmd.Env = append(os.Environ(),
		"PYTHONPATH="+filepath.Join(home, "python"), "NODE_PATH="+filepath.Join(home, "node", "node_modules"))
	p.cmd.Stderr = &p.errs
	out, err := p.cmd.StdoutPipe()
	must(t, program, err)
	p.replies = bufio.NewScanner(out)
	p.requests, err = p.cmd.StdinPipe()
	must(t, program, err)
	must(t, program, p.cmd.Start())
	t.Cleanup(func() { _ = p.cmd.Wait() }) // the end of the test's context has killed it
	p.request()
	p.await(t, "at first")
	return p
}

// request asks the program to advance all its counters. If it has ended, await reports that.
func (p *countingProgram) request() { _, _ = fmt.Fprintln(p.requests) }

// await waits for the reply to a request.
func (p *countingProgram) await(t *testing.T, when string) {
	t.Helper()
	began := time.Now()
	if !p.replies.Scan() {
		t.Fatalf("%s, %s: %v\n%s", p.name, when, p.cmd.Wait(), &p.errs)
	}
	t.Logf("%s, %s: waited %v", p.name, when, time.Since(began).Round(time.Millisecond))
}

// finish ends the program, and compares its counts with the stored ones.
func (p *countingProgram) finish(t *testing.T, c *processes.Cluster) {
	t.Helper()
	must(t, p.name, p.requests.Close())
	client, counts := plain(t, c.Nodes[0].Bound(c.Namespace)), []string{}
	for p.replies.Scan() {
		key, want, _ := strings.Cut(p.replies.Text(), " ")
		if got, err := client.Get(bounded(t), key).Result(); got != want {
			t.Errorf("%s is %s, %v; want %s", key, got, err, want)
		}
		counts = append(counts, want)
	}
	if err := p.cmd.Wait(); err != nil || len(counts) != 2*len(restartKeys) {
		t.Errorf("%s ends with %d counters: %v\n%s", p.name, len(counts), err, &p.errs)
	}
	t.Logf("%s has counted to %v", p.name, counts)
}
