package mainjob

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const archiveFeed = "archive-default"

// outage is a primary with a standby, a backup and its archive. The link and the archive are stopped.
type outage struct {
	*cluster
	standby         *cluster
	link            *processes.Process
	backup, archive string
	position        string // of the last write before the outage
}

func beginOutage(t *testing.T, configure processes.Configure) *outage {
	one := processes.Options{ClusterID: "dc-a", Nodes: 1, Replicas: 1, Partitions: 1, Configure: configure}
	o := &outage{cluster: start(t, one), backup: t.TempDir(), archive: "file://" + t.TempDir() + "?compression=zstd"}
	one.ClusterID = "dc-b"
	o.standby = start(t, one)
	run(t, 0, o.Repair, "close", "--nodes", o.standby.grpc)
	o.link = background(t, o.CDC, "sync", "--source", o.grpc, "--target", o.standby.grpc)
	o.takeBackup(t)
	o.replicate(t, "before")
	lines := run(t, 0, o.CDC, "tail", "--nodes", o.grpc, "--from", "earliest")
	o.position = regexp.MustCompile(`"position":"(\d+-\d+)"`).FindStringSubmatch(lines)[1]
	must(t, o.link.Stop(bounded(t)))
	o.changefeed(t, "pause", archiveFeed)
	return o
}

func (o *outage) takeBackup(t *testing.T) {
	run(t, 0, o.Backup, "-lookup", o.grpc, "-ns", o.Namespace, "-data_dir", o.backup, "--archive", o.archive)
}

// replicate writes a key, and waits until the standby has it.
func (o *outage) replicate(t *testing.T, key string) {
	must(t, o.client.Set(t.Context(), key, 1, 0).Err())
	testkit.Eventually(t, key+" in the standby", func() bool { return o.standby.client.Exists(t.Context(), key).Val() == 1 })
}

func (o *outage) diff(t *testing.T) *processes.Outcome {
	out, err := processes.Run(bounded(t), o.Repair, "diff", "--a", o.grpc, "--b", o.standby.grpc, "--since", o.position)
	if must(t, err); out.Code != 1 || strings.Count(out.Stdout, `"bulk:`) != bulkKeys {
		t.Errorf("diff --since: exit code %d, want 1 and %d keys\n%s%s", out.Code, bulkKeys, out.Stdout, out.Stderr)
	}
	return out
}

func (c *cluster) changefeed(t *testing.T, command, id string, args ...string) string {
	t.Helper()
	return run(t, 0, c.CDC, append([]string{"changefeed", command, "--nodes", c.grpc, "-c", id}, args...)...)
}

// awaitState waits until a changefeed has a state and, unless it has failed, all changes.
func (c *cluster) awaitState(t *testing.T, id, state string) {
	t.Helper()
	since := time.Now().UnixNano()
	must(t, c.client.Incr(t.Context(), "marker").Err())
	testkit.Await(t, id+" to be "+state, func() error {
		var got struct {
			State  string
			Totals struct{ Time int64 }
		}
		text := c.changefeed(t, "query", id, "--json")
		if must(t, json.Unmarshal([]byte(text), &got)); got.State != state || state != "failed" && got.Totals.Time < since {
			return fmt.Errorf("it is %s", text)
		}
		return nil
	})
}

const bulkKeys = 32

// writeBulk overwrites bulkKeys keys with a letter, until it has written so many MiB.
func (c *cluster) writeBulk(t *testing.T, mib int, letter string) {
	value := strings.Repeat(letter, 1<<20/bulkKeys)
	for range mib {
		p := c.client.Pipeline()
		for i := range bulkKeys {
			p.Set(t.Context(), fmt.Sprint("bulk:", i), value, 0)
		}
		_, err := p.Exec(t.Context())
		must(t, err)
	}
}

func wantText(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(got, part) {
			t.Errorf("want %q in:\n%s", part, got)
		}
	}
}

// TestLogOutlastsAnOutage writes 1 GiB with the default retention, while all consumers are stopped.
//
//zankv:test release
func TestLogOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	o := beginOutage(t, nil)
	broker, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: t.TempDir()})
	must(t, err)
	own(t, broker.Kill, broker.LogTail)
	topic := "kafka://" + broker.Addr() + "/changes"
	o.changefeed(t, "create", "kafka", "--sink-uri", topic)
	o.changefeed(t, "pause", "kafka")
	o.writeBulk(t, 512, "a")
	middle := time.Now().Format(time.RFC3339Nano)
	o.writeBulk(t, 512, "b")

	if out := o.diff(t); strings.Contains(out.Stderr, "in full") {
		t.Errorf("diff --since has lost its position: %s", out.Stderr)
	}
	wantText(t, run(t, 0, o.Repair, "status", "--clusters", o.grpc+","+o.standby.grpc),
		"default in dc-a reaches back to the first change", "changefeed/kafka may stand still for ")
	before, err := o.link.Output()
	must(t, err)
	must(t, o.link.Start())
	o.replicate(t, "after")
	if all, _ := o.link.Output(); regexp.MustCompile("full sync|lost its position").MatchString(strings.TrimPrefix(all, before)) {
		t.Errorf("the link didn't continue from its position:\n%s", all)
	}
	for id, sink := range map[string]string{"kafka": topic, archiveFeed: o.archive} {
		o.changefeed(t, "resume", id)
		o.awaitState(t, id, "normal")
		if out := run(t, 0, o.CDC, "verify", sink); strings.Contains(out, "snapshot") {
			t.Errorf("%s didn't continue from its position:\n%s", id, out)
		}
	}
	fresh := start(t, processes.Options{ClusterID: "dc-c", Nodes: 1, Replicas: 1, Partitions: 1})
	run(t, 0, o.Restore, "-lookup", fresh.grpc, "-data", o.backup, "--to", middle)
	if got, err := fresh.client.GetRange(t.Context(), "bulk:0", 0, 0).Result(); got != "a" {
		t.Errorf("the restored value begins with %q, %v; want a", got, err)
	}
}

// TestGapsAreShown follows an operator after an outage that was longer than the log.
//
//zankv:test release
func TestGapsAreShown(t *testing.T) {
	t.Parallel()
	o := beginOutage(t, func(_ int, c *config.Config) { c.WALRetainBytes, c.WALConsumerBytes = 1<<20, 16<<20 })
	o.changefeed(t, "create", "outbox", "--sink-uri", "file://"+t.TempDir(), "--table", "outbox", "--on-gap", "fail")
	o.changefeed(t, "pause", "outbox")
	for range 64 {
		must(t, o.client.RPush(t.Context(), "a-queue", incompressible(128<<10)).Err())
	}
	o.writeBulk(t, 64, "a")
	testkit.Eventually(t, "the loss of all positions", func() bool {
		out, err := processes.Run(bounded(t), o.CDC, "doctor", "--nodes", o.grpc)
		return err == nil && strings.Contains(out.Stdout, "outbox has lost its position")
	})
	wantText(t, o.diff(t).Stderr, "default-0 in dc-a has dropped position "+o.position, "compared in full")

	o.changefeed(t, "resume", "outbox")
	o.changefeed(t, "resume", archiveFeed)
	o.awaitState(t, "outbox", "failed")
	wantText(t, o.changefeed(t, "query", "outbox"), "changes that the sink lacks", "accept-gap -c outbox")
	o.changefeed(t, "accept-gap", "outbox", "--no-confirm")
	o.awaitState(t, "outbox", "normal")

	o.awaitState(t, archiveFeed, "warning")
	wantText(t, run(t, 1, o.CDC, "doctor", "--nodes", o.grpc, "-c", archiveFeed), "until the next backup can be restored")
	o.takeBackup(t)
	o.awaitState(t, archiveFeed, "normal")

	slow := background(t, o.CDC, "sync", "--source", o.grpc, "--target", o.standby.grpc, "--bandwidth", "256KiB", "--redefine")
	testkit.Eventually(t, "a part of the list", func() bool { return o.standby.client.LLen(t.Context(), "a-queue").Val() > 0 })
	slow.Kill()
	wantText(t, run(t, 1, o.Repair, "status", "--clusters", o.grpc+","+o.standby.grpc), "default of dc-b isn't consistent")
	o.Kill()
	failover := []string{"failover", "--to", o.standby.grpc, "--from-nodes", o.grpc, "--state", t.TempDir() + "/failover.json"}
	for _, want := range []struct {
		force, text string
		code        int
	}{{"false", "dc-b stays closed", 3}, {"true", `a part of key "a-queue"`, 7}} {
		out, err := processes.Run(bounded(t), o.Repair, append(failover, "--force="+want.force)...)
		must(t, err)
		if wantText(t, out.Stdout+out.Stderr, want.text); out.Code != want.code {
			t.Errorf("%s: exit code %d, want %d", out.Line, out.Code, want.code)
		}
	}
}

func incompressible(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return b
}
