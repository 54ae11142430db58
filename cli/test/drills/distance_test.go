package drills

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// On the virtual clock only distance and timers take time, so the time of a diff counts its round trips.
func TestDistantDiff(t *testing.T) {
	const keys, roundTrips = 1500, 40
	for _, partitions := range []int{1, 40} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			play(t, 1, setup{delay: farAway, partitions: [2]int{partitions, partitions}}, func(d *drill) {
				d.divergeLists(keys)
				for _, flags := range []string{"", " --since last-switch --plan plan.txt"} {
					for _, c := range d.clusters() {
						d.remove("plan.txt")
						line := "zankv-repair diff --a " + d.primary.GRPC + " --b " + d.standby.GRPC + flags
						began := time.Now()
						out := d.finish(d.spawnOn(c.Host.Neighbour().Dial, &screen{}, line), 1).String()
						if got := int(time.Since(began) / (2 * farAway)); got > roundTrips {
							d.Errorf("%s beside %s: got %d round trips, want at most %d", line, c, got, roundTrips)
						}
						for _, part := range []string{"  diverged\n", " at dc-a/", " at dc-b/"} {
							if got := strings.Count(out, part); got != keys {
								d.Errorf("%s: got %q %d times, want %d", line, part, got, keys)
							}
						}
					}
				}
			})
		})
	}
}

// Each partition has a watermark of its own. A diff must learn the highest at once, and not one with each repetition.
func TestHighestWatermarkIsNamed(t *testing.T) {
	play(t, 1, setup{delay: farAway, partitions: [2]int{40, 40}}, func(d *drill) {
		d.divergeLists(200)
		peer := client.Dial([]string{d.primary.GRPC})
		defer peer.Close()
		side := sure(contents.Open(d.ctx, peer, "default"))(d)
		var keys [][]byte
		for i := range 200 {
			keys = append(keys, fmt.Append(nil, "cart:", i))
		}
		for name, call := range map[string]func(contents.Scope) error{
			"digests": func(of contents.Scope) error { _, _, err := side.Digests(d.ctx, of, 1, 1); return err },
			"states":  func(of contents.Scope) error { _, err := side.States(d.ctx, of, keys, 0); return err },
		} {
			for range 10 {
				if passed, ok := errors.AsType[*contents.WatermarkError](call(contents.Scope{})); !ok {
					d.Fatalf("%s: no partition has a watermark", name)
				} else if err := call(contents.Scope{Watermark: passed.Own}); err != nil {
					d.Fatalf("%s after %d: %v", name, passed.Own, err)
				}
			}
		}
	})
}

// A round trip for each key would make thousands.
func TestDistantRepair(t *testing.T) {
	const keys, roundTrips = 1500, 60
	for _, partitions := range []int{1, 40} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			play(t, 1, setup{delay: farAway, partitions: [2]int{partitions, partitions}}, func(d *drill) {
				d.divergeLists(keys)
				for i, c := range d.clusters() {
					line := fmt.Sprintf("zankv-repair conflicts apply --no-confirm --nodes %s --other %s %s",
						d.primary.GRPC,
						d.standby.GRPC, []string{"--table cart --prefer there", "--all --prefer here"}[i])
					began := time.Now()
					d.finish(d.spawnOn(c.Host.Neighbour().Dial, &screen{}, line))
					got := int(time.Since(began) / (2 * farAway))
					if got > roundTrips {
						d.Errorf("%s beside %s: got %d round trips, want at most %d", line, c, got, roundTrips)
					}
				}
				d.run("zankv-repair diff --a " + d.primary.GRPC + " --b " + d.standby.GRPC)
			})
		})
	}
}

// The elements of a hash that is written all the time are compared twice.
func TestDistantDiffOfBusyHashes(t *testing.T) {
	const hashes, longest = 60, 10 * time.Second
	play(t, 1, setup{delay: farAway}, func(d *drill) {
		d.do("set first 1")
		d.catchUp()
		began := time.Now()
		// From the primary's site, a read of the standby travels with the writes, and may find the hashes equal.
		diff := d.spawnOn(d.standby.Host.Neighbour().Dial, d.story.of("ada"), d.command("diff"))
		for round := 0; diff.running(); round++ {
			sure(d.primary.clients[0].Pipelined(d.ctx, func(p redis.Pipeliner) error {
				for i := range hashes {
					p.HSet(d.ctx, fmt.Sprint("busy:", i), "round", round)
				}
				return nil
			}))(d)
			pass(20 * time.Millisecond)
		}
		if got := strings.Count(d.finish(diff, 5).String(), "written all the time"); got != hashes {
			d.Errorf("got %d busy keys, want %d", got, hashes)
		}
		if took := time.Since(began); took > longest {
			d.Errorf("got %v, want at most %v", took, longest)
		}
	})
}

// divergeLists pushes to the same lists before and after a switch without links, and then links the clusters.
func (d *drill) divergeLists(n int) {
	push := func() {
		sure(d.primary.clients[0].Pipelined(d.ctx, func(p redis.Pipeliner) error {
			for i := range n {
				p.RPush(d.ctx, fmt.Sprint([]string{"cart:", "a-[*]\\:", "\xef\xff:"}[i%3], i), d.primary.ID)
			}
			return nil
		}))(d)
	}
	d.link(d.standby)
	d.catchUp()
	d.unlinkAll()
	push()
	d.run("zankv-repair close --nodes " + d.primary.GRPC)
	d.primary, d.standby = d.standby, d.primary
	d.run("curl -X POST http://" + d.primary.HTTP + "/synceronly?enable=false")
	pass(time.Second)
	push()
	d.linkAll()
	d.catchUp()
	pass(15 * time.Second) // the checkpoints of idle streams advance
}
