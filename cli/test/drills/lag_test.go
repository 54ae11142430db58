package drills

import (
	"math"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"
)

// A link and a changefeed stop. After a quiet time, one key is written. Each tool shows the age of that write.
func TestLagAfterAQuietTime(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		at := " --json --nodes " + d.primary.GRPC
		d.run("zankv-cdc changefeed create -c files --sink-uri file://" + sure(filepath.Abs("archive"))(d) + at)
		query := "zankv-cdc changefeed query -c files" + at
		showAge := func(commands ...string) {
			pass(10 * time.Minute)
			d.do("incr k")
			written := time.Now()
			pass(20 * time.Second)
			for _, command := range commands {
				highest, lags := 0.0, regexp.MustCompile(`"lag_seconds": ?([0-9.]+)`)
				for _, m := range lags.FindAllStringSubmatch(d.run(command, 0, 1).String(), -1) {
					highest = max(highest, sure(strconv.ParseFloat(m[1], 64))(d))
				}
				if age := time.Since(written).Seconds(); math.Abs(highest-age) > 3 {
					d.Errorf("%s shows a lag of %.0f s for a change of %.0f s ago", command, highest, age)
				}
			}
		}
		d.do("incr k")
		pass(time.Minute)
		d.run("zankv-cdc changefeed pause -c files" + at)
		for _, p := range d.syncers[d.primary.ID] {
			p.end()
		}
		showAge(query, "zankv-cdc changefeed query -c sync-default-to-"+d.standby.ID+at, "zankv-cdc consumers list"+at,
			"zankv-repair status --json --clusters "+d.primary.GRPC+","+d.standby.GRPC)

		// The changefeed is paused before its hold has moved by itself, and no other consumer is at its checkpoint.
		d.run("zankv-cdc changefeed resume -c files" + at)
		pass(time.Minute)
		d.do("incr k")
		pass(time.Second)
		d.run("zankv-cdc changefeed pause -c files" + at)
		showAge(query)
	})
}
