package states

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/cdc/statecheck"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/processes"
	cdc "github.com/zankv/zankv/cli/zankv-cdc/app"
	repair "github.com/zankv/zankv/cli/zankv-repair/app"
)

// world is a cluster, its broker, and a changefeed for each layout and format.
type world struct {
	*testing.T
	rng     *rand.Rand
	primary *pairtest.Side
	broker  *processes.Kafka
	dir     string
}

var feeds = []struct{ id, topic, options string }{
	{"plain", "plain", "--records state --table users,orders"},
	{"spread", "spread", "--format debezium --schemas --partitioner murmur2"},
	{"tables", "of.{table}", "--records state --drop-field users:*:secret"},
}

func newWorld(t *testing.T) *world {
	testkit.NeedsProcess(t)
	t.Parallel()
	w := &world{T: t, rng: rand.New(rand.NewPCG(testkit.Seed(t), 0)), dir: t.TempDir()}
	var err error
	w.broker, err = processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: w.dir})
	w.must(err)
	t.Cleanup(func() { w.broker.Kill() })
	w.primary = pairtest.NewSide(t, "dc-a", 2)
	w.do("hset users:first name ada secret 1")
	for _, f := range feeds {
		w.changefeed("create -c " + f.id + " --sink-uri " + w.uri(f.topic) + " " + f.options)
	}
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) uri(topic string) string { return "kafka://" + w.broker.Addr() + "/" + topic }

// do sends commands, which are separated by semicolons.
func (w *world) do(commands string) {
	w.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		if err := w.primary.Client.Do(w.Context(), args...).Err(); !errors.Is(err, redis.Nil) {
			w.must(err)
		}
	}
}

// run runs a command line, which must exit with a code, and returns its standard output.
func (w *world) run(code int, line string) string {
	w.Helper()
	var out, problems bytes.Buffer
	tool := cdc.New
	if strings.HasPrefix(line, "zankv-repair") {
		tool = repair.New
	}
	if got := program.Run(w.Context(), tool(strings.NewReader(""), &out, &problems), strings.Fields(line)); got != code {
		w.Fatalf("%s: exit code %d, want %d\n%s%s", line, got, code, &out, &problems)
	}
	return out.String()
}

func (w *world) changefeed(words string) {
	w.Helper()
	w.run(0, "zankv-cdc changefeed "+words+" --nodes "+w.primary.GRPC)
}

func (w *world) verify(code int, topic string, patience time.Duration) (r statecheck.Report) {
	w.Helper()
	line := fmt.Sprintf("zankv-cdc verify %s --json --nodes %s --wait %s", w.uri(topic), w.primary.GRPC, patience)
	w.must(json.Unmarshal([]byte(w.run(code, line)), &r))
	return r
}

// settle waits until all topics are equal to the store.
func (w *world) settle() {
	w.Helper()
	for _, f := range feeds {
		if w.verify(0, f.topic, testkit.Patience).Keys[statecheck.Equal] == 0 {
			w.Fatalf("topic %s has no key", f.topic)
		}
	}
}
