package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// forLargeValues lets a topic take values of 6 MB. Its readers need no setting.
const forLargeValues = "?topic-config.max.message.bytes=16777216"

// TestReaders lets other people's software copy a namespace by Kafka while a node and the
// broker are killed. Each copy must end with the store's content.
func TestReaders(t *testing.T) {
	t.Parallel()
	home := installedClients(t)
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 2, Replicas: 3})
	k := ownBroker(t, processes.KafkaOptions{})
	ctx := boundedForPrograms(t)

	store := plain(t, c.Nodes[2].Bound("default"))
	writeAllTypes(t, store, "before")
	for topic, flags := range map[string][]string{"changes": nil, "state": {"--records", "state"}, "envelope": {"--format", "debezium"}, "schemas": {"--format", "debezium", "--schemas", "--old-value"}} {
		_, err := operator(c).Create(bounded(t), topic, "default", "kafka://"+k.Addr()+"/"+topic+forLargeValues, flags...)
		must(t, "create", err)
		testkit.Await(t, "topic "+topic, func() error { return hasTopic(t.Context(), k, topic) })
	}
	database := startPostgres(t)
	connect := startConnect(t, home, k, database)
	copies := map[string]func(context.Context) (contents, error){
		"Flink SQL":                        startTable(t, home, k, "flink", "envelope"),
		"Kafka Streams":                    startTable(t, home, k, "streams", "state"),
		"Kafka Connect, files":             connect.file,
		"Kafka Connect, JDBC":              connect.envelope,
		"Debezium's ExtractNewRecordState": connect.flat,
		"kcat":                             func(ctx context.Context) (contents, error) { return kcat(ctx, k, "state") },
	}

	clients(t, c, "default", 300)
	for name, read := range copies {
		awaitCopy(ctx, t, name, func() error {
			got, err := read(t.Context())
			if _, begun := got["before:large"]; err == nil && !begun {
				err = errors.New("it hasn't begun")
			}
			return err
		})
	}
	c.Nodes[0].Kill()
	k.Kill()
	clients(t, c, "default", 300)
	must(t, "start the broker", k.Start(ctx))
	must(t, "start the node", c.Nodes[0].Start())
	clients(t, c, "default", 300)
	writeAllTypes(t, store, "after")
	must(t, "DEL", store.Del(bounded(t), "before:string", "before:hash", "before:bin\xff\x00").Err())
	must(t, "PEXPIRE", store.PExpire(bounded(t), "before:set", 1).Err())
	examples, err := processes.FoldExamples(ctx, t.TempDir())
	must(t, "the examples", err)
	for language, line := range examples {
		copies["the example in "+language] = func(ctx context.Context) (contents, error) { return foldTopic(ctx, k, "changes", line) }
	}
	for name, read := range copies {
		t.Run(name, func(t *testing.T) {
			awaitCopy(ctx, t, name, func() error {
				want, err := robustness.ReadStore(t.Context(), store.Options().Addr)
				if err != nil {
					return err
				}
				got, err := read(t.Context())
				if err != nil {
					return err
				}
				if strings.HasPrefix(name, "the example") { // they print a document in their own way
					got, want = withPlainDocuments(got), withPlainDocuments(want)
				}
				return differences(got, want)
			})
		})
	}
}

// awaitCopy waits until a reader has done its part. Each check reads a whole copy.
func awaitCopy(ctx context.Context, t *testing.T, name string, ask func() error) {
	t.Helper()
	must(t, name, wait.Until(ctx, processes.Sparingly(func(context.Context) error { return ask() })))
}

// writeAllTypes writes a key of each type, and content that is difficult for databases and
// formats.
func writeAllTypes(t *testing.T, c *redis.Client, prefix string) {
	t.Helper()
	binary, large := "\x00\xff\xfe\r\n\"\\\u2028é\x80", strings.Repeat("é\"<x>", 1<<20)
	for _, line := range [][]any{
		{"set", "string", "a\tb\n\"c\\"}, {"set", "empty", ""}, {"set", "nul", "a\x00b"}, {"set", "binary", binary}, {"set", "bin\xff\x00", binary}, {"set", "key\x00", "v"}, {"set", "large", large},
		{"hset", "hash", "f", "1", "", "", "nul\x00", "\x00"}, {"hset", "binaries", binary, binary}, {"rpush", "list", "b", "a", "", "b"}, {"sadd", "set", "b", "a", "é"},
		{"zadd", "zset", "1.5", "a", "-inf", "b", "inf", "c", "1e21", "d", "0.1", "e"}, {"xadd", "stream", "1-1", "f", "v", "f", "w"}, {"xadd", "stream", "2-0", "g", "\x00"},
		{"json.set", "document", "$", `{"b":[1,null,true,"é\u0000"],"a":{"x":1.5}}`}, {"setbit", "bits", "1000", "1"}, {"pfadd", "log", "a", "b"},
		{"set", "expires", "v", "px", "1"}, {"set", "later", "v", "exat", "4102444800"}, {"hset", "emptied", "f", "v"}, {"hdel", "emptied", "f"},
	} {
		line[1] = prefix + ":" + line[1].(string)
		done(t, c, line)
	}
}

// hasTopic returns an error if a topic isn't there yet.
func hasTopic(ctx context.Context, k *processes.Kafka, name string) error {
	config, err := kafka.ParseURI("kafka://" + k.Addr() + "/" + name)
	if err != nil {
		return err
	}
	topic, err := kafka.OpenTopic(ctx, config, "", "")
	if err == nil {
		topic.Close()
	}
	return err
}
