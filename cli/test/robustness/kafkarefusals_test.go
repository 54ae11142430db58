package robustness

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/failure"
)

// refusal is a syncer's command line, and how it must end.
type refusal struct {
	source, target string
	code           int
	// says matches the cause and the remedy.
	says string
}

// refuses runs a syncer in a cluster's data centre. It must end with a line for the cause and one
// for the remedy, and change neither the cluster nor a topic whose name has the prefix.
func (w *world) refuses(c *centre, prefix string, r refusal) {
	t := c.t
	t.Helper()
	look := func() []any {
		list, err := c.operator().Run(patiently(t), "changefeed", "list", "--nodes", c.nodes(), "--json")
		succeeds(t, err)
		succeeds(t, list.Err())
		keys := c.client(namespace).DBSize(t.Context())
		succeeds(t, keys.Err())
		return []any{w.broker.ends(t, prefix), feedIDs.FindAllString(list.Stdout, -1), keys.Val()}
	}
	before := look()
	done, err := runAt(patiently(t), c.Site, c.CDC, "sync", "--source", r.source, "--target", r.target)
	succeeds(t, err)
	said := notices.ReplaceAllString(done.Stdout+done.Stderr, "")
	if done.Code != r.code || strings.Count(said, "\n") != 2 || !regexp.MustCompile(r.says).MatchString(said) {
		t.Errorf("%v\nwant exit code %d, and two lines with %q", done.Err(), r.code, r.says)
	}
	if after := look(); !reflect.DeepEqual(before, after) {
		t.Errorf("from %s to %s: offsets, changefeeds and keys were %v, and are %v", r.source, r.target, before, after)
	}
}

var (
	feedIDs = regexp.MustCompile(`"id": ?"[^"]+"`)
	notices = regexp.MustCompile(`.* level=INFO .*\n`)
)

// testRefusals gives producers and consumers topics that they must not use. TestThroughKafka/faults
// has the topic of another history.
func (w *world) testRefusals(t *testing.T) {
	b := w.broker
	f, g := w.start(t, "dc-f", 1, 2), w.start(t, "dc-g", 1, 1)
	succeeds(t, f.client(namespace).Set(t.Context(), "k", "v", 0).Err())
	producer := func(c *centre, topic string, code int, says string) {
		t.Helper()
		w.refuses(c, topic, refusal{c.nodes(), b.uri(topic), code, says})
	}
	consumer := func(c *centre, topic string, code int, says string) {
		t.Helper()
		w.refuses(c, topic, refusal{b.uri(topic), c.nodes(), code, says})
	}

	b.create(t, "lines", 1, "delete")
	b.write(t, "lines", `{"op":"set","key":"k","value":"v"}`)
	producer(f, "lines", failure.ExitConflict, "lines has another format.*\n.*name a topic")
	consumer(g, "lines", failure.ExitConflict, "lines has another format.*\n.*name a topic")

	b.create(t, "compacted.log.default", 2, "compact")
	producer(f, "compacted", failure.ExitConflict, "compacted.log.default is compacted.*\n.*new topic")
	b.create(t, "narrow.log.default", 1, "delete")
	producer(f, "narrow", failure.ExitConflict, "narrow.log.default.*\n.*--partitions 2")

	b.allow(t, "guarded", kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationRead,
		kmsg.ACLOperationCreate)
	b.create(t, "guarded", 1, "delete")
	producer(f, "guarded", failure.ExitUnavailable, "Write on topic guarded.*\n.*kafka-acls")

	p := f.produce(b.uri("taken"))
	testkit.Eventually(t, "the producer's first record", func() bool {
		ends := b.ends(t, "taken")["taken"]
		return len(ends) > 0 && ends[0] > 0
	})
	succeeds(t, p.Stop(patiently(t)))
	producer(g, "taken", failure.ExitConflict, "belongs to cluster dc-f.*\n.*of its own")
	consumer(f, "taken", failure.ExitUsage, "the target itself.*\n.*other cluster's topic")

	b.remove(t, "taken.log.default")
	b.create(t, "taken.log.default", 2, "compact")
	consumer(g, "taken", failure.ExitConflict, "taken.log.default is compacted.*\n.*new topic")
	b.remove(t, "taken.log.default")
	b.allow(t, "taken.acks", kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationRead)
	consumer(g, "taken", failure.ExitUnavailable, "Write on topic taken.acks.*\n.*kafka-acls")
}
