package conformance

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command/commandtest"
)

var recording = flag.Bool("record", false, "first record the transcripts in testdata from the server of -current")

// TestTranscripts covers the commands that are newer than Debian's redis-server, with the recorded
// replies of a current Redis. valkey.txt has those of Valkey.
//
// A transcript is a file in testdata whose first line is "flushdb". After each command line comes its
// reply, quoted. "flushdb" begins a new case. To add a command line, leave its reply out and run
// `make conformance`.
func TestTranscripts(t *testing.T) {
	names, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(text), "flushdb\n") {
			continue
		}
		found = true
		t.Run(filepath.Base(name), func(t *testing.T) {
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			ofValkey := filepath.Base(name) == "valkey.txt"
			if *recording && ofValkey == strings.HasPrefix(filepath.Base(*currentServer), "valkey") {
				lines = record(t, name, lines)
			}
			replay(t, newLayer(t, false), lines)
		})
	}
	if !found {
		t.Fatal("testdata has no transcript")
	}
}

func replay(t *testing.T, ours Target, lines []string) {
	history := ""
	for i := 0; i < len(lines); i += 2 {
		if i+1 == len(lines) || !isReply(lines[i+1]) {
			t.Fatalf("line %d has no reply: run `make conformance`", i+1)
		}
		if lines[i] == "flushdb" {
			history = ""
		}
		history += lines[i] + "\n"
		if got := transcribe(ours, lines[i]); got != lines[i+1] {
			t.Errorf("got %s, want %s, after\n%s", got, lines[i+1], history)
		}
	}
}

// sinceEpoch matches the idle time of a released stream entry.
var sinceEpoch = regexp.MustCompile(`:\d{13}\r\n:`)

// transcribe returns the quoted reply to a command line.
func transcribe(to Target, line string) string {
	reply := string(to.Do(commandtest.Words(line)...))
	if strings.Contains(line, " claim ") {
		reply = sinceEpoch.ReplaceAllString(reply, ":NOW\r\n:")
	}
	return strconv.Quote(reply)
}

func isReply(line string) bool { return strings.HasPrefix(line, `"`) }

// record sends the command lines of a transcript to the current server, and writes the file again.
// It returns the new lines.
func record(t *testing.T, name string, lines []string) (recorded []string) {
	if *currentServer == "" {
		t.Fatal("-record needs -current")
	}
	redis := Dial(t, startRedis(t, *currentServer))
	for _, line := range lines {
		if line != "" && !isReply(line) {
			recorded = append(recorded, line, transcribe(redis, line))
		}
	}
	if err := os.WriteFile(name, []byte(strings.Join(recorded, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return recorded
}
