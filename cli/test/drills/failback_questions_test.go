package drills

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
)

// wantSaid checks that an output has some texts.
func (d *drill) wantSaid(said string, texts ...string) {
	d.Helper()
	for _, text := range texts {
		if !strings.Contains(said, text) {
			d.Errorf("the output lacks %q", text)
		}
	}
}

// withAndWithoutLog plays a scene twice. It calls age before the failback.
func withAndWithoutLog(t *testing.T, scene func(d *drill, age func())) {
	t.Run("log", func(t *testing.T) { play(t, 1, setup{}, func(d *drill) { scene(d, func() {}) }) })
	t.Run("truncated", func(t *testing.T) {
		play(t, 1, setup{}, func(d *drill) {
			scene(d, func() {
				d.pad(d.standby)
				d.dropLog(d.standby)
				d.run(d.command("loss --nodes"), 3)
			})
		})
	})
}

func TestFailbackAsksAboutPassedExpiries(t *testing.T) {
	withAndWithoutLog(t, func(d *drill, age func()) {
		d.do("hset cart book 1; rpush inbox read; set untouched 1")
		d.abandon(func() { d.do("expire cart 1; expire inbox 1; set credit 1 ex 1; expire untouched 1") })
		d.do("hset cart new 1; rpush inbox new; incrby credit 500; hset fields f b")
		pass(time.Second)
		d.must(d.standby.clients[0].HSet(d.ctx, "fields", "f", "a").Err())
		pass(time.Second)
		d.do("hset fields later b")
		age()
		d.wantSaid(d.run(d.failbackLine(""), 3).String(), "written to 4 keys", `contested in default: "cart"`,
			`contested in default: "inbox"`, `contested in default: "credit"`, `contested in default: "fields"`)
		d.failbackWith("--contested dc-b")
		d.wantSaid(d.do("hlen cart; llen inbox; get credit; ttl credit; hget fields f; exists untouched"),
			"[2 2 500 -1 b 0]")
	})
}

// Clients write after failback has looked, while it waits for a syncer.
func TestFailbackKeepsWritesAfterAnUnsentExpiry(t *testing.T) {
	withAndWithoutLog(t, func(d *drill, age func()) {
		d.abandon(func() { d.do("set passed 1 ex 1; set passes 1 ex 60") })
		age()
		p := d.failbackUntilLink("")
		d.do("incrby passed 5")
		pass(time.Minute)
		d.do("incrby passes 7")
		d.linkAll()
		d.finish(p)
		d.wantSaid(d.do("mget passed passes"), "[[5 7]]")
	})
}

func TestFailbackAsksAboutAFlush(t *testing.T) {
	withAndWithoutLog(t, func(d *drill, age func()) {
		d.do("set a 1; hset b f 1")
		d.abandon(func() { d.do("flushdb") })
		d.wantSaid(d.run(d.failbackLine("--dry-run"), 3).String(), "deleted by flushdb")
		age()
		d.wantSaid(d.run(d.failbackLine("--contested dc-a"), 3).String(), "dc-a has deleted 2 keys", "--flushed dc-b")
		d.failbackWith("--flushed dc-b")
		d.wantSaid(d.do("dbsize"), "[2]")
	})
}

// The link from the new primary has replaced the old one's values already.
func TestFailbackListsLostIncrements(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.do("set credit 100; hset stock pens 10")
		d.abandon(func() { d.do("incrby credit 50; hincrby stock pens 5; set plain a") })
		d.do("incrby credit 3; hincrby stock pens 1; set plain b")
		d.link(d.primary)
		pass(5 * time.Second)
		said := d.failbackWith("")
		d.wantSaid(said, `"credit"  dc-a wrote "150"  dc-b: "103"`, `wrote "pens" "15"  dc-b: hash of 1 ("pens" "11")`)
		if strings.Count(said, "superseded in") != 2 {
			d.Error("a SET is listed as an increment")
		}
	})
}

func TestExportOnlyCoversANewDatabase(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.abandon(func() { d.must(d.primary.Client(5).Set(d.ctx, "k", "a", 0).Err()) })
		d.failbackWith("--export-only")
		if d.primary.Client(5).Exists(d.ctx, "k").Val() != 0 || len(d.readExport("saved/default-")) == 0 {
			d.Error("the write was delivered, or wasn't exported")
		}
	})
}

func TestTwoFailbacksShareAnExport(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.abandon(func() { d.do("set k unsent") })
		d.run(d.command("close"))
		d.network.Delay(d.office, d.standby.Host, farAway)
		other := d.spawn(d.failbackLine(""))
		d.failbackWith("")
		if d.finish(other); !slices.Contains(d.readExport("saved/default-"), value{name{0, "k"}, "unsent"}) {
			d.Error("the export is gone")
		}
	})
}

// The syncers own their changefeeds and have nothing to send, but they can't reach their targets.
func TestOwnedLinksDoNotCountAsRunning(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.work(10)
		d.link(d.standby)
		d.catchUp()
		d.network.Cut(d.primary.Host, d.standby.Host, true)
		d.wantSaid(d.run(d.command("switchover")+" --dry-run", 3).String(), "has delivered nothing")
		for _, line := range []string{d.command("switchover"), d.failbackLine("")} {
			said := d.run(line+" --timeout 5s", 5).String()
			if regexp.MustCompile("running:|caught up|stop-writes").MatchString(said) {
				d.Errorf("%s takes a link for running", line)
			}
		}
		d.network.Cut(d.primary.Host, d.standby.Host, false)
	})
}

func TestPrintedCommandsKeepTheOptions(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.work(10)
		d.catchUp()
		d.unlinkAll()
		d.primary, d.standby = d.standby, d.primary
		d.must(os.WriteFile("a&b", []byte("secret\n"), 0o600))
		for _, c := range d.clusters() {
			c.SetPassword(d.T, "secret")
		}
		said := d.run("zankv-repair failover --force --from-nodes 127.0.0.1:1 --changefeeds --namespace default "+
			"--password-file a&b --report report --to "+d.primary.GRPC, 7).String() // no link has carried it
		want := "zankv-repair failback --password-file 'a&b' --from " + d.primary.GRPC +
			" --to 127.0.0.1:1 --namespace default --changefeeds"
		d.wantSaid(said, want)
		d.wantSaid(string(sure(os.ReadFile("report.txt"))(d)), want)
		d.must(os.Unsetenv(direct.PasswordEnv)) // where the tool has put it
		said = d.run(d.failbackLine(""), 2).String()
		if !strings.Contains(said, "password") || strings.Contains(said, "yield") {
			d.Error("the missing password isn't found before the first step")
		}
	})
}

func TestFailbackAsksAboutKeysWithoutTombstones(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.do("set deleted 1; hset trimmed f 1 g 1")
		d.abandon(func() {})
		d.do("del deleted; hdel trimmed f")
		d.stop(d.standby)
		d.forget()
		d.night()
		pass(time.Minute)
		d.start(d.standby)
		d.wantSaid(d.run(d.failbackLine(""), 3).String(), "written to 2 keys")
		d.failbackWith("--contested dc-b")
		d.wantSaid(d.do("exists deleted; hkeys trimmed"), "[0 [g]]")
	})
}

// The third cluster has confirmed the deletion. Its tombstone would go while failback waits for a syncer.
func TestFailbackHoldsTombstones(t *testing.T) {
	play(t, 1, setup{mesh: true}, func(d *drill) {
		d.do("set deleted 1")
		d.work(20)
		d.failOver()
		d.do("del deleted")
		pass(30 * time.Second)
		d.forget()
		d.comeBack()
		p := d.failbackUntilLink("--contested dc-a --flushed dc-a --diverged dc-b")
		for _, c := range d.clusters() {
			pass(30 * time.Second)
			d.link(c)
		}
		d.finish(p)
		d.wantSaid(d.do("exists deleted"), "[0]")
	})
}
