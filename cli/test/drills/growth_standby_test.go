package drills

import (
	"fmt"
	"strings"
	"testing"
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
