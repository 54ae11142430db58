package matrix

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// grow lets a cluster's namespace grow, as soon as the dry run finds no obstacle. Any goroutine may call it.
func (w *world) grow(ctx context.Context, c *cluster, partitions int) error {
	ctx, cancel := context.WithTimeout(ctx, 2*testkit.Patience)
	defer cancel()
	deadline := time.Now().Add(testkit.Patience)
	run := func() error {
		done, err := processes.Run(ctx, w.Driver,
			"ctl", "namespace", "grow", namespace, "--nodes", c.grpc, "--partitions", strconv.Itoa(partitions), "--allow-spanning",
		)
		if err != nil {
			return err
		}
		if done.Code != 0 {
			return fmt.Errorf("%w\n%s", done.Err(), done.Stdout)
		}
		return nil
	}
	// A dry run can't wait out the obstacles: the full sync that another cluster's growth causes may begin after it.
	for {
		err := run()
		refused := err != nil && strings.Contains(err.Error(), "can't grow yet")
		if !refused || wait.For(ctx, 500*time.Millisecond) != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// topic returns a name in the broker or the bucket that the other story doesn't use.
func (tr *trip) topic(name string) string {
	if tr.story != nil && tr.story.between != nil {
		return "grown-" + name
	}
	return name
}

// byGrowth has each phase before a growth.
func byGrowth(tr *trip) end {
	must(tr.T, tr.grow(tr.Context(), tr.source(), 4))
	tr.reaches(tr.now(tr.source()), tr.story.before)
	tr.change()
	must(tr.T, tr.grow(tr.Context(), tr.source(), 8))
	return tr.now(tr.source())
}

// whileBothGrow ends with a switchover, which needs the links of both directions.
func whileBothGrow(tr *trip) end {
	a := tr.source()
	b, _ := tr.standby("dc-b")
	tr.caughtUp(b)
	tr.sync(b, a)
	must(tr.T, tr.grow(tr.Context(), b, 6))
	tr.expectRole(b, false)
	must(tr.T, tr.grow(tr.Context(), a, 4))
	tr.change()
	tr.reaches(tr.at(b.redis), tr.story.after)
	tr.await("diff finds nothing", func() error { return tr.try(tr.Repair, "diff", "--a", a.grpc, "--b", b.grpc).Err() })
	switchover := []string{"switchover", "--from", a.grpc, "--to", b.grpc, "--namespace", namespace, "--state", tr.file("state")}
	tr.await("the dry run", func() error { return tr.try(tr.Repair, append(switchover, "--dry-run")...).Err() })
	tr.do(tr.Repair, switchover...)
	far := tr.now(b)
	tr.expectRole(a, false)
	tr.expectRole(b, true)
	return far
}

// TestPositionsAcrossGrowths has one backup from before two growths, and readers with positions from then.
func TestPositionsAcrossGrowths(t *testing.T) {
	testkit.NeedsProcess(t)
	w := newWorld(t)
	a := w.cluster(t, "dc-a", 1)
	tr := &trip{T: t, world: w, story: &story{cluster: a}}
	type moment struct {
		time string
		want content
	}
	var moments []moment
	write := func(db int, removes ...any) {
		client := connect(a.redis, db)
		if len(removes) > 0 {
			must(t, client.Do(t.Context(), removes...).Err())
		}
		for i := range 40 {
			must(t, client.Set(t.Context(), fmt.Sprint("t:", len(moments), ":", i), i, 0).Err())
			must(t, client.RPush(t.Context(), fmt.Sprint("list:", i), len(moments)).Err())
		}
		want, err := read(t.Context(), a.redis)
		must(t, errors.Join(err, client.Close()))
		moments = append(moments, moment{time.Now().UTC().Format(time.RFC3339Nano), want})
	}
	write(0)
	archive := t.TempDir()
	dir := tr.backup("--archive", "file://"+archive)
	write(0, "FLUSHDB")
	must(t, w.grow(t.Context(), a, 2))
	write(0)
	write(3)
	write(0, "FLUSHDB")
	must(t, w.grow(t.Context(), a, 4))
	write(3, "DEL", "list:1")
	write(0, "DEL", "list:2")
	end := time.Now()

	for _, m := range []moment{moments[1], moments[3], moments[5], {"latest", moments[6].want}} {
		to := tr.target("dc-b")
		args := restoring(to, dir, "--to", m.time)
		tr.await("the archive reaches the moment", func() error { return tr.try(tr.Restore, append(args, "--dry-run")...).Err() })
		tr.do(tr.Restore, args...)
		tr.reaches(tr.now(to), m.want)
		to.Kill()
	}
	tr.do(tr.CDC, "verify", archive)
	for i := range 8 { // the keys end up in all four partitions
		said := tr.do(tr.CDC, "history", fmt.Sprint("list:", 10+i), "--nodes", a.grpc, "--database", "0",
			"--archive", "file://"+archive)
		if strings.Count(said, "rpush") != 4 || strings.Count(said, "The namespace grew") != 2 ||
			strings.Contains(said, "missing") || strings.Contains(said, "recreated") {
			t.Errorf("want four pushes and two growths:\n%s", said)
		}
	}
	tr.await("one range of moments from the backup on", func() error {
		var report struct{ Restorable []struct{ To time.Time } }
		said := tr.do(tr.Backup, "verify", "--json", dir)
		if err := json.Unmarshal([]byte(said), &report); err != nil || len(report.Restorable) != 1 || report.Restorable[0].To.Before(end) {
			return errors.New(said)
		}
		return nil
	})

	for _, old := range [][]string{
		{tr.CDC, "tail", "--nodes", a.grpc, "--partition", "0", "--from", "2-3"},
		{tr.CDC, "tail", "--nodes", a.grpc, "--from", moments[1].time},
	} {
		if done := tr.try(old[0], old[1:]...); done.Code == 0 || done.Stdout != "" || !strings.Contains(done.Stderr, "grew from 2 to 4") {
			t.Errorf("%q: exit code %d\n%.300s%s", old[1:], done.Code, done.Stdout, done.Stderr)
		}
	}
	diff := tr.try(tr.Repair, "diff", "--a", a.grpc, "--b", tr.target("dc-b").grpc,
		"--since", "0=2-3,1=2-3,2=2-3,3=2-3")
	if diff.Code != 1 || strings.Count(diff.Stderr, "compared in full") != 4 ||
		!strings.Contains(diff.Stderr, "240 differences") {
		t.Errorf("diff since an old position: exit code %d\n%s", diff.Code, diff.Stderr)
	}
	// A link's checkpoint may be the position at which the partitions begin, and loss reads from there.
	refusal := tr.try(tr.CDC, "tail", "--nodes", a.grpc, "--partition", "0", "--from", "2-3").Stderr
	start := regexp.MustCompile(`or after (\d+-\d+)`).FindStringSubmatch(refusal)[1]
	if got := tr.do(tr.CDC, "tail", "--nodes", a.grpc, "--partition", "0", "--from", start); !strings.Contains(got, `"list:`) {
		t.Errorf("from %s: %s", start, got)
	}
	client := connect(a.redis, 0)
	defer client.Close()
	if err := client.Do(t.Context(), "XREAD", "STREAMS", "__cdc__:default:0", "2-3").Err(); !strings.Contains(fmt.Sprint(err), "grew") {
		t.Errorf("XREAD: %v", err)
	}
}

// TestCompactedTopicAcrossGrowth expects the last record of each key, in the topic's only partition.
func TestCompactedTopicAcrossGrowth(t *testing.T) {
	testkit.NeedsProcess(t)
	w := newWorld(t)
	a := w.cluster(t, "dc-a", 1)
	tr := &trip{T: t, world: w}
	client := connect(a.redis, 0)
	defer client.Close()
	tr.do(tr.CDC, "changefeed", "create", "--nodes", a.grpc, "-c", "states",
		"--sink-uri", "kafka://"+tr.broker()+"/states?topic-config.cleanup.policy=compact")
	want := map[string]bool{}
	set := func(prefix string) {
		for i := range 30 {
			want[fmt.Sprint(prefix, i)] = true
			must(t, client.Set(t.Context(), fmt.Sprint(prefix, i), i, 0).Err())
		}
	}
	check := func() {
		tr.await("the live keys", func() error {
			got := map[string]bool{}
			for line := range strings.Lines(tr.do("kcat", "-C", "-e", "-q", "-b", tr.broker(), "-t", "states", "-f", "%p %k %S\n")) {
				f := strings.Fields(line)
				if got[f[1]] = true; f[0] != "0" {
					t.Fatalf("a record in another partition: %s", line)
				} else if f[2] == "-1" {
					delete(got, f[1])
				}
			}
			if !maps.Equal(got, want) {
				return fmt.Errorf("got %v", got)
			}
			return nil
		})
	}
	set("before")
	must(t, w.grow(t.Context(), a, 4))
	set("after") // these follow each partition's sweep
	check()
	must(t, client.FlushDB(t.Context()).Err())
	clear(want)
	set("last")
	check()
}

// streamName returns the name of a Redis stream or a NATS subject. A growth needs one that it doesn't change.
func (tr *trip) streamName() string {
	if tr.story != nil && tr.story.between != nil {
		return "{namespace}-{partition}"
	}
	return "{namespace}"
}
