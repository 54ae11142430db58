package app

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/local"
)

func startLocal(t *testing.T, nodes int) *local.Cluster {
	c := startWith(t, nodes, 1)
	// The driver answers from its last survey, and its first one may precede the elections.
	testkit.Await(t, "the driver to know the leaders", func() error {
		_, stdout, stderr := run(t, "placedriver ctl health --driver "+c.DriverAddress())
		if !strings.Contains(stdout, "2 of 2 partitions healthy") {
			return errors.New(stdout + stderr)
		}
		return nil
	})
	return c
}

// startLocalWithout starts a cluster without a placement driver.
func startLocalWithout(t *testing.T, nodes int) *local.Cluster { return startWith(t, nodes, 0) }

func startWith(t *testing.T, nodes, driverPort int) *local.Cluster {
	t.Helper()
	c, err := local.Start(t.Context(), local.Options{
		ClusterID: "test", DataDir: t.TempDir(), Nodes: nodes, Partitions: 2, Replicas: min(nodes, 3), FreePorts: true, DriverPort: driverPort, NamespacePort: 1,
		Logger: slog.New(slog.DiscardHandler), BlockCacheBytes: 8 << 20, MemtableTotalBytes: 16 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// run runs a command line and returns its exit code, standard output and standard error.
func run(t *testing.T, line string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = program.Run(t.Context(), New(nil, &out, &errs), strings.Fields(line))
	return code, out.String(), errs.String()
}

func TestDrainSaysWhyItIsBlocked(t *testing.T) {
	c := startLocal(t, 3)
	at, node := " --driver "+c.DriverAddress(), ""
	testkit.Await(t, "the nodes", func() error {
		_, stdout, stderr := run(t, "placedriver ctl node list"+at)
		if lines := strings.Split(stdout, "\n"); strings.Count(stdout, " ok\n") == 3 {
			node = strings.Fields(lines[1])[0]
			return nil
		}
		return errors.New(stdout + stderr)
	})
	line := "placedriver ctl node remove " + node + at
	want := ": node " + node + " is being drained: there is no other node\n"
	ctx, interrupt := context.WithTimeout(t.Context(), testkit.Patience)
	defer interrupt()
	said := &interrupter{at: want, interrupt: interrupt}
	program.Run(ctx, New(nil, io.Discard, said), strings.Fields(line+" --wait"))
	if !strings.HasPrefix(said.text, "blocked: default-") || !strings.Contains(said.text, want) {
		t.Errorf("with --wait it says %q", said.text)
	}
	if code, _, stderr := run(t, line); code != 0 || !strings.Contains(stderr, want) {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

// interrupter ends a command when it has written a text.
type interrupter struct {
	text, at  string
	interrupt func()
}

func (w *interrupter) Write(b []byte) (int, error) {
	if w.text += string(b); strings.Contains(w.text, w.at) {
		w.interrupt()
	}
	return len(b), nil
}

// TestCtl runs every command on a real cluster, and compares what it prints.
func TestCtl(t *testing.T) {
	c := startLocal(t, 3)
	t.Setenv("ZANKV_DRIVERS", "127.0.0.1:1,"+c.DriverAddress())
	for _, step := range []struct {
		line   string
		code   int
		prints string // a regular expression for standard output, or for standard error if code isn't 0
	}{
		{"namespace create orders --partitions 3 --replicas 1 --partition-hash murmur3 --conflict-policy element --tags x --wait", 6, `too few nodes`},
		{"namespace create orders --partitions 3 --replicas 1 --wait", 0, `^namespace orders: created: 3 partitions × 1 replica\n$`},
		{"namespace create orders --partitions 3 --replicas 1", 6, `exists already`},
		{"namespace set orders --conflict-policy element --forward false --password p", 0, `^namespace orders: changed\n$`},
		{"namespace set orders", 2, `at least one setting`},
		{"namespace set nope --replicas 2", 4, `not found`},
		{"namespace set orders --tombstone-ttl 2h --optimizedfsync true", 0, `^namespace orders: changed\n$`},
		{"namespace set orders --tombstone-ttl 1", 2, `for 1 s: want 60 to`},
		{"namespace delete orders", 2, `can't ask for confirmation without a terminal`},
		{"namespace delete orders --yes order", 2, `got the name "order", want orders: nothing was done`},
		{"namespace delete orders --yes orders --grace 721h", 2, `want 0 to 720h`},
		{"namespace undelete orders", 6, `isn't deleted`},
		{"namespace delete orders --yes orders", 0, `^namespace orders: deleted; its data is kept until 20.*Z; until then placedriver ctl namespace undelete --driver \S+ restores it\n$`},
		{"namespace list", 0, `(?m)^orders +3 +1 .* deleted, data kept for `},
		{"namespace create orders", 6, `--grace 0`},
		{"namespace undelete orders --wait", 0, `^namespace orders: restored\n$`},
		{"namespace delete orders --yes orders --grace 0 --wait", 0, `^namespace orders: deleted, and its data is gone\n$`},
		{"namespace undelete orders", 4, `not found`},
		{"namespace create orders --partitions 3 --replicas 1 --wait", 0, `^namespace orders: created: 3 partitions × 1 replica\n$`},
		{"namespace list", 0, `(?m)^NAMESPACE +PARTITIONS +REPLICAS +SIZE +WELL +STATE\ndefault +2 +3 .* 2 +ok\norders +3 +1 .* 3 +ok$`},
		// The nodes warn if this machine's disk is nearly full.
		{"health", 0, `^3 of 3 data nodes live, 5 of 5 partitions healthy\n((.* are free on the disk .*\n    → .*\n)+warning: disk-low \(\d\)\n)?$`},
		{"node list", 0, `(?m)^ *NODE +ADDRESS +DC +REPLICAS +LEADERS +FREE +DISK +STATE\n( *\d+ +127.0.0.1:\d+ .* ok\n){3}$`},
		{"partition list", 0, `(?m)^default-0 +\d+ +\d+, \d+, \d+ .* ok$`},
		{"partition list --namespace orders", 0, `^PARTITION +LEADER +REPLICAS +SIZE +STATE\norders-0 +\d+ +\d+ +.* ok\norders-1 .*\norders-2 .*\n$`},
		{"steps list", 0, `^PARTITION +STEP +REASON +NOW +LEFT +TIME\n$`},
		{"steps list --json", 0, `^\[\]\n$`},
		{"steps cancel default-0", 4, `no step runs`},
		{"balance on --window 22,5", 0, `^balancing is on, in the hours 22,5\n$`},
		{"balance off", 0, `^balancing is off, in the hours 22,5\n$`},
		{"upgrade begin", 0, `upgrade mode is on`},
		{"balance status", 0, `^balancing is off, in the hours 22,5; upgrade mode is on; the cluster has 3 nodes when it is complete\n$`},
		{"health", 1, `^$`},
		{"upgrade done", 0, `upgrade mode is off`},
		{"node stable 2", 0, `expected number of nodes is 2`},
		{"node stable 9", 2, `want 1 to`},
		{"node safe-to-stop 7", 4, `no data node 7`},
		{"node safe-to-stop 7 --driver 127.0.0.1:1", 5, `no placement driver answers`},
		{"node remove 7", 4, `no data node 7`},
		{"node replace 7", 2, `by`},
		{"partition rebuild orders --node 7", 2, `NAMESPACE-NUMBER`},
		{"partition recover default-0", 6, `leads default-0: there is nothing to recover`},
		{"partition recover default-7 --yes default-7", 4, `no partition default-7`},
		{"node list extra", 2, `got 1 arguments, want 0`},
		{"node list --driver 127.0.0.1", 2, `HOST:PORT`},
		{"node list --driver 127.0.0.1:1", 5, `no placement driver answers`},
	} {
		code, stdout, stderr := run(t, "placedriver ctl "+step.line)
		text := stdout
		if step.code != 0 {
			text = stderr
		}
		if code != step.code || !regexp.MustCompile(step.prints).MatchString(text) {
			t.Errorf("%s: exit %d, want %d, with %s\n%s%s", step.line, code, step.code, step.prints, stdout, stderr)
		}
	}
	_, stdout, _ := run(t, "placedriver ctl health --json")
	var h struct {
		Partitions []struct {
			Partition string
			Replicas  []struct{ State string }
		}
	}
	if err := json.Unmarshal([]byte(stdout), &h); err != nil || len(h.Partitions) != 5 || h.Partitions[0].Partition != "default-0" || len(h.Partitions[0].Replicas) != 3 {
		t.Errorf("%v: %s", err, stdout)
	}
	checkSafeToStop(t)
}

// checkSafeToStop asks about a node with the only replica of a partition of orders, and again when that
// namespace is gone.
func checkSafeToStop(t *testing.T) {
	t.Helper()
	_, stdout, _ := run(t, "placedriver ctl partition list --namespace orders")
	node := regexp.MustCompile(`orders-0 +\S+ +(\d+)`).FindStringSubmatch(stdout)[1]
	code, stdout, stderr := run(t, "placedriver ctl node safe-to-stop --wait "+node)
	if code != 1 || !strings.Contains(stdout, "\norders-0: its quorum is 1 of 1 replicas") {
		t.Errorf("with one replica: exit %d\n%s%s", code, stdout, stderr)
	}
	run(t, "placedriver ctl namespace delete orders --yes orders --grace 0 --wait")
	code, stdout, stderr = run(t, "placedriver ctl node safe-to-stop --wait --json "+node)
	if code != 0 || !strings.Contains(stdout, `"safe": true`) || !strings.Contains(stdout, `"checked": 2`) {
		t.Errorf("with three replicas: exit %d\n%s%s", code, stdout, stderr)
	}
}

// TestServer checks the command line of the server.
func TestServer(t *testing.T) {
	for line, want := range map[string]string{
		"placedriver --cluster-id a --http-address 127.0.0.1:18001": "cluster_leadership_addresses is missing",
		"placedriver --config /nowhere/pd.json":                     "no such file",
		"placedriver --log-level loud":                              `--log-level: got "loud"`,
		"placedriver nonsense":                                      `no command "nonsense"`,
	} {
		if code, _, stderr := run(t, line); code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %s, want %s", line, code, stderr, want)
		}
	}
}
