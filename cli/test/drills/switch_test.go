package drills

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/replay/syncer"
)

// The drills of this file bring each ingredient into every run, whatever the seeds draw.

const farAway = 50 * time.Millisecond

// Each POST request of a switchover is its last one once, before and after it is sent.
func TestKilledAtEachRequest(t *testing.T) {
	play(t, 1, setup{delay: farAway}, func(d *drill) {
		d.work(40)
		for i, killed := 0, true; killed; i++ {
			d.switchWith(func(h *handover) {
				killed = h.interrupt(d.ada, h.forward, &trap{mishap: pick(d, kill, crash), posts: 1 + i/2, sent: i%2 == 1})
				if i == 0 && !killed {
					d.Fatal("the trap doesn't spring")
				}
				[]func(*operator){h.abort, h.repeat, h.askStatus}[i%3](d.bob)
				h.repeat(d.ada)
			})
			d.verify()
		}
	})
}

// A colleague finishes a killed switch, and switches back. The file of the killed run mustn't decide anything.
func TestOldStateFile(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.work(40)
		for posts, killed := 1, true; killed; posts++ {
			d.switchWith(func(h *handover) {
				killed = h.interrupt(d.ada, h.forward, &trap{mishap: kill, posts: posts})
				h.repeat(d.bob)
			})
			d.switchWith(func(h *handover) { h.repeat(d.bob) })
			d.switchWith((*handover).undisturbed)
		}
	})
}

func TestTwoOperators(t *testing.T) {
	play(t, 1, setup{delay: farAway}, func(d *drill) {
		d.work(40)
		for range 3 {
			d.switchWith((*handover).raced)
			d.switchWith((*handover).overtaken)
			d.verify()
		}
	})
}

func TestAbortAfterFailover(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.work(40)
		d.dieInSwitch(&trap{mishap: crash, posts: 1, sent: true})
	})
}

// The clusters' contents look equal while the link lags, because no key lives long.
func TestLocksOverASlowLink(t *testing.T) {
	play(t, 1, setup{delay: 300 * time.Millisecond}, func(d *drill) {
		d.work(40)
		for range 3 {
			d.switchWith(func(h *handover) {
				h.onlyLocks = true
				h.undisturbed()
			})
		}
	})
}

func TestThirdCluster(t *testing.T) {
	play(t, 1, setup{sentinel: true, mesh: true, delay: farAway}, func(d *drill) {
		d.work(40)
		d.switchWith((*handover).fromStandby)
		d.verify()
		d.standby, d.third = d.third, d.standby
		d.outlast(d.cutOff)
	})
}

func TestFrozenPrimary(t *testing.T) {
	play(t, 1, setup{sentinel: true, delay: farAway}, func(d *drill) {
		d.work(40)
		d.outlast(d.freeze)
	})
}

func TestThreeNodes(t *testing.T) {
	play(t, 1, setup{sentinel: true, large: []string{"dc-a"}, delay: farAway}, func(d *drill) {
		d.work(40)
		d.outlast(d.loseQuorum)
		d.switchWith((*handover).killed)
		d.verify()
	})
}

// The operations guide stops the link, and starts one in the other direction with syncer_normal_init.
func TestSwitchByTheGuide(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 2}}, func(d *drill) {
		d.databases = 1
		stop := d.unlinkAll
		for range 2 {
			d.work(40)
			d.run("curl -X POST http://" + d.primary.HTTP + "/synceronly?enable=true")
			pass(5 * time.Second)
			stop()
			d.primary, d.standby = d.standby, d.primary
			stop = d.syncAfterNormalInit()
			d.run("curl -X POST http://" + d.primary.HTTP + "/synceronly?enable=false")
			d.work(40)
			pass(8 * time.Minute) // without a link back, keys stay for max_clock_offset
			d.verifyTidy()
			for _, c := range d.clusters() {
				d.run("zankv-cdc doctor --nodes " + c.GRPC)
			}
		}
		stop()
		d.link(d.primary)
		pass(10 * time.Second) // until this syncer has started, the standby knows the link as one without --settings
		d.switchWith((*handover).undisturbed)
		d.verify()
	})
}

// syncAfterNormalInit runs the syncer of a node with that key, from the primary to the standby.
func (d *drill) syncAfterNormalInit() (stop func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	s := sure(syncer.Open(ctx, syncer.Options{
		Source: []string{d.primary.GRPC}, Target: []string{d.standby.GRPC}, NormalInit: true,
		Dial:   []grpc.DialOption{direct.Dial(d.office.Dial).Option()},
		Logger: slog.New(slog.NewTextHandler(d.story.of("syncer"), nil)),
	}))(d)
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(s.Run(ctx), s.Close()) }()
	pass(10 * time.Second)
	return func() { cancel(); d.must(<-ended) }
}
