package drills

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// drill is two or three clusters, their application and their operators.
type drill struct {
	*testing.T
	model
	setup
	ctx     context.Context
	rng     *rand.Rand
	network *memnet.Network
	office  *memnet.Host            // of the broker and most tools; it is near all clusters
	sites   map[string]*memnet.Host // by cluster
	story   screen

	ada, bob         *operator
	primary, standby *cluster
	third            *cluster // another standby, or nil
	databases        int
	syncers          map[string][]*process // by their source
	kafka            *bridge               // nil for direct links
	growths          growths
	hasBackup        bool
	padded           bool // the old primary can truncate its log behind its unsent writes
	failbacks        int  // so far; each has its own directories

	users  map[string]bool
	script string // the last one's name
	topic  string // of the changefeed; "" if there is none
	// gaps has a topic for each time that the operator has accepted its gaps.
	gaps []topic
	// sales counts the orders that follow the tutorial.
	sales int

	manual, report *runbook
	manualOnly     bool // the operator takes no command from a report, and changes none
}

// brokerEnv is set in the process of a drill. It has the broker's address, if the links go through Kafka.
const brokerEnv = "ZANKV_DRILL_BROKER"

// setup has what a drill adds to two clusters of one node with direct links.
type setup struct {
	broker   func() string // the links go through it
	sentinel bool          // the clusters are each other's Sentinel peers
	large    []string      // the clusters with three nodes
	mesh     bool          // there is a third cluster, with direct links from and to both others
	delay    time.Duration // between two clusters, one way
	failback bool          // the way back from a failover is that command, not the single steps
	// partitions are those of dc-a and dc-b. The seed draws them if they are 0.
	partitions [2]int
}

// play runs a drill in a process of its own, because the tools write into the working directory, and two
// bubbles can't share their compressor.
func play(t *testing.T, seed uint64, with setup, script func(*drill)) {
	address, inside := os.LookupEnv(brokerEnv)
	if !inside {
		if t.Parallel(); with.broker != nil {
			address = with.broker()
		}
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=10m",
			"-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
		child.Env = append(os.Environ(), brokerEnv+"="+address, fmt.Sprint("ZANKV_SEED=", seed),
			"GOMAXPROCS=1", "GOGC=400", "GOMEMLIMIT=2GiB")
		if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	root, err := testkit.Root()
	t.Chdir(t.TempDir())
	testkit.Bubble(t, func(t *testing.T) {
		d := &drill{T: t, setup: with, rng: rand.New(rand.NewPCG(seed, 0))}
		d.layCables()
		t.Cleanup(func() { pass(10 * time.Minute) }) // idle connections of the tools end
		defer func() {
			if t.Failed() {
				for _, c := range d.clusters() {
					<-d.spawn("zankv-cdc doctor --nodes " + c.GRPC).done
				}
				t.Log("\n", d.story.String())
			}
		}()
		d.ctx, d.keys, d.syncers = direct.WithNetwork(t.Context(), d.office.Dial), map[name]state{}, map[string][]*process{}
		d.cut()
		d.manual = d.readRunbook(filepath.Join(sure(root, err)(d), "deployments/manual/recovery.md"))
		if address != "" {
			d.kafka = d.bridgeTo(address)
		}
		d.begin()
		script(d)
	})
}

// begin builds the clusters, and links the primary to the others.
func (d *drill) begin() {
	d.databases, d.users = pick(d, 1, 1, 2), map[string]bool{}
	d.ada, d.bob = &operator{dir: "ada"}, &operator{dir: "bob"}
	d.primary = d.build("dc-a", cmp.Or(d.partitions[0], pick(d, 1, 1, 2)))
	if d.kafka != nil && d.oneIn(2) {
		d.publish()
		d.partitions[1] = d.primary.Partitions // so that the topics can move
	}
	d.standby = d.build("dc-b", cmp.Or(d.partitions[1], pick(d, 1, 1, 2)))
	d.run(d.command("close"))
	if d.mesh {
		d.third = d.build("dc-c", pick(d, 1, 1, 2))
		d.run("zankv-repair close --nodes " + d.third.GRPC)
		d.link(d.standby)
		d.link(d.third)
	}
	d.reconnect()
	d.link(d.primary)
}

// pass lets time pass on the virtual clock.
func pass(d time.Duration) { time.Sleep(d) }

func (d *drill) tell(format string, args ...any) {
	fmt.Fprintf(d.story.of("drill"), format+"\n", args...)
}

func (d *drill) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func sure[T any](v T, err error) func(*drill) T {
	return func(d *drill) T {
		d.Helper()
		d.must(err)
		return v
	}
}

func (d *drill) oneIn(n int) bool { return d.rng.IntN(n) == 0 }

func pick[T any](d *drill, choices ...T) T { return choices[d.rng.IntN(len(choices))] }
