package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// refused runs a command that must fail with this exit code and, in JSON on standard error, this
// error code.
func (f *feedOf) refused(t *testing.T, exit int, code string, args ...string) {
	t.Helper()
	done, err := f.Run(bounded(t), append(args, "--nodes", strings.Join(f.Nodes, ","), "--json")...)
	must(t, "run", err)
	var failure struct {
		Error struct{ Code, Message string }
	}
	if err := json.Unmarshal([]byte(done.Stderr), &failure); err != nil || done.Code != exit || failure.Error.Code != code || failure.Error.Message == "" || done.Stdout != "" {
		t.Errorf("%v: exit code %d, want %d and %s: %v\n%s%s", args, done.Code, exit, code, err, done.Stdout, done.Stderr)
	}
}

// ask runs a command that must succeed and decodes its output.
func (f *feedOf) ask(t *testing.T, into any, args ...string) {
	t.Helper()
	must(t, strings.Join(args, " "), f.Ask(bounded(t), into, args...))
}

// events counts the changes that the broker has. The test's own reader may lack the last ones.
func (f *feedOf) events(t *testing.T) (n int) {
	t.Helper()
	must(t, "the topic", eachMessage(bounded(t), f.source, func(m *message.Message) error {
		if m.Kind == message.Change {
			n++
		}
		return nil
	}))
	return n
}

// TestChangefeedLife takes a changefeed through an operator's commands. Each must do what it says,
// print JSON for scripts, and refuse invalid requests.
func TestChangefeedLife(t *testing.T) {
	t.Parallel()
	c, k := sharedCluster(t), sharedBroker(t)
	namespace(t, c, nsFeedLife, "--partitions", "2", "--replicas", "3")
	f := newFeed(t, c, k, nsFeedLife, "life", "", "--heartbeat", "500ms")
	f.refused(t, 6, "exists", "changefeed", "create", "-c", f.id, "--namespace", f.namespace, "--sink-uri", f.sink)
	f.refused(t, 4, "not-found", "changefeed", "query", "-c", "nobody")
	f.refused(t, 2, "invalid", "changefeed", "create", "-c", "bad", "--namespace", f.namespace, "--sink-uri", f.sink+"?acks=0")
	f.listed(t, 1)
	clients(t, c, nsFeedLife, 300)
	f.caughtUp(t)
	f.rests(t)
	f.changes(t)
	f.statistics(t)
	f.beginsAnew(t)
	f.goesBack(t)
}

func (f *feedOf) listed(t *testing.T, want int) {
	t.Helper()
	var list struct{ Changefeeds []robustness.Feed }
	f.ask(t, &list, "changefeed", "list", "--namespace", f.namespace)
	if len(list.Changefeeds) != want || want > 0 && list.Changefeeds[0].ID != f.id {
		t.Errorf("list names %+v, want %d", list.Changefeeds, want)
	}
}

// rests checks that no event arrives while the changefeed is paused, and all arrive after it
// resumes.
func (f *feedOf) rests(t *testing.T) {
	t.Helper()
	var q robustness.Feed
	f.ask(t, &q, "changefeed", "pause", "-c", f.id)
	if q.State != changefeed.Paused || q.Totals.Owned != 0 {
		t.Errorf("paused: %+v", q)
	}
	before := f.events(t)
	clients(t, f.cluster, f.namespace, 200)
	if after := f.events(t); after != before {
		t.Errorf("%d events came while it was paused", after-before)
	}
	f.ask(t, &q, "changefeed", "resume", "-c", f.id)
	f.caughtUp(t)
	if f.events(t) == before {
		t.Error("nothing came when it went on")
	}
}

// changes checks that settings that determine the sink's content can't change while the changefeed
// runs, and that others can.
func (f *feedOf) changes(t *testing.T) {
	t.Helper()
	var q robustness.Feed
	f.ask(t, &q, "changefeed", "update", "-c", f.id, "--bandwidth", "64MiB", "--heartbeat", "300ms", "--no-confirm")
	if q.Spec.BandwidthBytes != 64<<20 || time.Duration(q.Spec.Heartbeat) != 300*time.Millisecond {
		t.Errorf("updated: %+v", q.Spec)
	}
	f.refused(t, 6, "conflict", "changefeed", "update", "-c", f.id, "--sink-uri", f.sink+"-other", "--no-confirm")
	f.refused(t, 6, "conflict", "checkpoint", "set", "-c", f.id, "--partition", "all", "--position", "latest")
	clients(t, f.cluster, f.namespace, 100)
	f.caughtUp(t)
}

func (f *feedOf) statistics(t *testing.T) {
	t.Helper()
	var rates struct {
		ID         string
		Partitions []map[string]any
	}
	f.ask(t, &rates, "changefeed", "statistics", "-c", f.id, "--interval", "1s")
	if rates.ID != f.id || len(rates.Partitions) != 2 || rates.Partitions[1]["lag_entries"] == nil {
		t.Errorf("statistics: %+v", rates)
	}
	var report struct {
		Well     bool
		Findings []any
	}
	f.ask(t, &report, "doctor", "-c", f.id)
	if !report.Well {
		t.Errorf("doctor: %+v", report)
	}
}

// beginsAnew checks that a changefeed that is removed and created again continues at the end of its
// sink.
func (f *feedOf) beginsAnew(t *testing.T) {
	t.Helper()
	f.refused(t, 2, "unconfirmed", "changefeed", "remove", "-c", f.id)
	f.ask(t, nil, "changefeed", "remove", "-c", f.id, "--no-confirm")
	f.listed(t, 0)
	f.refused(t, 4, "not-found", "changefeed", "query", "-c", f.id)
	clients(t, f.cluster, f.namespace, 100)
	_, err := f.Create(bounded(t), f.id, f.namespace, f.sink)
	must(t, "create", err)
	clients(t, f.cluster, f.namespace, 100)
	f.equal(t)
}

// goesBack checks that a checkpoint that is set back replays the later events. verify reports this
// as a violation, and accepts it with --allow-replays.
func (f *feedOf) goesBack(t *testing.T) {
	t.Helper()
	var shown, set robustness.Feed
	f.ask(t, &shown, "changefeed", "pause", "-c", f.id)
	f.ask(t, &shown, "checkpoint", "show", "-c", f.id)
	f.ask(t, &set, "checkpoint", "set", "-c", f.id, "--partition", "1", "--position", "earliest")
	if set.Partitions[0].Position != shown.Partitions[0].Position || set.Partitions[1].Position == shown.Partitions[1].Position {
		t.Errorf("set back partition 1 of %+v: %+v", shown.Partitions, set.Partitions)
	}
	f.ask(t, nil, "changefeed", "resume", "-c", f.id)
	processes.Await(t, "the replay", func(ctx context.Context) error {
		done, err := f.Run(ctx, "verify", "--json", f.source)
		if err == nil && done.Code != 1 {
			err = fmt.Errorf("a replay passes strictly: %s", done.Stdout)
		}
		return err
	})
	f.until(t, "it comes on", func(q *robustness.Feed) bool {
		return q.Partitions[1].Position.Compare(shown.Partitions[1].Position) >= 0 && q.State == changefeed.Normal
	})
	report, err := f.Verify(bounded(t), f.source, "--allow-replays")
	must(t, "verify --allow-replays", err)
	t.Log(report)
}
