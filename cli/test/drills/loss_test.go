package drills

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// do sends commands, which are separated by semicolons, to the primary. It returns their replies.
func (d *drill) do(commands string) string {
	d.Helper()
	var replies []any
	for command := range strings.SplitSeq(commands, ";") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		replies = append(replies, sure(d.primary.clients[0].Do(d.ctx, args...).Result())(d))
	}
	return fmt.Sprint(replies)
}

func TestReplayAfterTheOldDeadline(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.work(40)
		d.do("hset h user ada cart book; set s seat; rpush l a b; zadd z 1 a; sadd set a b; srem set b; setbit b 9000 1")
		keys := strings.Fields("h s l z set b")
		for _, key := range keys {
			d.do("expire " + key + " 200")
		}
		d.catchUp()
		d.syncers["dc-a"][0].end()
		d.do("hset h seen now; lpop l; setbit b 1 1; set superseded old")
		for _, key := range keys {
			d.do("persist " + key)
		}
		d.run("zankv-repair close --nodes " + d.primary.GRPC)
		d.primary, d.standby = d.standby, d.primary
		d.run("curl -X POST http://" + d.primary.HTTP + "/synceronly?enable=false")
		pass(time.Second)
		d.do("set superseded new ex 1")
		pass(200 * time.Second)
		d.run(d.command("loss --nodes")+" --replay", 1)
		got := d.do("hgetall h; ttl h; get s; lrange l 0 -1; zscore z a; smembers set; bitcount b; exists superseded")
		if want := "[[cart book seen now user ada] -1 seat [b] 1 [a] 2 0]"; got != want {
			d.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestOtherNamespacesAreNamed(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.work(40)
		d.link(d.standby)
		d.catchUp()
		d.standby.CreateNamespace(d.T, "billing")
		for _, command := range []string{"diff", "loss --nodes", "export"} {
			for flag, want := range map[string]string{"": "for: billing\n", " --json": `{"unchecked_namespaces":["billing"]}`} {
				if d.remove("unsent"); !strings.Contains(d.run(d.command(command)+flag).String(), want) {
					d.Errorf("%s%s doesn't say %q", command, flag, want)
				}
			}
		}
	})
}

// The old primary has deleted a list, and the new one empties it later. Both end with the same last write.
func TestDeletedAndEmptiedList(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.link(d.standby)
		d.do("rpush l a")
		d.catchUp()
		d.unlinkAll()
		d.do("del l")
		d.run("zankv-repair close --nodes " + d.primary.GRPC)
		d.primary, d.standby = d.standby, d.primary
		d.run("curl -X POST http://" + d.primary.HTTP + "/synceronly?enable=false")
		pass(time.Second)
		d.do("rpush l b")
		d.link(d.standby)
		d.catchUp()
		d.do("lpop l; lpop l")
		d.link(d.primary)
		d.catchUp()
		d.run(d.command("diff"))
		d.run(d.command("--prefer there"))
		d.catchUp()
		d.run(d.command("switchover"))
	})
}

// The key counts as expired in the primary, while the write that says so is on its way.
func TestDiffWaitsForAShorterExpiry(t *testing.T) {
	play(t, 1, setup{delay: 300 * time.Millisecond}, func(d *drill) {
		d.do("set s a; hset h f a")
		d.catchUp()
		d.do("set s b px 3000; pexpire h 3000")
		d.run(d.command("diff"))
	})
}
