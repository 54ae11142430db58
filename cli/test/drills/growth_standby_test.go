package drills

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// The slots of the two keys share one of two partitions, but not one of four.
func TestStandbyKnowsSpanningCommands(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		d.catchUp()
		client := d.primary.Client(0)
		sure(client.RPush(d.ctx, "mail", 1).Result())(d)
		sure(client.Do(d.ctx, "RPOPLPUSH", "mail", "mail:working").Result())(d)
		d.catchUp()
		for partitions, want := range map[int]string{2: "[]", 4: "[rpoplpush]"} {
			r := d.standby.DryRun(d.T, partitions)
			if fmt.Sprint(r.Spanning) != want || !strings.Contains(fmt.Sprint(r.Unseen), "standby") {
				d.Errorf("to %d: got %+v, want %s", partitions, r, want)
			}
		}
	})
}

// A link copies only the scripts that the first partition lacks, so it would never make up for a partial copy.
func TestScriptsReachAllPartitionsOfAGrowingStandby(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}, delay: 300 * time.Millisecond}, func(d *drill) {
		d.settleLinks()
		ctx := direct.WithNetwork(d.ctx, d.primary.Host.Dial)
		peer := client.Dial([]string{d.standby.GRPC})
		defer peer.Close()
		var grown func() bool
		var copies sync.WaitGroup
		var names []string
		for i := range 40 {
			code := fmt.Append(nil, "return -", i)
			names = append(names, profile.ScriptName(code))
			copies.Go(func() {
				if err := peer.Profile("default").AddScripts(ctx, [][]byte{code}); err != nil {
					d.Error(err)
				}
			})
			if pass(200 * time.Millisecond); i == 15 {
				grown = d.growSoon(d.standby, 0)
			}
		}
		copies.Wait()
		if !grown() || slices.Contains(sure(d.standby.Client(0).ScriptExists(d.ctx, names...).Result())(d), false) {
			d.Fatal("the standby hasn't grown, or a new partition lacks a script")
		}
	})
}

// The switchover has given the primary its checkpoints for the reverse link, whose syncer hasn't started.
func TestAwaitedLinkIsAnObstacle(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		noFullSync := d.settleLinks()
		d.run(d.command("switchover")+" --timeout 5s", 5)
		d.work(10)
		d.awaitObstacle(d.standby, "link to dc-a: it has no changefeed")
		d.link(d.standby)
		d.standby.Grow(d.T, 2)
		d.catchUp()
		noFullSync()
	})
}
