package drills

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// fullSyncs counts those that the syncers have begun.
func (d *drill) fullSyncs() int {
	return strings.Count(d.story.String(), "replay: a full sync follows")
}

// settleLinks returns a function that fails if there was a full sync since.
func (d *drill) settleLinks() (noFullSync func()) {
	d.work(60)
	d.catchUp()
	before := d.fullSyncs()
	return func() {
		d.Helper()
		if n := d.fullSyncs() - before; n != 0 || before == 0 {
			d.Fatalf("%d full syncs after the first %d", n, before)
		}
	}
}

// awaitObstacle waits until the dry run of a growth names an obstacle.
func (d *drill) awaitObstacle(c *cluster, text string) {
	d.Helper()
	d.await(time.Minute, func() error {
		if all := c.Obstacles(d.T, 2*c.Partitions); !strings.Contains(all, text) {
			return fmt.Errorf("the obstacles lack %q: %s", text, all)
		}
		return nil
	})
}

// With 100 ms for a round trip, clients pause for less than two seconds, and the standby never shows half a
// transaction.
func TestLinksContinueAfterAGrowth(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 3}, delay: 50 * time.Millisecond, large: []string{"dc-a"}}, func(d *drill) {
		d.link(d.standby)
		noFullSync := d.settleLinks()
		ctx, stop := context.WithCancel(d.ctx)
		var longest time.Duration
		var transfers sync.WaitGroup
		defer transfers.Wait()
		defer stop()
		a, b := d.primary.Client(0), d.standby.Client(0)
		transfers.Go(func() {
			for ; ctx.Err() == nil && !d.Failed(); pass(20 * time.Millisecond) {
				began := time.Now()
				_, err := a.TxPipelined(d.ctx, func(p redis.Pipeliner) error {
					p.Incr(d.ctx, "a:{t}")
					return p.Incr(d.ctx, "z:{t}").Err()
				})
				longest = max(longest, time.Since(began))
				both, failed := b.MGet(d.ctx, "a:{t}", "z:{t}").Result()
				if err != nil || failed != nil || both[0] != both[1] {
					d.Errorf("%v, and the standby has %v, %v", err, both, failed)
				}
			}
		})
		for _, c := range []*cluster{d.primary, d.standby, d.primary} {
			c.Grow(d.T, 2*c.Partitions)
			d.work(40)
		}
		stop()
		transfers.Wait()
		d.catchUp()
		d.verify()
		if noFullSync(); longest >= 2*time.Second || a.Get(d.ctx, "a:{t}").Val() != b.Get(d.ctx, "a:{t}").Val() {
			d.Fatalf("the longest pause was %v, or transfers are missing", longest)
		}
		d.Log("the longest pause:", longest)
	})
}

func TestStoppedLinkIsAnObstacle(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 2}}, func(d *drill) {
		d.settleLinks()
		before := d.fullSyncs()
		d.unlink(d.primary)
		d.work(40)
		d.awaitObstacle(d.primary, "no syncer runs it")
		d.primary.AllowFullSync = true
		d.primary.Grow(d.T, 2)
		d.link(d.primary)
		if d.verify(); d.fullSyncs() == before {
			d.Fatal("the standby got the last changes without a full sync")
		}
	})
}

// growTwiceBeforeTheConsumer lets the source die with three generations of partitions in the topic.
func (d *drill) growTwiceBeforeTheConsumer() {
	noFullSync := d.settleLinks()
	syncers := d.syncers[d.primary.ID]
	syncers[1].end()
	for range 2 {
		d.work(40)
		d.primary.Grow(d.T, 2*d.primary.Partitions)
	}
	d.work(40)
	pass(20 * time.Second)
	d.stop(d.primary)
	syncers[0].end()
	failover := "zankv-repair failover --to " + d.standby.GRPC
	if p := d.run(failover+" --dry-run", 3); !strings.Contains(p.String(), "hasn't come as far as the source's growth") {
		d.Fatalf("failover doesn't name the backlog: %s", p)
	}
	d.spawn(syncers[1].line)
	d.await(time.Minute, func() error { return d.differences(d.standby) })
	noFullSync()
	pass(5 * time.Second)
	d.run(failover)
}

// growWithoutCreate has a producer that may not add partitions, and then one that may.
func (d *drill) growWithoutCreate() {
	noFullSync := d.settleLinks()
	producer := d.syncers[d.primary.ID][0]
	producer.end()
	limited := d.spawn(producer.line + "?create=false --redefine")
	for range 3 { // the first answers may be those of the former producer
		if d.primary.Obstacles(d.T, 2) == "[]" {
			d.Fatal("there is no obstacle")
		}
	}
	d.primary.AllowFullSync = true
	d.awaitObstacle(d.primary, "can't add partitions to topic")
	limited.end()
	d.spawn(producer.line + " --redefine")
	d.primary.AllowFullSync = false
	d.run("zankv-cdc changefeed create -c idle --records state --heartbeat 0 --nodes " + d.primary.GRPC +
		" --sink-uri " + d.kafka.uri(d.primary.ID) + "-idle")
	for range 2 { // in between, that changefeed gets nothing but its snapshots
		d.primary.Grow(d.T, 2*d.primary.Partitions)
	}
	d.work(40)
	d.verify()
	noFullSync()
}

// growWithoutLogTopics grows a source whose producer is stopped, and whose log topics are deleted. No record then
// shows that the state topics are from before a growth.
func (d *drill) growWithoutLogTopics() {
	d.work(40)
	d.settleLinks()
	d.unlink(d.primary)
	d.work(20)
	d.kafka.deleteLogs(d.primary.ID, d.databases, d.primary.Partitions)
	d.primary.AllowFullSync = true
	d.primary.Grow(d.T, 2*d.primary.Partitions)
	d.link(d.primary)
	d.catchUp()
	d.verify()
}

// growAfterRebuild grows a rebuilt cluster before its producer has written anything. Its second database is
// created only afterwards.
func (d *drill) growAfterRebuild() {
	d.databases = 2
	d.work(40)
	d.failOver()
	d.replace(d.standby.Partitions)
	d.standby.Grow(d.T, 2*d.standby.Partitions)
	d.failBack(answers{})
	d.work(20)
	d.verify()
}

// The syncer ends before it has saved a position in the new partitions.
func TestDrainedLinkHasLostNothing(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}, delay: 50 * time.Millisecond}, func(d *drill) {
		d.work(20)
		noFullSync := d.settleLinks()
		d.primary.Grow(d.T, 2)
		d.unlink(d.primary)
		d.work(20)
		pass(time.Minute)
		said := d.run("zankv-cdc doctor --nodes "+d.primary.GRPC, 1).String()
		if strings.Contains(said, "log-compacted") || strings.Contains(said, "place-at-risk") {
			d.Fatal("doctor expects a full sync")
		}
		d.link(d.primary)
		d.verify()
		noFullSync()
	})
}

// A distant tool has read the target's count before a growth, and reads its checkpoints after it.
func TestLagWhileTheTargetGrows(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{2, 1}}, func(d *drill) {
		d.work(20)
		d.catchUp()
		host := d.office.Neighbour()
		end := func(c *cluster) links.End {
			nodes := client.DialThrough(host.Dial, []string{c.GRPC})
			d.Cleanup(func() { nodes.Close() })
			return links.End{Cluster: nodes, ID: c.ID}
		}
		link := links.Link{From: end(d.primary), To: end(d.standby)}
		sure(link.Lag(d.ctx, "default"))(d) // connects
		d.network.Delay(host, d.standby.Host, time.Second)
		read := make(chan error)
		go func() {
			_, err := link.Lag(d.ctx, "default")
			read <- err
		}()
		pass(1100 * time.Millisecond)
		d.standby.Grow(d.T, 2)
		d.must(<-read)
	})
}

// Under lasting writes a changefeed saves its checkpoint only twice a minute. These do so at different moments.
func TestGrowthUnderLastingWrites(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		writeFor := func(seconds int) {
			for range seconds {
				d.do("incr visits")
				pass(time.Second)
			}
		}
		for _, id := range strings.Fields("a b c d e f") {
			d.run("zankv-cdc changefeed create -c " + id + " --nodes " + d.primary.GRPC + " --sink-uri file://" + t.TempDir())
			writeFor(5)
		}
		writeFor(120)
		grown := d.growSoon(d.primary, 0)
		if writeFor(50); !grown() {
			d.Fatal("the growth has failed its check before the pause")
		}
	})
}

// The standby's link has nothing to send, so its checkpoint moves only once a second. With these round trips, the
// worker measures its lag just before each move.
func TestStandbyGrowsUnderLastingWrites(t *testing.T) {
	for _, delay := range []time.Duration{0, 100 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			play(t, 1, setup{partitions: [2]int{1, 1}, delay: delay}, func(d *drill) {
				d.link(d.standby)
				noFullSync := d.settleLinks()
				ctx, stop := context.WithCancel(d.ctx)
				var writer sync.WaitGroup
				defer writer.Wait()
				defer stop()
				c := d.primary.Client(0)
				writer.Go(func() {
					for ; ctx.Err() == nil; pass(100 * time.Millisecond) {
						if err := c.Incr(d.ctx, "visits").Err(); err != nil {
							d.Error(err)
						}
					}
				})
				pass(15 * time.Second)
				d.standby.Grow(d.T, 2)
				noFullSync()
			})
		})
	}
}
