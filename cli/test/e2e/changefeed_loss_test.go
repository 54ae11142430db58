package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// A broker comes back without its last records. In every layout, the changefeed warns and its topic ends equal to the
// store, whether it was idle or paused. Changefeeds whose topics are whole don't warn.
//
//zankv:test system
func TestLostStateRecords(t *testing.T) {
	t.Parallel()
	c, dir := ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1, Drivers: 1}), t.TempDir()
	k, err := processes.StartKafka(bounded(t), processes.KafkaOptions{Dir: dir})
	must(t, "the broker", err)
	t.Cleanup(k.Kill)
	o, store, uri := operator(c), c.Nodes[0].Bound("default"), fmt.Sprintf("kafka://%s/", k.Addr())
	client := plain(t, store)
	set := func(value string) {
		for i := range 20 {
			done(t, client, []any{"set", fmt.Sprint("users:", i), value})
		}
	}
	var idle, paused, whole []string
	create := func(layout, suffix string, options ...string) {
		for prefix, ids := range map[string]*[]string{"cut-idle-": &idle, "cut-paused-": &paused, "whole-": &whole} {
			id := prefix + layout
			_, err := o.Create(bounded(t), id, "default", uri+id+suffix, append(options, "--records", "state")...)
			must(t, "create", err)
			*ids = append(*ids, id)
		}
	}
	awaitEqual := func(ids ...[]string) {
		t.Helper()
		want, err := robustness.ReadStore(bounded(t), store)
		must(t, "the store", err)
		for _, id := range slices.Concat(ids...) {
			testkit.Await(t, id, func() error {
				got, err := tableOf(bounded(t), uri+id+".users", jsonRow)
				if err == nil && !reflect.DeepEqual(got, want) {
					err = differences(got, want)
				}
				return err
			})
		}
	}
	each := func(ids []string, command string) {
		for _, id := range ids {
			must(t, command, o.Ask(bounded(t), nil, "changefeed", command, "-c", id))
		}
	}
	set("first")
	create("kept", ".users")
	awaitEqual(idle, paused, whole)
	_, err = processes.Output(bounded(t), built.Driver, "ctl", "namespace", "grow", "default", "--partitions", "2",
		"--nodes", c.Nodes[0].GRPC())
	must(t, "grow", err)
	create("default", ".users?topic-config.cleanup.policy=delete")
	create("murmur2", ".users", "--partitioner", "murmur2")
	create("tables", ".{table}")
	set("old")
	awaitEqual(idle, paused, whole)
	synced := segmentSizes(t, dir, "cut-")

	set("new")
	done(t, client, []any{"del", "users:1"})
	done(t, client, []any{"set", "users:brief", "1"})
	awaitEqual(idle, paused, whole)
	each(paused, "pause")
	k.Kill()
	for file, size := range synced {
		must(t, "the power cut", os.Truncate(file, size))
	}
	must(t, "the restart", k.Start(bounded(t)))
	awaitLossWarnings(t, o, idle)
	awaitEqual(idle)
	done(t, client, []any{"del", "users:brief"})
	each(paused, "resume")
	awaitLossWarnings(t, o, paused)
	awaitEqual(idle, paused, whole)

	for _, id := range slices.Concat(idle, paused) {
		removed := false
		must(t, id, eachMessage(bounded(t), uri+id+".users", func(m *message.Message) error {
			removed = removed || m.Kind == message.StateGone && string(m.Key) == "users:brief"
			return nil
		}))
		if !removed {
			t.Errorf("%s: a reader that has seen the lost records keeps a deleted key", id)
		}
	}
	for _, id := range whole {
		testkit.Await(t, "the doctor's report on "+id, func() error {
			var report json.RawMessage
			if f, _ := o.Query(bounded(t), id); f.Trouble != nil && f.Trouble.Code == changefeed.CodeSinkBehind {
				t.Fatalf("%s has lost nothing: %+v", id, f.Trouble)
			}
			err := o.Ask(bounded(t), &report, "doctor", "-c", id)
			if err == nil && strings.Contains(string(report), "topic-not-compacted") != (id == "whole-default") {
				err = errors.New(string(report))
			}
			return err
		})
	}
}

func awaitLossWarnings(t *testing.T, o *robustness.Operator, ids []string) {
	t.Helper()
	for _, id := range ids {
		testkit.Await(t, "a warning of "+id, func() error {
			f, err := o.Query(bounded(t), id)
			if err == nil && (f.State != changefeed.Warning || f.Trouble.Code != changefeed.CodeSinkBehind) {
				err = fmt.Errorf("it is %s: %+v", f.State, f.Trouble)
			}
			return err
		})
	}
}

// segmentSizes returns the sizes of a broker's segment files, for the topics with a prefix.
func segmentSizes(t *testing.T, dir, prefix string) map[string]int64 {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "data", "log", prefix+"*", "*.log"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no segments in %s: %v", dir, err)
	}
	sizes := map[string]int64{}
	for _, file := range files {
		info, err := os.Stat(file)
		must(t, "a segment", err)
		sizes[file] = info.Size()
	}
	return sizes
}
