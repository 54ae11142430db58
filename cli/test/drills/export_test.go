package drills

import (
	"context"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// The only node that runs has missed the last writes. Until the others are back, nobody knows where the log ends.
func TestExportWithoutALeader(t *testing.T) {
	play(t, 1, setup{large: []string{"dc-a"}, partitions: [2]int{4, 1}}, func(d *drill) {
		const keys = 20
		a := d.primary
		d.do("set first 1")
		d.catchUp()
		d.unlinkAll()
		host := a.Host.Neighbour()
		second := redis.NewClient(&redis.Options{
			Addr: a.Bound()[1], Protocol: 2,
			Dialer: func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) },
		})
		defer second.Close()
		write := func(prefix string) {
			for i := range keys {
				d.must(second.Set(d.ctx, prefix+string(rune('a'+i)), 1, 0).Err())
			}
			pass(time.Second)
		}
		check := func(file, prefix string) {
			if got := strings.Count(string(sure(os.ReadFile(file))(d)), `"`+prefix); got != keys {
				d.Errorf("%s: got %d keys of %s, want %d", file, got, prefix, keys)
			}
		}
		write("early:")
		a.Host.Isolate(true)
		pass(10 * time.Second)
		write("late:")
		a.StopAllBut(1)
		a.Host.Isolate(false)

		flags := " --nodes " + a.GRPC + " --survivor " + d.standby.GRPC
		if said := d.run("zankv-repair export partial"+flags, 5).String(); !strings.Contains(said, "may lack") {
			d.Errorf("export doesn't warn: %s", said)
		}
		check("partial", "early:")

		export := d.spawn("zankv-repair export whole" + flags)
		pass(2 * time.Second)
		d.start(a)
		d.finish(export)
		check("whole", "early:")
		check("whole", "late:")
	})
}
