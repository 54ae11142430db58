package drills

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// drill is two clusters, their application and their operator.
type drill struct {
	*testing.T
	model
	ctx   context.Context
	rng   *rand.Rand
	host  *memnet.Host
	story screen

	primary, standby *cluster
	databases        int
	syncers          map[string][]*process // by their source
	kafka            *bridge               // nil for direct links
	hasBackup        bool

	sentinel bool // the clusters are each other's Sentinel peers
	users    map[string]bool
	script   string // the last one's name
	topic    string // of the changefeed; "" if there is none

	manual, report *runbook
	manualOnly     bool // the operator takes no command from a report, and changes none
}

// brokerEnv is set in the process of a drill. It has the broker's address, if the links go through Kafka.
const brokerEnv = "ZANKV_DRILL_BROKER"

// setup has what a drill adds to two clusters with direct links.
type setup struct {
	broker   func() string // the links go through it
	sentinel bool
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
	signal.Ignore(syscall.SIGHUP) // otherwise switchover waits for it, which a bubble can't do
	t.Chdir(t.TempDir())
	testkit.Bubble(t, func(t *testing.T) {
		d := &drill{T: t, rng: rand.New(rand.NewPCG(seed, 0)), host: memnet.New().Host()}
		t.Cleanup(func() { pass(10 * time.Minute) }) // idle connections of the tools end
		defer func() {
			if t.Failed() {
				<-d.spawn("zankv-cdc doctor --nodes 127.0.0.1:12382").done
				<-d.spawn("zankv-cdc doctor --nodes 127.0.0.1:12482").done
				t.Log("\n", d.story.String())
			}
		}()
		d.ctx, d.keys, d.syncers = direct.WithNetwork(t.Context(), d.host.Dial), map[name]state{}, map[string][]*process{}
		d.manual = d.readRunbook(filepath.Join(sure(root, err)(d), "deployments/manual/recovery.md"))
		if address != "" {
			d.kafka = d.bridgeTo(address)
		}
		d.databases = pick(d, 1, 1, 2)
		d.sentinel, d.users = with.sentinel, map[string]bool{}
		d.primary = d.build("dc-a", pick(d, 1, 1, 2))
		if d.kafka != nil && d.oneIn(2) {
			d.publish()
		}
		d.standby = d.build("dc-b", pick(d, 1, 1, 2))
		d.run(d.command("close"))
		d.reconnect(d.standby)
		d.link(d.primary)
		script(d)
	})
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
