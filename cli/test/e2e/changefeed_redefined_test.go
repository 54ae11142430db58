package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/message"
)

// A topic of state records follows each change of its definition, or the change is refused.
func TestRedefinedStateTopics(t *testing.T) {
	t.Parallel()
	c, k := sharedCluster(t), sharedBroker(t)
	namespace(t, c, nsRedefined, "--partitions", "2", "--replicas", "3")
	const keys = 20
	client, broker := plain(t, c.Nodes[0].Bound(nsRedefined)), fmt.Sprintf("kafka://%s/", k.Addr())
	for _, table := range []string{"a", "a9", "b"} {
		for n := range keys { // the first key is the table's prefix
			key := table + ":" + strings.Repeat("x", n)
			must(t, "HSET", client.HSet(t.Context(), key, "name", "n", "password", "clear").Err())
		}
	}
	ask := func(id, line string) error {
		line = strings.Replace(line, "create ", "create --namespace "+nsRedefined+" --sink-uri "+broker, 1)
		return operator(c).Ask(bounded(t), nil, strings.Fields("changefeed "+line+" -c "+id)...)
	}
	run := func(id string, lines ...string) {
		t.Helper()
		for _, line := range lines {
			must(t, line, ask(id, line))
		}
	}
	// await takes the number of keys in each table, and that of passwords.
	await := func(topic, want string) {
		t.Helper()
		testkit.Await(t, topic+" to have "+want, func() error {
			last, got := map[string]string{}, map[string]int{}
			err := eachMessage(bounded(t), broker+topic, func(m *message.Message) error {
				last[string(m.Key)] = string(m.Value)
				return nil
			})
			for key, value := range last {
				if table, _, _ := strings.Cut(key, ":"); value != "" {
					got[table]++
					got["clear"] += strings.Count(value, "clear")
				}
			}
			if err == nil && fmt.Sprint(got) != "map["+want+"]" {
				err = fmt.Errorf("it has %v", got)
			}
			return err
		})
	}
	const update, remove = "update --no-confirm ", "remove --no-confirm"
	for i, own := range []string{"--records state", "--partitioner murmur2"} {
		id := fmt.Sprint("redefined", i)
		create := "create " + id + " "
		refused := func(id, line string) {
			t.Helper()
			if err := ask(id, line); err == nil || !strings.Contains(err.Error(), "a new topic") {
				t.Fatalf("%s: %v", line, err)
			}
		}
		run(id, create+own+" --table b")
		await(id, "b:20 clear:20")
		run(id, update+"--table a,b")
		await(id, "a:20 b:20 clear:40")
		run(id, "pause", update+"--table a9", update+"--key a*")
		refused(id, update+"--format debezium")
		run(id, "resume")
		await(id, "a:20 a9:20 clear:40")
		run(id, remove)
		for _, other := range []string{own + " --format debezium", own + " --schemas", "--records changes",
			[]string{"--partitioner murmur2", "--records state"}[i]} {
			refused(id, create+other)
		}
		refused("another-id", create+own)
		run(id, create+own+" --table a,b --drop-field *:password,b:x --from latest")
		await(id, "a:20 b:19 clear:0")
		run(id, remove)
	}

	run("neighbour", "create redefined.{table} --table b")
	await("redefined.b", "b:20 clear:20")
	run("by-table", "create redefined.{table} --table a")
	await("redefined.a", "a:20 clear:20")
	run("by-table", update+"--table a9")
	await("redefined.a", "")
	await("redefined.a9", "a9:20 clear:20")
	await("redefined.b", "b:20 clear:20")
	run("neighbour", remove)
	run("by-table", remove)
}
