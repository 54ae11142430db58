package drills

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// wantNamedGaps checks which changefeeds a tool has named with a gap. want has their ids in order.
func (d *drill) wantNamedGaps(said, verb, want string) {
	d.Helper()
	var ids []string
	for _, found := range regexp.MustCompile(`changefeed (\S+) `+verb+` a gap`).FindAllStringSubmatch(said, -1) {
		ids = append(ids, found[1])
	}
	slices.Sort(ids)
	if got := strings.Join(slices.Compact(ids), " "); got != want {
		d.Fatalf("named with a gap: got %q, want %q", got, want)
	}
}

// switchBack lets failback settle the keys and move the topics, and returns its output.
func (d *drill) switchBack() string {
	said := d.failbackWith("--standby=false --changefeeds --diverged " + d.primary.ID)
	d.primary, d.standby = d.standby, d.primary
	return said
}

// outboxOfTheTutorial loses no event. A stream diverges too, but the topic has its entries from the old primary.
func (d *drill) outboxOfTheTutorial() {
	s := d.openShop()
	d.stopSending()
	s.sell("orders:a")
	d.loseBroker()
	d.run(s.crash() + " --changefeeds")
	s.sell("orders:a")
	d.sellByTutorial()
	d.comeBack()
	d.switchBack()
	d.verifyOutbox()
	for _, t := range fromLog {
		if n := d.events(t)["1-1"]; n != 1 || slices.Contains(d.gaps, t) {
			d.Errorf("topic %s has %d events of a late order, and these have gaps: %v", t.id, n, d.gaps)
		}
	}
}

// outboxThatDiverges has gaps from the failover and from the failback. Both last through the switch back.
func (d *drill) outboxThatDiverges() {
	s := d.openShop()
	d.loseBroker()
	d.catchUp()
	d.stopSending()
	s.sell("orders:a")
	d.run(s.crash() + " --changefeeds")
	s.sell("orders:a")
	d.comeBack()
	d.wantNamedGaps(d.switchBack(), "has", "added kept outbox plain")
	d.wantSaid(s.doctor(1), "held back from dc-b", "in dc-b, default-0: another cluster's stream was taken over")
	if s.sell("orders:a"); s.events(outbox)["20-0"] != 1 || !d.acceptGaps() {
		d.Fatal("the outbox doesn't go on with an open gap")
	}
	s.doctor(0)
	said := d.run("zankv-repair switchover --changefeeds --from " + d.primary.GRPC + " --to " + d.standby.GRPC)
	d.wantNamedGaps(said.String(), "has", "")
}

// outboxThatStaysBehind goes on in the old primary, which refuses the new primary's entries.
func (d *drill) outboxThatStaysBehind() {
	s := d.openShop()
	d.stopSending()
	s.sell("orders:a")
	d.run(s.crash())
	s.sell("orders:a")
	d.comeBack()
	d.wantSaid(d.failbackWith("--diverged dc-b"), "accept-gap --nodes "+d.standby.GRPC+" -c outbox")
	if !slices.Contains(d.acceptGapsIn(d.standby), outbox) {
		d.Error("the outbox has no gap")
	}
}

// outboxInFullSync stops at the gap of a failback's full sync, and so can't move back until that gap is accepted.
func (d *drill) outboxInFullSync() {
	if d.topic == "" {
		d.publish()
	}
	d.work(40)
	pass(2 * time.Minute) // a link tells the standby about the changefeeds
	d.failOver()
	d.comeBack()
	for _, c := range d.clusters() {
		pass(5 * time.Second) // the old primary finds out that its topics were taken over
		if d.removeFenced(); !d.tryGrow(c, true) {
			d.Fatalf("%s can't grow", c)
		}
	}
	b := d.primary.ID
	d.failBack(answers{contested: b, diverged: b})
	d.wantSaid(d.story.String(), "changefeed outbox of "+b+" is failed")
	d.verifyTopic()
}

// Each way to hold an unsent write back leaves a gap in the changefeeds that would have carried it, and in no other.
func TestFailbackRecordsGaps(t *testing.T) {
	feeds := map[string]string{
		"all": "--table t --all-databases", "table": "--table t", "dels": "--table t --op del", "other": "--table u",
		"local": "--origin dc-b", "archive": "",
	}
	for name, c := range map[string]struct {
		db                    int
		unsent, later, answer string
		linkedEarly, dropsLog bool
		want                  string
	}{
		"delivered":   {unsent: "hset t:1 a 1", later: "hset t:1 b 2"},
		"diverged":    {unsent: "rpush t:1 a", later: "rpush t:1 b", answer: "--diverged dc-a", want: "all table"},
		"superseded":  {unsent: "set t:1 a", later: "set t:1 b", want: "all table"},
		"one field":   {unsent: "hset t:1 a 1 b 1", later: "hset t:1 b 2", want: "all table"},
		"expired":     {unsent: "set t:1 a ex 5", later: "ping", want: "all table"},
		"export only": {unsent: "set t:1 a", later: "ping", answer: "--export-only", want: "all table"},
		"flush":       {unsent: "flushdb", later: "ping", answer: "--flushed dc-b", want: "all dels table"},
		"database":    {db: 1, unsent: "set t:1 a", later: "set t:1 b", want: "all"},
		"full sync":   {unsent: "set t:1 a", later: "ping", dropsLog: true, want: "all dels table"},
		"early link":  {unsent: "set t:1 a", later: "set t:1 b", linkedEarly: true, want: "all table"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, setup{}, func(d *drill) {
				write := func(command string) {
					var args []any
					for word := range strings.FieldsSeq(command) {
						args = append(args, word)
					}
					d.issue(c.db, args...)
				}
				d.databases = c.db + 1
				d.connect(d.primary)
				d.connect(d.standby)
				write("set t:0 shared")
				d.catchUp()
				d.stopSending()
				if write(c.unsent); c.dropsLog {
					d.pad(d.primary)
				}
				d.stop(d.primary)
				d.primary, d.standby = d.standby, d.primary
				d.run("zankv-repair failover --to " + d.primary.GRPC)
				where := " --nodes " + d.primary.GRPC + " -c "
				for id, options := range feeds {
					d.run("zankv-cdc changefeed create --sink-uri file://" + t.TempDir() + where + id + " " + options)
				}
				pass(10 * time.Second)
				write(c.later)
				if d.comeBack(); c.linkedEarly {
					d.linkAll()
					d.catchUp()
				}
				if c.dropsLog {
					d.dropLog(d.standby)
				}
				wantAccepted := func(want string) {
					for id := range feeds {
						said := d.run("zankv-cdc changefeed accept-gap --no-confirm" + where + id).String()
						if n := strings.Count(said, "held back"); n != strings.Count(want, id) {
							d.Fatalf("changefeed %s has %d gaps, want one in each of %q", id, n, want)
						}
					}
				}
				line := d.failbackLine(c.answer)
				d.wantNamedGaps(d.run(line+" --dry-run").String(), "would get", c.want)
				wantAccepted("")
				if !c.linkedEarly {
					interrupted := d.failbackUntilLink(c.answer)
					interrupted.end()
					d.wantNamedGaps(interrupted.String(), "has", c.want)
					d.linkAll()
				}
				d.run(line)
				wantAccepted(c.want)
				d.wantNamedGaps(d.run(line).String(), "has", "")
				wantAccepted("")
			})
		})
	}
}
