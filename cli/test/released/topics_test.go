package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cli/test/processes"
)

// topics is a cluster with a topic of changes and one of states.
type topics struct {
	*testing.T
	*site
	programs processes.Binaries
	broker   string
	want     map[string]string
}

// TestGrownTopics continues topics that release 1.2.0 has grown, and lets them grow further.
//
//zankv:test release
func TestGrownTopics(t *testing.T) {
	testkit.NeedsProcess(t)
	t.Parallel()
	must(t, processes.SeeSources())
	current, err := processes.Build(false)
	must(t, err)
	last, err := processes.BuildRelease(plainLogRelease)
	must(t, err)
	last.Driver = current.Driver // only ctl: the driver itself is a part of the cluster's process
	broker, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: t.TempDir()})
	must(t, err)
	t.Cleanup(broker.Kill)
	s := &topics{t, newSite(t, "dc-a", last), last, broker.Addr(), map[string]string{}}
	for records, heartbeat := range map[string]string{"changes": "0", "state": "200ms"} {
		s.cdc("changefeed", "create", "--nodes", s.grpc(), "-c", records, "--records", records,
			"--heartbeat", heartbeat, "--sink-uri", s.uri(records))
	}
	s.write("first", 60)
	s.grow(4)
	s.write("second", 50)
	must(t, s.cluster.Stop(patient(t)))
	s.programs = current
	s.install(t, current)
	s.start(t)

	var remedy []string
	testkit.Eventually(t, "the growth's question", func() bool {
		remedy = strings.Fields(regexp.MustCompile(`zankv-cdc changefeed update .*`).FindString(s.tryGrow(8).Stdout))
		return len(remedy) > 0
	})
	s.cdc(remedy[1:]...)
	s.grow(8)
	s.write("third", 3) // most partitions write no line before they grow again
	s.grow(16)
	s.write("fourth", 30)
	remedy[slices.Index(remedy, "keep")] = "add"
	if _, err := processes.Output(patient(t), current.CDC, remedy[1:]...); !strings.Contains(fmt.Sprint(err), "final") {
		t.Errorf("another choice after the growth: got %v", err)
	}
	s.cluster.Kill()
	s.start(t)
	must(t, s.databases[0].FlushDB(t.Context()).Err())
	clear(s.want)
	s.write("fifth", 40)

	testkit.Await(t, "the states", func() error { return s.compare(s.read("state", 2)) })
	testkit.Await(t, "the changes", func() error {
		got := s.read("changes", 4)
		maps.DeleteFunc(got, func(_, value string) bool { return value != "fifth" })
		return s.compare(got)
	})
	must(t, s.compare(s.foldByExample()))
	var report verify.Report
	must(t, json.Unmarshal([]byte(s.cdc("verify", "--json", s.uri("changes"))), &report))
	var snapshots int64
	for _, p := range report.Partitions {
		snapshots += p.Snapshots
	}
	if snapshots != 4 {
		t.Errorf("got %d snapshots, want the 4 of the first growth", snapshots)
	}
}

func (s *topics) uri(topic string) string { return "kafka://" + s.broker + "/" + topic }

func (s *topics) cdc(args ...string) string {
	out, err := processes.Output(patient(s.T), s.programs.CDC, args...)
	must(s.T, err)
	return out
}

func (s *topics) write(value string, keys int) {
	for i := range keys {
		key := fmt.Sprint("k:", i)
		s.want[key] = value
		must(s.T, s.databases[0].Set(s.Context(), key, value, 0).Err())
	}
}

func (s *topics) tryGrow(partitions int, flags ...string) *processes.Outcome {
	grow := []string{"ctl", "namespace", "grow", "default", "--nodes", s.grpc(), "--partitions", fmt.Sprint(partitions)}
	out, err := processes.Run(patient(s.T), s.programs.Driver, append(grow, flags...)...)
	must(s.T, err)
	return out
}

// grow returns when the namespace has grown, and the changefeeds have begun in all its partitions.
func (s *topics) grow(partitions int) {
	await := func(partitions int, flags ...string) {
		testkit.Await(s.T, "no obstacle", func() error {
			if out := s.tryGrow(partitions, flags...); out.Code != 0 {
				return errors.New(out.Stdout + out.Stderr)
			}
			return nil
		})
	}
	await(partitions)
	await(2*partitions, "--dry-run")
}

func (s *topics) compare(got map[string]string) error {
	if !maps.Equal(got, s.want) {
		return fmt.Errorf("got %v, want %v", got, s.want)
	}
	return nil
}

// read returns the latest value of each key in a topic, which must have so many partitions.
func (s *topics) read(name string, partitions int) map[string]string {
	config, err := kafka.ParseURI(s.uri(name))
	must(s.T, err)
	topic, err := kafka.OpenTopic(s.Context(), config, "", "")
	must(s.T, err)
	defer topic.Close()
	ends, err := topic.Ends(s.Context())
	if must(s.T, err); len(ends) != partitions {
		s.Fatalf("topic %s has %d partitions, want %d", name, len(ends), partitions)
	}
	got, indexes := map[string]string{}, map[string]uint64{}
	for n, end := range ends {
		r := topic.Reader(uint32(n), end.First, end.End)
		for m, err := r.Next(s.Context()); err != io.EOF; m, err = r.Next(s.Context()) {
			must(s.T, err)
			switch key := string(m.Key); {
			case len(m.Value) == 0:
				delete(got, key)
			case m.Kind == message.State || m.Kind == message.Change && m.Position.Index > indexes[key]:
				var line struct{ Value string }
				must(s.T, json.Unmarshal(m.Value, &line))
				got[key], indexes[key] = line.Value, m.Position.Index
			}
		}
	}
	return got
}

func (s *topics) foldByExample() map[string]string {
	example, err := processes.BuildExample("kafka-consumer")
	must(s.T, err)
	out, err := processes.Output(patient(s.T), example,
		"--brokers", s.broker, "--topic", "changes", "--print", "fold", "--until-idle", "2s")
	must(s.T, err)
	got := map[string]string{}
	for line := range strings.Lines(out) {
		var entry struct{ Key, Value string }
		must(s.T, json.Unmarshal([]byte(line), &entry))
		got[entry.Key] += entry.Value
	}
	return got
}
