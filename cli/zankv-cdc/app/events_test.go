package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/test/processes"
)

// workload has a command of each kind of change. %k is a key, %v a value and %i a small number.
const workload = `set %k %v|set %k %v px 100000000|append %k %v|setrange %k 3 %v|incr n|del %k|rename %k %k|copy %k %k replace|pexpire %k 200000000|persist %k|pexpireat %k 1
hset h%k %v %v|hset h%k %v %v|hincrby h%k n 1|hdel h%k %v|hset h f v g w|hdel h f|hexpire h 100000 fields 1 g|hexpire h%k 100000 fields 2 %v n|sadd s%k %v %v|sadd s%k %v|srem s%k %v|sunionstore s%k s%k s%k|zadd z%k %i %v|zadd z%k inf %v|zincrby z%k 0.1 %v|zrem z%k %v
rpush l%k %v %v %v|lpush l%k %v %v|rpush l%k %v|lpop l%k|rpop l%k|lset l%k 0 %v|linsert l%k after %v %v|lrem l%k 0 %v|ltrim l%k 1 -1
setbit b%k %i9000 1|setbit b%k 7 0|bitop not b%k b%k|xadd x%k * %v %v|xadd x%k * f %v|xtrim x%k maxlen 2|xgroup create x%k g%i 0 mkstream|xreadgroup group g%i c streams x%k >
json.set j%k $ {"a":%i,"b":["é"]}|json.numincrby j%k $.a 1|expire h%k 1000|expire l%k 100000|del l%k|del h%k|pexpireat h%k 1`

var workloadWords = []struct {
	name   string
	values []string
}{
	{"%k", []string{"a", "b", "users:1", "é", "\x00\xff"}},
	{"%v", []string{"", "x", "Ada", "é\u2028\"\\", "\xff\x00", strings.Repeat("long ", 300)}},
	{"%i", []string{"0", "1", "2", "3"}},
}

// writeAll runs random commands. Those that don't fit a key's type fail and change nothing.
func writeAll(t *testing.T, c *nodeCluster, rng *rand.Rand, n int) {
	t.Helper()
	batch := c.Pipeline()
	lines := strings.FieldsFunc(workload, func(r rune) bool { return r == '|' || r == '\n' })
	for i := range n {
		line := lines[rng.IntN(len(lines))]
		if i < len(lines) {
			line = lines[i]
		}
		args := words(line)
		for at, word := range args {
			for _, w := range workloadWords {
				word = strings.ReplaceAll(word.(string), w.name, w.values[rng.IntN(len(w.values))])
			}
			args[at] = word
		}
		batch.Do(t.Context(), args...)
		if i%50 == 49 || i == n-1 {
			_, _ = batch.Exec(t.Context())
		}
	}
}

// TestChangesForOthers checks all that other programs rely on to read changes, with lines of every
// kind: the JSON Schema, and the examples that fold changes into the content of the store.
func TestChangesForOthers(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 2)
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	writeAll(t, c, rng, 400)
	folder := t.TempDir()
	must(t, "changefeed create -c a --plain-keys --from snapshot --heartbeat 100ms --nodes "+c.grpc+" --sink-uri file://"+folder)
	must(t, "changefeed create -c b --table users --from earliest --nodes "+c.grpc+" --sink-uri file://"+t.TempDir())
	// what follows is to be archived as changes, not as a part of the snapshots
	testkit.Eventually(t, "past the snapshots", func() bool { return strings.Count(archivedLines(t, folder, 2), `"op":"snapshot-end"`) == 2 })
	if err := c.FlushDB(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	writeAll(t, c, rng, 400)
	for _, line := range []string{"set gone soon px 1", "hset due f v g w", "hpexpire due 1 fields 1 f"} {
		if err := c.Do(t.Context(), words(line)...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 { // both partitions get one
		if err := c.Set(t.Context(), fmt.Sprint("end:", i), "end", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	var archived string
	testkit.Eventually(t, "archived", func() bool {
		archived = archivedLines(t, folder, 2)
		return strings.Count(archived, `"value":"end"`) == 20 && strings.Contains(archived, `"op":"heartbeat"`) && strings.Contains(archived, `"op":"expire"`) && strings.Contains(archived, `"expired":true`)
	})
	log := must(t, "tail --nodes "+c.grpc)
	filtered := must(t, "tail --op set --nodes "+c.grpc)

	checkPlainKeys(t, must(t, "tail --plain-keys --nodes "+c.grpc))
	checkPlainKeys(t, archived)
	must(t, "verify file://"+folder)
	if strings.Contains(log, "base64-content") {
		t.Error("plain keys that nobody asked for")
	}

	checkSchema(t, log+archived+filtered+withoutContent(t, log))
	want := c.records(t, 2)
	if len(want) < 40 {
		t.Fatalf("only %d keys", len(want))
	}
	testkit.NeedsProcess(t)
	examples, err := processes.FoldExamples(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, line := range examples {
		for source, lines := range map[string]string{"the log, twice": log + log, "a snapshot and changes": archived} {
			got := folded(t, line, lines)
			for key := range want {
				if !reflect.DeepEqual(got[key], want[key]) {
					t.Errorf("%s of %s: %q is %.300v, want %.300v", name, source, key, got[key], want[key])
				}
			}
			if len(got) != len(want) {
				t.Errorf("%s of %s: %d keys, want %d", name, source, len(got), len(want))
			}
		}
	}
}

// checkPlainKeys checks that only keys that aren't UTF-8 are base64.
func checkPlainKeys(t *testing.T, lines string) {
	t.Helper()
	var p event.Parser
	var l event.Line
	for text := range strings.Lines(lines) {
		if err := p.Parse([]byte(text), &l); err != nil {
			t.Fatal(err)
		}
		if key := l.Mutation.Key; len(key) > 0 && utf8.Valid(key) && !strings.Contains(text, `"key":"`+string(key)+`"`) {
			t.Fatalf("key %q in %.400s", key, text)
		}
	}
	if !strings.Contains(lines, `"enc":"base64-content"`) {
		t.Error("no key has binary content")
	}
}

// Another cluster gets the effects of all commands, scripts and functions: by a full sync, and from the log.
func TestAllTypesReachAnotherCluster(t *testing.T) {
	a, b := newNodeCluster(t, "dc-a", 1), newNodeCluster(t, "dc-b", 3)
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	const body = `redis.call('xadd', KEYS[1], '*', 'n', redis.call('incr', 'calls')); return redis.call('json.set', 'last', '$', math.random(1000))`
	if err := a.FunctionLoad(t.Context(), "#!lua name=notes\nredis.register_function('note', function(KEYS) "+body+" end)").Err(); err != nil {
		t.Fatal(err)
	}
	write := func() {
		t.Helper()
		writeAll(t, a, rng, 400)
		if err := errors.Join(a.FCall(t.Context(), "note", []string{"called"}).Err(), a.Eval(t.Context(), body, []string{"evaluated"}).Err()); err != nil {
			t.Fatal(err)
		}
	}
	write()
	must(t, "changefeed create -c b --from snapshot --nodes "+a.grpc+" --sink-uri zankv://"+b.grpc)
	equal := func() bool { return reflect.DeepEqual(a.records(t, 1), b.records(t, 3)) }
	testkit.Eventually(t, "equal after the full sync", equal)
	write()
	testkit.Eventually(t, "equal after the changes", equal)
	if n := b.XLen(t.Context(), "called").Val(); n < 2 {
		t.Errorf("%d entries of the function's", n)
	}
}

func words(line string) (all []any) {
	for word := range strings.FieldsSeq(line) {
		all = append(all, word)
	}
	return all
}

// withoutContent returns the first line as a sink has it that can't take its content.
func withoutContent(t *testing.T, lines string) string {
	t.Helper()
	text, _, _ := strings.Cut(lines, "\n")
	var p event.Parser
	var l event.Line
	if err := p.Parse([]byte(text), &l); err != nil {
		t.Fatal(err)
	}
	l.Check, l.Large = l.Digest(p.Names, new(event.Scratch)), event.Large{Bytes: uint64(len(text)), Read: true}
	return string(event.AppendLine(nil, &l, p.Names))
}

// archivedLines returns what the archives of all partitions have.
func archivedLines(t *testing.T, folder string, partitions uint32) string {
	t.Helper()
	var all strings.Builder
	for n := range partitions {
		r, err := archive.Open(folder, "default", n, archive.ReadOptions{})
		if err != nil {
			return ""
		}
		lines := r.Lines()
		defer lines.Close()
		for {
			line, _, err := lines.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			all.Write(append(line, '\n'))
		}
	}
	return all.String()
}

// checkSchema checks that each line is valid, that the schema describes all its fields, and that
// every op came.
func checkSchema(t *testing.T, lines string) {
	t.Helper()
	const file = "../../../deployments/schemas/change.schema.json"
	schema, err := jsonschema.NewCompiler().Compile(file)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for text := range strings.Lines(lines) {
		line, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := schema.Validate(line); err != nil {
			t.Fatalf("%v\n%.1000s", err, text)
		}
		fields := line.(map[string]any)
		seen[fields["op"].(string)] = true
		for name := range fields {
			described := schema.Properties[name] != nil
			for _, kind := range schema.OneOf {
				described = described || kind.Ref.Properties[name] != nil && kind.Ref.Validate(line) == nil
			}
			if !described {
				t.Fatalf("the schema doesn't describe %s in %.1000s", name, text)
			}
		}
	}
	for _, op := range append(event.OpNames(), "filtered", "heartbeat", "snapshot-begin", "snapshot-end") {
		if !seen[op] {
			t.Errorf("no %s came", op)
		}
	}
}

// records returns the content of the store as records of state, by key.
func (c *nodeCluster) records(t *testing.T, partitions uint32) map[string]any {
	t.Helper()
	var all bytes.Buffer
	for n := range partitions {
		r, err := feed.OpenSnapshot(t.Context(), feed.SnapshotConfig{Nodes: []string{c.grpc}, Namespace: "default", Partition: n})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		var state event.Fold
		for {
			rows, _, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			state.Event(rows)
		}
		for _, key := range state.Keys() {
			record, _ := state.AppendState(nil, []byte(key), false)
			all.Write(append(record, '\n'))
		}
	}
	return parsed(t, all.Bytes())
}

// parsed returns records by their keys.
func parsed(t *testing.T, records []byte) map[string]any {
	t.Helper()
	all := map[string]any{}
	for text := range bytes.Lines(records) {
		var r map[string]any
		if err := json.Unmarshal(text, &r); err != nil {
			t.Fatalf("%v in %.300s", err, text)
		}
		all[fmt.Sprint(r["key"], r["key_encoding"])] = r
	}
	return all
}

func folded(t *testing.T, line []string, lines string) map[string]any {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	var out, problems bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(lines), &out, &problems
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, &problems)
	}
	return parsed(t, out.Bytes())
}
