package conformance

import (
	"flag"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command/commandtest"
)

var newerRedis = flag.String("newer-redis", "", "address of a Redis 8.6 that records its replies in testdata/fields.txt anew")

// The commands on fields that expire are newer than the redis-server of Debian 12. So testdata/fields.txt has the
// replies of Redis 8.6.2: after each command line comes its reply, quoted. "flushdb" begins a new case.
func TestFieldsThatExpire(t *testing.T) {
	const name = "testdata/fields.txt"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if *newerRedis != "" {
		record(t, name, lines, Dial(t, *newerRedis))
		return
	}
	ours, history := newLayer(t, false), ""
	for i := 0; i+1 < len(lines); i += 2 {
		if lines[i] == "flushdb" {
			history = ""
		}
		history += lines[i] + "\n"
		if got := strconv.Quote(string(ours.Do(commandtest.Words(lines[i])...))); got != lines[i+1] {
			t.Errorf("got %s, want %s, after\n%s", got, lines[i+1], history)
		}
	}
}

func record(t *testing.T, name string, lines []string, redis Target) {
	var out strings.Builder
	for _, line := range lines {
		if line != "" && line[0] != '"' {
			out.WriteString(line + "\n" + strconv.Quote(string(redis.Do(commandtest.Words(line)...))) + "\n")
		}
	}
	if err := os.WriteFile(name, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
