package drills

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/replay/syncer"
)

// syncAsNode runs the syncer of a syncer node, and places its learner.
func (d *drill) syncAsNode(from, to *cluster) (s *syncer.Syncer, stop func()) {
	d.placeLearner(from, true)
	ctx, cancel := context.WithCancel(d.ctx)
	dial := direct.Dial(d.office.Dial)
	feed := sure(worker.NewFeedSource(worker.FeedSourceOptions{
		Cluster: from.ID, Nodes: []string{from.GRPC}, Dial: []grpc.DialOption{dial.Option()},
	}))(d)
	s = sure(syncer.Open(ctx, syncer.Options{
		Source: []string{from.GRPC}, Target: []string{to.GRPC}, Feed: feed, Name: "127.0.0.1:14382",
		SourceDial: dial, TargetDial: dial, Logger: slog.New(slog.NewTextHandler(d.story.of("node of "+from.ID), nil)),
	}))(d)
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(s.Run(ctx), s.Close(), feed.Close()) }()
	stop = sync.OnceFunc(func() { cancel(); d.must(<-ended) })
	d.Cleanup(stop)
	pass(20 * time.Second)
	return s, stop
}

// placeLearner changes the metadata as a placement driver with a learner role does.
func (d *drill) placeLearner(c *cluster, placed bool) {
	const node = 99
	sure(c.Meta().UpdatePlacement(d.ctx, meta.PartitionID{Namespace: "default"}, func(p *meta.Placement) error {
		p.Learners = nil
		if delete(p.RaftIDs, node); placed {
			p.MaxRaftID++
			p.RaftIDs[node], p.Learners = p.MaxRaftID, map[string][]meta.NodeID{meta.RoleLogSyncer: {node}}
		}
		return nil
	}))(d)
}

func (d *drill) setSyncerOnly(c *cluster, on bool) {
	d.run(fmt.Sprintf("curl -X POST http://%s/synceronly?enable=%t", c.HTTP, on))
}

// oldLinkStays checks that the link from dc-a outlasts a minute.
func (d *drill) oldLinkStays(a *cluster) {
	d.Helper()
	pass(time.Minute)
	d.run("zankv-cdc changefeed query -c sync-default-to-dc-b --nodes " + a.GRPC)
}

// The old link ends only when the operator has given it up, and it has delivered everything. In each scene dc-a has
// a write that dc-b lacks, and both are open.
func TestGuideEndsTheOldLink(t *testing.T) {
	deliver := func(d *drill, a, b *cluster) { _, stop := d.syncAsNode(a, b); stop() }
	for name, steps := range map[string]func(d *drill, a, b *cluster){
		"in order": func(d *drill, a, b *cluster) {
			d.setSyncerOnly(a, true)
			deliver(d, a, b)
			d.placeLearner(a, false)
			d.syncAsNode(b, a)
		},
		"removed late": func(d *drill, a, b *cluster) {
			d.setSyncerOnly(a, true)
			deliver(d, a, b)
			_, stop := d.syncAsNode(b, a)
			d.must(b.Client(2).Set(d.ctx, "new database", 1, 0).Err())
			d.oldLinkStays(a)
			stop()
			d.placeLearner(a, false)
			d.syncAsNode(b, a)
		},
		"closed late": func(d *drill, a, b *cluster) {
			deliver(d, a, b)
			d.placeLearner(a, false)
			d.syncAsNode(b, a)
			d.oldLinkStays(a)
			d.setSyncerOnly(a, true)
		},
		"removed early": func(d *drill, a, b *cluster) {
			d.setSyncerOnly(a, true)
			d.placeLearner(a, false)
			d.syncAsNode(b, a)
			d.oldLinkStays(a)
			deliver(d, a, b)
			d.placeLearner(a, false)
		},
		"half ended": func(d *drill, a, b *cluster) {
			d.setSyncerOnly(a, true)
			deliver(d, a, b)
			d.syncAsNode(b, a)
			from, to := sure(equal.Dial([]string{a.GRPC}))(d), sure(equal.Dial([]string{b.GRPC}))(d)
			d.must(errors.Join(equal.Unlink(d.ctx, from, to, "default_db1"), from.Close(), to.Close()))
			d.placeLearner(a, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, setup{partitions: [2]int{2, 3}}, func(d *drill) {
				a, b := d.primary, d.standby
				d.unlinkAll()
				d.must(a.Client(0).Set(d.ctx, "deleted later", 1, 0).Err())
				d.must(a.Client(1).Set(d.ctx, "sent", 1, 0).Err())
				deliver(d, a, b)
				d.must(a.Client(1).Set(d.ctx, "unsent", 1, 0).Err())
				d.setSyncerOnly(b, false)
				d.must(b.Client(0).Del(d.ctx, "deleted later").Err())
				d.must(b.Client(0).Set(d.ctx, "session", 1, time.Minute).Err())
				d.must(b.Client(1).RPush(d.ctx, "later", 1, 2).Err())
				steps(d, a, b)
				pass(8 * time.Minute) // without a link back, keys stay for max_clock_offset
				for _, c := range d.clusters() {
					for db, want := range []int64{0, 3} {
						if got := sure(c.Client(db).DBSize(d.ctx).Result())(d); got != want {
							d.Errorf("database %d of %s has %d keys, want %d", db, c, got, want)
						}
					}
					if p := d.run("zankv-cdc doctor --nodes " + c.GRPC); strings.Contains(p.String(), "keys-held") {
						d.Error(p)
					}
				}
			})
		})
	}
}

// lagIn returns the sum of the lags in a list of /logsync/stats.
func (d *drill) lagIn(list any) (entries uint64) {
	var all []nodeapi.LogSent
	d.must(json.Unmarshal(sure(json.Marshal(list))(d), &all))
	for _, p := range all {
		entries += p.LagEntries
	}
	return entries
}

// lagsUntil checks that there is a lag at once, and none some time after a repair.
func (d *drill) lagsUntil(lag func() uint64, cause string, repair func()) {
	d.Helper()
	if lag() == 0 {
		d.Errorf("no lag with %s", cause)
	}
	repair()
	if pass(time.Minute); lag() != 0 {
		d.Fatalf("a lag of %d after %s", lag(), cause)
	}
}

func TestNoLagMeansDelivered(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{2, 3}}, func(d *drill) {
		a, b := d.primary, d.standby
		d.unlinkAll()
		s, _ := d.syncAsNode(a, b)
		lag := func() uint64 { return d.lagIn(s.LogSync("")["log_synced"]) }
		write := func(db int) { d.must(a.Client(db).Incr(d.ctx, "orders").Err()) }
		for _, db := range []int{0, 5} {
			thaw := b.Freeze()
			write(db)
			d.lagsUntil(lag, fmt.Sprint("a write to database ", db), thaw)
		}
		d.lagsUntil(lag, "a silent source", a.Freeze())
		link := " -c sync-default-to-dc-b --nodes " + a.GRPC
		d.run("zankv-cdc changefeed pause" + link)
		write(0)
		d.lagsUntil(lag, "a paused link", func() { d.run("zankv-cdc changefeed resume" + link) })
	})
}

func TestRemedyForLinkOfRestoredDisks(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		b := d.standby
		d.link(b)
		d.work(10)
		d.catchUp()
		d.stop(b)
		putBack := b.CopyDisks(d.T)
		d.start(b)
		for range 100 {
			d.work(2)
			pass(100 * time.Millisecond)
		}
		d.catchUp()
		d.stop(b)
		putBack()
		d.start(b)
		pass(time.Minute)
		doctor := "zankv-cdc doctor --nodes " + b.GRPC
		commands := regexp.MustCompile(`(zankv-cdc|curl) [^;\n]*`).FindAllString(d.run(doctor, 1).String(), -1)
		others := []string{"doctor --json", "changefeed list --json", "changefeed query -c sync-default-to-dc-a"}
		for _, tool := range others {
			if p := d.run("zankv-cdc "+tool+" --nodes "+b.GRPC, 0, 1); !strings.Contains(p.String(), commands[0]) {
				d.Errorf("%s doesn't print %s", tool, commands[0])
			}
		}
		for _, line := range commands {
			if d.run(line); strings.Contains(line, "pause") {
				d.run(strings.Replace(line, "changefeed pause", "checkpoint set --partition all --snapshot", 1), 2)
			}
		}
		pass(time.Minute)
		d.run(doctor)
		d.verify()
	})
}
