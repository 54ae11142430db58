package undotest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/command"
)

// pair is a primary a, and its standby b, which is the site's cluster. Both use two databases.
type pair struct {
	*site
	a, b   *virtual.Cluster
	rounds int
}

// shelves is the number of keys of each kind in a database.
const shelves = 30

// kinds are two rounds of writes to the key K, and the command that reads it.
var kinds = map[string][3]string{
	"string":  {"set K old ex 90000", "set K new", "get K"},
	"expiry":  {"set K v", "expire K 90000", "get K"},
	"gone":    {"hset K f v", "del K", "hgetall K"},
	"created": {"del K", "sadd K m", "smembers K"},
	"retyped": {"rpush K a", "set K text", "dump K"},
	"hash":    {"hset K a 1 b 2; hexpire K 90000 fields 1 a", "hincrby K a 5; hdel K b; hset K c 3", "hgetall K"},
	"set":     {"sadd K a b", "srem K a; sadd K c", "smembers K"},
	"zset":    {"zadd K 1 a 2 b", "zincrby K 5 a; zrem K b; zadd K 3 c", "zrange K 0 -1 withscores"},
	"list":    {"rpush K a b c", "lpop K; rpush K d", "lrange K 0 -1"},
	"bitmap":  {"setbit K 7 1; setbit K 9000 1", "setbit K 7 0; setbit K 20000 1", "get K"},
	"hll":     {"pfadd K a b", "pfadd K c", "pfcount K"},
	"json":    {`json.set K $ {"a":1}`, "json.set K $.b 2", "json.get K"},
	"stream": {
		"xadd K 1-1 f a; xadd K 2-1 f b; xgroup create K g 0; xreadgroup group g c count 1 streams K >",
		"xack K g 1-1; xadd K 3-1 f c; xdel K 2-1", "xrange K - +; xpending K g",
	},
}

func withPair(t *testing.T, inA, inB int, test func(*pair)) {
	withSite(t, inB, func(s *site) {
		p := &pair{site: s, b: s.cluster}
		p.a = &virtual.Cluster{ID: "dc-far", Host: s.network.Host(), Partitions: inA, Logger: s.cluster.Logger}
		s.network.Delay(p.a.Host, p.b.Host, 50*time.Millisecond)
		p.a.Start(s.T)
		s.run(0, "zankv-repair close --nodes "+p.b.GRPC)
		p.write()
		test(p)
	})
}

// each runs one of the commands of all kinds on all shelves, and returns the replies by command.
func (p *pair) each(c *virtual.Cluster, commands func(kind [3]string) string) map[string]string {
	replies := map[string]string{}
	for database := range 2 {
		done, _ := c.Client(database).Pipelined(p.Context(), func(pipe redis.Pipeliner) error {
			for shelf := range shelves {
				for name, kind := range kinds {
					text := strings.ReplaceAll(commands(kind), "K", fmt.Sprintf("s%02d:%s", shelf, name))
					for command := range strings.SplitSeq(text, ";") {
						pipe.Do(p.Context(), words(command)...)
					}
				}
			}
			return nil
		})
		for _, cmd := range done {
			if cmd.Err() != redis.Nil {
				p.must(cmd.Err())
			}
			replies[fmt.Sprint(database, cmd.Args())] = fmt.Sprint(cmd.(*redis.Cmd).Val())
		}
	}
	return replies
}

// write makes the next round of writes in a. The first one adds ballast, so that a sync needs several chunks.
func (p *pair) write() {
	p.each(p.a, func(kind [3]string) string { return kind[p.rounds] })
	if p.rounds++; p.rounds > 1 {
		return
	}
	noise, ballast := rand.NewChaCha8([32]byte{}), make([]byte, 50_000)
	for database := range 2 {
		to := p.a.Client(database)
		for i := range 4 * shelves {
			_, _ = noise.Read(ballast)
			p.must(to.Set(p.Context(), fmt.Sprintf("s%02d:ballast%d", i/4, i), ballast, 0).Err())
		}
	}
}

func (p *pair) read(c *virtual.Cluster) map[string]string {
	return p.each(c, func(kind [3]string) string { return kind[2] + "; pexpiretime K" })
}

func (p *pair) wantContent(c *virtual.Cluster, want map[string]string) {
	p.Helper()
	got := p.read(c)
	for _, command := range slices.Sorted(maps.Keys(want)) {
		if got[command] != want[command] {
			p.Fatalf("%s, %s: got %.80q, want %.80q", c.ID, command, got[command], want[command])
		}
	}
}

// sync runs a syncer. stop returns its output.
func (p *pair) sync(from, to *virtual.Cluster, bandwidth string) (stop func() string) {
	log, err := os.CreateTemp(".", "syncer")
	p.must(err)
	var syncer sync.WaitGroup
	ctx, cancel := context.WithCancel(direct.WithNetwork(p.Context(), p.dial))
	line := "zankv-cdc sync --redefine --source " + from.GRPC + " --target " + to.GRPC + " --bandwidth " + bandwidth
	syncer.Go(func() { program.Run(ctx, tools["zankv-cdc"](nil, log, log), strings.Fields(line)) })
	stop = sync.OnceValue(func() string {
		cancel()
		syncer.Wait()
		p.must(log.Close())
		return p.file(log.Name())
	})
	p.Cleanup(func() { stop() })
	return stop
}

// catchUp runs the link until b has everything.
func (p *pair) catchUp() {
	stop := p.sync(p.a, p.b, "1GB")
	p.pass(time.Minute)
	stop()
	p.wantContent(p.b, p.read(p.a))
}

// outgrow gives a writes that only a full sync can deliver.
func (p *pair) outgrow() {
	p.write()
	p.a.AllowFullSync = true
	p.a.Grow(p.T, 2*p.a.Partitions)
}

// tear runs the link until a sync has changed keys in database 0 of b, or has finished some of b's several partitions.
// Then it stops a, and returns the syncer's output.
func (p *pair) tear() string {
	stop := p.sync(p.a, p.b, "200KB")
	b := client.DialThrough(p.dial, []string{p.b.GRPC})
	defer b.Close()
	for began := time.Now(); time.Since(began) < 5*time.Minute; p.pass(100 * time.Millisecond) {
		all, err := b.FullSyncs(p.Context(), "default")
		p.must(err)
		places, err := b.Places(p.Context(), "default")
		p.must(err)
		torn := all.Where(client.FullSync.Torn)
		changed := len(torn) == 2 && places[0].LastEvent.GetIndex() > torn[0].After.GetIndex()
		if p.b.Partitions == 1 && changed || p.b.Partitions > 1 && len(all.Interrupted()) > len(torn) {
			p.b.Host.Isolate(true) // the syncer would deliver the rows that it has read
			defer p.pass(5 * time.Second)
			defer p.b.Host.Isolate(false)
			p.a.Stop()
			return stop()
		}
	}
	p.Fatalf("no sync has come so far:\n%s", stop())
	return ""
}

// failOver returns the printed way back.
func (p *pair) failOver(code int, options string, texts ...string) []string {
	p.Helper()
	out := p.run(code, "zankv-repair failover --to "+p.b.GRPC+" --from-nodes "+p.a.GRPC+" "+options, texts...)
	way := regexp.MustCompile(`(?m)^ +zankv-repair (undo|apply) .*`).FindAllString(out, -1)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if way != nil && (strings.Contains(out, "point them there") || !strings.Contains(lines[len(lines)-1], "fullsync")) {
		p.Fatalf("failover doesn't end with the way back:\n%s", out)
	}
	return way
}

// takeBack runs the way back that failover prints for a standby with the whole log.
func (p *pair) takeBack() {
	p.Helper()
	way := p.failOver(3, "")
	p.run(0, way[0])
	p.run(0, way[1]+" --no-confirm")
}

func (p *pair) wantClosed() {
	p.Helper()
	err := p.b.Client(0).Eval(p.Context(), "return redis.call('SET', KEYS[1], 1)", []string{"k"}).Err()
	if !apply.Closed(err) {
		p.Fatalf("a client's script gets %v, want the error of a closed cluster", err)
	}
}

// wantHeld waits for the syncers, and checks that the tools explain why b's links don't run. It returns the command
// that releases them.
func (p *pair) wantHeld() string {
	p.Helper()
	p.pass(time.Minute)
	const why = "the nodes hold this link: a full sync from dc-far was taken back"
	if _, out := p.try("zankv-repair status --clusters " + p.b.GRPC); !strings.Contains(out, why) {
		p.Fatalf("status doesn't explain the hold:\n%s", out)
	}
	out := p.run(1, "zankv-cdc doctor --nodes "+p.b.GRPC, "link-held", why)
	return regexp.MustCompile(`zankv-repair fullsync .* --resume`).FindString(out)
}

func (p *pair) wantFinding(want bool) {
	p.Helper()
	p.pass(11 * time.Second) // a node checks itself once in an election timeout
	code, out := p.try("zankv-cdc doctor")
	if strings.Contains(out, "full-sync-unfinished") != want || want && code != 1 {
		p.Fatalf("doctor exits with %d, want the finding: %t\n%s", code, want, out)
	}
}

func TestWayBackFromAFullSync(t *testing.T) {
	for _, c := range []struct {
		inA, inB int
		backup   bool
	}{{1, 1, false}, {1, 2, true}, {2, 3, false}} {
		t.Run(fmt.Sprint(c.inA, " to ", c.inB), func(t *testing.T) {
			withPair(t, c.inA, c.inB, func(p *pair) { p.goBack(c.backup) })
		})
	}
}

func (p *pair) goBack(backup bool) {
	p.catchUp()
	before := p.read(p.a)
	if backup { // a growth starts new logs
		p.b.AllowFullSync = true
		p.backUp()
		p.b.Grow(p.T, 2*p.b.Partitions)
	}
	p.sync(p.b, p.a, "1GB") // nobody stops it
	p.pass(time.Minute)
	p.outgrow()
	after := p.read(p.a)
	if out := p.tear(); strings.Contains(out, "no way back") != backup {
		p.Errorf("the way back needs a backup: %t, but the syncer says:\n%s", backup, out)
	}
	if torn := p.read(p.b); maps.Equal(torn, before) || maps.Equal(torn, after) {
		p.Fatal("the standby isn't torn")
	}
	p.wantFinding(true)
	way := p.failOver(3, "", "default_db1-0", "can return to the writes of dc-far up to", " ago", "stays closed")
	p.wantFinding(true)
	p.run(0, strings.Replace(way[0], "BACKUP-DIR", "backup", 1))
	p.run(0, way[1]+" --no-confirm")
	p.wantClosed()
	p.wantContent(p.b, before)
	p.wantFinding(false)
	if _, out := p.try("zankv-repair status"); strings.Contains(out, "isn't consistent") {
		p.Errorf("status still shows the sync:\n%s", out)
	}
	for range 2 {
		if p.failOver(7, "", "point them there", ": the writes of the full sync that was taken back") != nil {
			p.Error("failover still shows the way back")
		}
	}

	// No syncer delivers anything when the old primary returns.
	p.a.Start(p.T)
	p.sync(p.a, p.b, "1GB")
	p.wantHeld()
	p.wantContent(p.b, before)
	p.wantContent(p.a, after)
	failback := "zankv-repair failback --dir saved --from " + p.b.GRPC + " --to " + p.a.GRPC
	p.run(3, failback, "add --export-only: ")
	p.wantHeld()
	p.wantContent(p.a, after)
	p.run(0, failback+" --export-only --standby")
	p.wantContent(p.a, before)
	p.wantContent(p.b, before)
	p.wantFinding(false)
	p.run(0, "zankv-repair apply --no-confirm saved/default.unsent.undo")
	p.run(0, failback)
	p.wantContent(p.a, after)
}

// The hold outlasts whatever may happen while the primary is away, and covers a link that could relay the old values.
func TestLinksStayHeld(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		p.catchUp()
		third := &virtual.Cluster{ID: "dc-c", Host: p.network.Host(), Partitions: 1, Logger: p.b.Logger}
		third.Start(p.T)
		p.sync(p.b, third, "1GB")
		p.outgrow()
		p.tear()
		p.pass(time.Minute)
		torn := p.read(third)
		p.takeBack()
		p.failOver(7, "")
		for _, event := range []func(){
			func() {},
			func() { p.run(0, "zankv-cdc changefeed resume -c sync-default-to-dc-c") },
			func() { p.b.Stop(); p.b.Start(p.T) },
			func() { p.forget(p.a) },
			func() { p.b.AllowFullSync = true; p.b.Grow(p.T, 2) },
		} {
			event()
			p.wantHeld()
			p.wantContent(third, torn)
		}
		p.run(0, p.wantHeld()+" --no-confirm")
		p.pass(2 * time.Minute)
		for shelf := range shelves { // the growth has caused a full sync, in which sets may diverge
			if got := third.Client(0).Get(p.Context(), fmt.Sprintf("s%02d:string", shelf)).Val(); got != "old" {
				p.Fatalf("after the release, the third cluster has %q on shelf %d", got, shelf)
			}
		}
	})
}

func (p *pair) forget(c *virtual.Cluster) {
	url := "http://" + p.b.HTTP + "/syncer/forget/" + c.ID + "?namespace=default"
	answer, err := direct.HTTP(1, p.dial).Post(url, "", nil)
	p.must(err)
	if p.must(answer.Body.Close()); answer.StatusCode != http.StatusOK {
		p.Fatalf("%s: %s", url, answer.Status)
	}
}

func TestRebuiltPrimaryAfterTheWayBack(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		p.catchUp()
		before := p.read(p.a)
		p.outgrow()
		p.tear()
		p.takeBack()
		p.failOver(7, "")
		p.forget(p.a)
		p.a = &virtual.Cluster{ID: p.a.ID, Host: p.network.Host(), Partitions: 1, Logger: p.b.Logger}
		p.a.Start(p.T)
		p.run(0, "zankv-repair close --nodes "+p.a.GRPC)
		p.sync(p.a, p.b, "1GB")
		p.sync(p.b, p.a, "1GB")
		p.wantHeld()
		p.run(0, "zankv-repair failback --rebuilt --dir saved --from "+p.b.GRPC+" --to "+p.a.GRPC)
		p.wantContent(p.a, before)
		if saved, _ := filepath.Glob("saved/*.unsent.undo"); saved != nil {
			p.Errorf("%s counts the lost keys as deleted", saved)
		}
	})
}

// The standby has taken the sync back, but is never opened.
func TestPrimaryReturnsBeforeTheFailover(t *testing.T) {
	withPair(t, 1, 2, func(p *pair) {
		p.catchUp()
		p.sync(p.b, p.a, "1GB")
		p.pass(time.Minute)
		p.outgrow()
		after := p.read(p.a)
		p.tear()
		p.takeBack()
		p.a.Start(p.T)
		p.sync(p.a, p.b, "1GB")
		p.wantHeld()
		rejoin := "zankv-repair failback --standby --from " + p.a.GRPC + " --to " + p.b.GRPC
		p.run(3, rejoin, "would deliver old values")
		p.run(0, rejoin+" --export-only")
		p.wantContent(p.a, after)
		p.wantContent(p.b, after)
		p.wantClosed()
	})
}

func TestFailbackFinishesAFullSync(t *testing.T) {
	withPair(t, 1, 2, func(p *pair) {
		p.catchUp()
		p.outgrow()
		after := p.read(p.a)
		p.tear()
		p.failOver(7, "--force", "Before clients write")
		p.undo(0, "--command fullsync")
		p.a.Start(p.T)
		p.sync(p.a, p.b, "1GB")
		p.sync(p.b, p.a, "1GB")
		p.run(0, "zankv-repair failback --standby --flushed dc-far --from "+p.b.GRPC+" --to "+p.a.GRPC)
		p.wantFinding(false)
		p.apply(1, "has gone on since the plan was made")
		p.wantContent(p.b, after)
		p.undo(4, "--command fullsync", "no full sync")
		p.undo(3, "--command fullsync --from earliest", "could delete every key")
	})
}

func TestFirstSyncHasNoWayBack(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		if out := p.tear(); !strings.Contains(out, "it is the first full sync") {
			p.Errorf("the syncer doesn't warn:\n%s", out)
		}
		if way := p.failOver(7, "", "no way back", "it is the first full sync"); way != nil {
			p.Errorf("failover prints %q", way)
		}
		p.undo(3, "--from earliest --command fullsync", "no way back")
		p.run(1, "backup --qps 0 --data-dir backup", "was taken, but may lack keys")
		p.run(3, "backup --qps 0 --data-dir backup --again", "would displace")
		p.run(3, "backup --qps 0 --data-dir backup --again --stale", "would displace")
		accept := regexp.MustCompile(`zankv-repair .* --accept`).FindString(p.run(1, "zankv-repair fullsync"))
		p.run(2, accept)
		p.run(0, accept+" --no-confirm")
		p.wantFinding(false)
		p.run(0, "backup --qps 0 --data-dir backup --again")
	})
}

func TestPartOfTheWayBack(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		p.catchUp()
		before := p.read(p.a)
		p.outgrow()
		p.tear()
		p.failOver(3, "--dry-run")
		p.failOver(7, "--force")
		p.undo(3, "--command fullsync --from "+p.moment(), "only a part of the full sync")
		p.undo(6, p.window("set other bad"), "a full sync is unfinished in default-0, default_db1-0")
		p.undo(0, "--command fullsync --key *:json")
		p.apply(6, "its finding stays")
		p.undo(0, "--command fullsync")
		for _, line := range regexp.MustCompile(`(?m)^put "s..:(hash|set|zset)".*`).FindAllString(p.file("undo.txt"), -1) {
			p.edit(line, "")
		}
		p.apply(6, "its finding stays")
		p.wantFinding(true)
		p.undo(0, "--command fullsync --from earliest")
		p.apply(0)
		p.wantContent(p.b, before)
		p.run(0, "zankv-repair fullsync", "was halted")
		if out := p.run(0, "zankv-repair fullsync --resume --no-confirm"); strings.Contains(out, "was halted") {
			p.Errorf("after --resume: %s", out)
		}
		// An apply that is still running mustn't write once the links are released.
		late := command.TakesBack + "return redis.call('SET', KEYS[1], 'old')"
		if err := p.b.Client(0).Eval(p.Context(), late, []string{"k"}).Err(); !apply.Closed(err) {
			p.Errorf("a late script of the way back gets %v", err)
		}
	})
}

// offers reports whether backup verify promises a moment.
func (p *pair) offers(code int, moment string) bool {
	p.Helper()
	type span struct{ From, To time.Time }
	var got struct{ Restorable []span }
	p.must(json.NewDecoder(strings.NewReader(p.run(code, "backup verify --json backup"))).Decode(&got))
	at, err := time.Parse(time.RFC3339Nano, moment)
	p.must(err)
	return slices.ContainsFunc(got.Restorable, func(s span) bool { return !at.Before(s.From) && !at.After(s.To) })
}

func TestReadersOfAFullSync(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		p.catchUp()
		p.backUp()
		for id, options := range map[string]string{"strict": "--on-gap fail", "plain": "", "own": "--origin dc-a"} {
			p.run(0, fmt.Sprintf("zankv-cdc changefeed create -c %s --sink-uri file://%s/%[1]s --key s* %[3]s",
				id, p.dir, options))
		}
		end := func(id string) event.Position {
			in, err := archive.Open(filepath.Join(p.dir, id), "default", 0, archive.ReadOptions{})
			p.must(err)
			last, err := in.LastEvent()
			p.must(err)
			return last
		}
		p.pass(20 * time.Second)
		p.run(0, "zankv-cdc changefeed query -c strict", "normal") // it begins with the first sync
		filled := end("strict")
		copies := func(id string) bool { return end(id) != filled }
		earlier := p.moment()
		p.outgrow()
		p.tear()
		within := p.moment()
		p.pass(20 * time.Second)
		p.run(0, "zankv-cdc changefeed query -c strict", "failed", "continue with the copied keys")
		p.run(0, "zankv-cdc changefeed query -c plain", "warning", "a full sync has copied keys from dc-far")
		p.run(0, "zankv-cdc changefeed query -c own", "normal")
		p.run(0, "zankv-cdc tail --table none --until 0s --from "+earlier, "the changes have a gap")
		if copies("strict") || !copies("plain") {
			p.Errorf("copied keys are in the strict sink: %t; in the plain one: %t", copies("strict"), copies("plain"))
		}
		if !p.offers(1, earlier) || p.offers(1, within) {
			p.Error("verify must offer the moments before the sync, and no later one")
		}
		p.a.Start(p.T)
		restore := "restore --dry-run --overwrite-peers --data backup --nodes " + p.a.GRPC + " --to "
		p.run(0, restore+earlier)
		p.run(1, restore+within, "may be inconsistent", "--before")
		p.run(1, restore+"latest", "may be inconsistent")

		// One acceptance covers both senders, and both of their snapshots.
		p.catchUp()
		p.run(0, "zankv-cdc changefeed accept-gap --no-confirm -c strict")
		p.each(p.a, func([3]string) string { return "set K:later 1" })
		p.catchUp()
		later := p.moment()
		p.pass(20 * time.Second)
		p.run(0, "zankv-cdc changefeed query -c strict", "normal")
		if !copies("strict") {
			p.Error("the strict sink lacks the copied keys")
		}
		if !p.offers(0, earlier) || p.offers(0, within) || !p.offers(0, later) {
			p.Error("verify must offer the moments on both sides of the sync, and none within it")
		}
		p.run(3, restore+within, "is inconsistent at that moment")
		p.run(0, restore+later)
		p.undo(3, "--command fullsync --from "+within, "only a part of the full sync")
		p.backUp()
		p.run(0, "zankv-cdc changefeed query -c archive-default", "normal")
	})
}

func TestSyncEndsDuringABackup(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		p.tear()
		p.a.Start(p.T)
		time.AfterFunc(time.Second, func() { p.sync(p.a, p.b, "1GB") })
		p.run(1, "backup --qps 0 --bytes-per-second 20000 --data-dir backup", "ended during the backup")
		p.run(0, "backup --qps 0 --data-dir backup --again")
	})
}

// A standby removes expired keys before its primary does. So the sync that begins the link back lacks some, and the
// primary's readers have missed no change.
func TestLinkBackWhileKeysExpire(t *testing.T) {
	withPair(t, 1, 1, func(p *pair) {
		p.sync(p.a, p.b, "1GB")
		p.pass(time.Minute)
		in := " --nodes " + p.a.GRPC
		p.run(0, "zankv-cdc changefeed create -c strict --on-gap fail --sink-uri file://"+p.dir+"/strict"+in)
		p.run(0, "backup --qps 0 --data-dir backup --archive file://"+p.dir+"/archive"+in)
		stored := func(c *virtual.Cluster) int64 { return c.Client(0).DBSize(p.Context()).Val() }
		lasting := stored(p.a)
		p.each(p.a, func(kind [3]string) string {
			return strings.ReplaceAll(kind[0], "K", "K:brief") + "; expire K:brief 20; hsetex K:f ex 20 fields 1 a 1"
		})
		p.pass(20 * time.Second)
		for began := time.Now(); stored(p.b) > lasting && time.Since(began) < time.Minute; {
			p.pass(100 * time.Millisecond)
		}
		if stored(p.a) == lasting || stored(p.b) != lasting {
			p.Fatalf("only the primary should have more than %d keys: %d and %d", lasting, stored(p.a), stored(p.b))
		}
		p.sync(p.b, p.a, "1GB")
		p.pass(2 * time.Minute)
		p.run(0, "zankv-cdc changefeed query -c strict"+in, "normal")
		p.run(0, "backup verify backup")
		if stored(p.a) != lasting {
			p.Errorf("the primary has %d keys, want %d", stored(p.a), lasting)
		}
	})
}
