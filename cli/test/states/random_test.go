package states

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Each round has every disturbance once, in any order. One may begin before the topics have recovered from the last.
func TestTopicsEndEqualToTheStore(t *testing.T) {
	w := newWorld(t)
	for round := range testkit.Rounds(t, 1) {
		steps := []func(){w.flush, w.flush, w.redefine, w.redefine, w.changeOwners, w.loseTails, func() { w.move(round) }}
		for _, i := range w.rng.Perm(len(steps)) {
			w.write()
			if steps[i](); w.rng.IntN(2) == 0 {
				w.settle()
			}
		}
		w.settle()
	}
}

func (w *world) pick(all ...string) string { return all[w.rng.IntN(len(all))] }

func (w *world) write() {
	for range 100 {
		command := w.pick("set Ks V", "hset Kh fV V secret V", "rpush Kl V", "lpop Kl", "zadd Kz V m", "sadd Ke V",
			"xadd Kx * f V", "json.set Kj $ [V]", "setbit Kb V 1", "del Ks", "del Kh", "expire Kh 9000", "set Ks V px 1")
		key := w.pick("users:", "orders:", "carts:") + w.pick("1", "2", "3", "4")
		w.do(strings.NewReplacer("K", key, "V", fmt.Sprint(w.rng.IntN(1000))).Replace(command))
	}
}

func (w *world) flush() {
	command := w.pick("flushdb", "delprefix users:", "delprefix orders:1")
	w.Log(command)
	w.do(command + "; set users:last 1; set orders:last 1")
}

func (w *world) redefine() {
	tables := w.pick("users", "orders", "users,carts", "users,orders,carts")
	w.Log("the tables are", tables)
	for _, f := range feeds {
		w.changefeed("update --no-confirm -c " + f.id + " --table " + tables)
	}
}

func (w *world) changeOwners() {
	w.Log("new owners take over")
	for _, verb := range []string{"pause", "resume"} {
		for _, f := range feeds {
			w.changefeed(verb + " -c " + f.id)
		}
		w.write()
	}
}

// loseTails lets the broker come back without records that it has acknowledged. No write follows.
func (w *world) loseTails() {
	w.Log("the broker loses its last records")
	w.settle()
	sizes := map[string]int64{}
	segments, err := filepath.Glob(w.dir + "/data/*/[pso]*/*.log")
	w.must(err)
	for _, path := range segments {
		info, err := os.Stat(path)
		w.must(err)
		sizes[path] = info.Size()
	}
	w.write()
	w.settle()
	w.broker.Kill()
	for path, size := range sizes {
		w.must(os.Truncate(path, size))
	}
	if w.must(w.broker.Start(w.Context())); len(sizes) == 0 {
		w.Fatal("no segment was found")
	}
}

// move fails over to a new cluster, which lacks the last writes and takes the topics over.
func (w *world) move(round int) {
	w.Log("another cluster takes over")
	old, next := w.primary, pairtest.NewSide(w.T, fmt.Sprint("dc-", round), 2)
	next.SetClosed(w.T, true)
	stop := pairtest.Carry(w.T, old, next)
	pairtest.AllArrives(w.T, old, next)
	w.must((&profile.Carrier{From: old.Peer.Profile("default"), To: next.Peer.Profile("default")}).Round(w.Context()))
	stop()
	w.write()
	old.Stop()
	w.run(0, fmt.Sprintf("zankv-repair failover --changefeeds --to %s --from %s --from-nodes %s --state %s/state",
		next.GRPC, old.ID, old.GRPC, w.TempDir()))
	w.primary = next
}
