package history

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedtest"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
)

// story has changes of many keys, and each kind of change of users:42.
func story() *feedtest.History {
	h := feedtest.NewHistoryOf(0)
	h.Set(2, "users:4", "another")
	h.Set(2, "users:42", "Ada\x1b[31m"+strings.Repeat("x", 200))
	add := func(m event.Mutation) {
		t := feedtest.StartTime + int64(len(h.Stamps())+1)*int64(time.Second)
		m.Version, m.Key = event.Version{Time: t, Cluster: 1}, keyOr42(m.Key)
		other := event.Mutation{Op: event.OpDel, Key: []byte("users:420"), Version: m.Version}
		h.Append(2, &event.Event{Time: t, Term: 2, Mutations: []event.Mutation{other, m}})
	}
	add(event.Mutation{Op: event.OpDel, Command: "rename"})
	add(event.Mutation{Op: event.OpHSet, Type: event.TypeHash, Count: 1, Elements: []event.Element{{Sub: []byte("age"), Value: []byte("37")}}, Command: "hincrby"})
	add(event.Mutation{Op: event.OpHDel, Type: event.TypeHash, Elements: []event.Element{{Sub: []byte("age")}}, Command: "hdel"})
	add(event.Mutation{Op: event.OpRange, Key: []byte("users:"), Value: []byte("users;"), Command: "flushdb"})
	add(event.Mutation{Op: event.OpRange, Key: []byte("users:420"), Command: "flushdb"})
	add(event.Mutation{Op: event.OpExpire})
	return h
}

func keyOr42(key []byte) []byte {
	if key == nil {
		return []byte("users:42")
	}
	return key
}

const (
	set   = "2026-11-21T10:00:02.000Z  2-2.0           set       =  \"Ada\\x1b[31m"
	later = `2026-11-21T10:00:03.000Z  2-3.1           del       the key is gone  by rename
2026-11-21T10:00:04.000Z  2-4.1           hset      age = "37"  by hincrby
`
	latest = `2026-11-21T10:00:05.000Z  2-5.1           hdel      age  the key is gone
2026-11-21T10:00:06.000Z  2-6.1           range     all keys in [users:, users;)  the key is gone  by flushdb
2026-11-21T10:00:08.000Z  2-8.1           expire    the key expired
`
)

func printed(t *testing.T, n *feedtest.Namespace, change func(*Config)) (text, remarks string) {
	t.Helper()
	var out, notes bytes.Buffer
	cfg := Config{Feed: feed.Config{Nodes: []string{n.Address}, Namespace: "default", GiveUp: time.Minute}, Key: []byte("users:42"), Remarks: &notes}
	change(&cfg)
	if err := Run(t.Context(), &out, cfg); err != nil {
		t.Fatal(err)
	}
	return out.String(), notes.String()
}

func TestText(t *testing.T) {
	n := feedtest.NewNamespace(t, story())
	first := "The log begins at 2026-11-21T10:00:01.000Z (2-1): that is the partition's first change.\n"
	got, _ := printed(t, n, func(*Config) {})
	rest, ok := strings.CutPrefix(got, first+set)
	if _, rest, _ = strings.Cut(rest, "\n"); !ok || rest != later+latest || len(got) > 1000 {
		t.Errorf("got\n%s", got)
	}
	if got, _ = printed(t, n, func(c *Config) { c.Full = true }); !strings.Contains(got, strings.Repeat("x", 200)+"\"\n") {
		t.Errorf("in full:\n%s", got)
	}
	if got, _ = printed(t, n, func(c *Config) { c.Limit = 3 }); got != first+"… 3 changes before these: --limit 0 shows all\n"+latest {
		t.Errorf("the newest 3:\n%s", got)
	}
	if got, _ = printed(t, n, func(c *Config) { c.Since = time.Unix(0, feedtest.StartTime+5e9) }); got != latest {
		t.Errorf("since a time:\n%s", got)
	}
	if got, _ = printed(t, n, func(c *Config) { c.Key = []byte("no one") }); got != first+"No change of \"no one\" was found. If the key exists, its last change is older.\n" {
		t.Errorf("no change:\n%s", got)
	}
}

// JSON has the lines of tail and nothing else.
func TestJSON(t *testing.T) {
	n := feedtest.NewNamespace(t, story())
	var want string
	for line := range strings.Lines(lines(t, n)) {
		if strings.Contains(line, `"key":"users:42"`) || strings.Contains(line, `"start":"users:"`) {
			want += line
		}
	}
	got, remarks := printed(t, n, func(c *Config) { c.JSON = true })
	if got != want || strings.Count(got, "\n") != 6 || !strings.HasPrefix(remarks, "The log begins at ") {
		t.Errorf("got\n%s\nwant\n%s\nremarks %s", got, want, remarks)
	}
}

// lines returns the log as an archive has it.
func lines(t *testing.T, n *feedtest.Namespace) string {
	t.Helper()
	format, err := tail.NewFormat(tail.Options{Format: "json"})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err = tail.Run(t.Context(), &out, tail.Config{Format: format, Partitions: []tail.Partition{{}}, Feed: feed.Config{Nodes: []string{n.Address}, Namespace: "default"}})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// The archive has what the log lost, and the log goes on where the archive ends.
func TestArchive(t *testing.T) {
	n := feedtest.NewNamespace(t, story())
	whole := strings.SplitAfter(lines(t, n), "\n")
	archived := func(count int) string {
		folder := t.TempDir()
		segment := filepath.Join(folder, "default-0", fmt.Sprintf("%020d-0.%012d-%06d.0-0-0.jsonl", 0, 1, 1))
		if err := os.Mkdir(filepath.Dir(segment), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(segment, []byte(strings.Join(whole[:count], "")), 0o644); err != nil {
			t.Fatal(err)
		}
		return folder
	}
	n.Replicas[0].Truncate(5) // keeps what follows 2-4
	without, _ := printed(t, n, func(*Config) {})
	if want := "The log begins at 2026-11-21T10:00:05.000Z (2-5): older changes aren't in it, --archive finds them in an archive.\n" + latest; without != want {
		t.Errorf("without the archive:\n%s", without)
	}
	// An archive doesn't tell that hdel removed the last field.
	for _, c := range []struct{ lines, missing int }{{2 + 2*2, 0}, {2 + 2*4, 0}, {2 + 2, 1}} {
		with, _ := printed(t, n, func(cfg *Config) { cfg.Archive = archived(c.lines) })
		if strings.Count(with, " users:42") != 0 || strings.Count(with, "Z  2-") != 6-c.missing || strings.Count(with, "is missing: ") != c.missing {
			t.Errorf("%d lines archived:\n%s", c.lines, with)
		}
		if !strings.HasPrefix(with, "The archive begins at 2026-11-21T10:00:01.000Z (2-1): that is the partition's first change.\n"+set) {
			t.Errorf("%d lines archived:\n%s", c.lines, with)
		}
	}
	whole[6] = "X" + whole[6]
	var out bytes.Buffer
	cfg := Config{Feed: feed.Config{Nodes: []string{n.Address}, Namespace: "default"}, Key: []byte("users:42")}
	cfg.Archive = archived(10)
	if err := Run(t.Context(), &out, cfg); !errors.Is(err, ErrDamaged) || !strings.HasSuffix(out.String(), latest) {
		t.Errorf("with damage at the archive's end: %v\n%s", err, &out)
	}
	since := time.Unix(0, feedtest.StartTime+3e9)
	if got, _ := printed(t, n, func(c *Config) { c.Archive, c.Since = archived(6), since }); !strings.HasSuffix(got, "\n"+later+latest) || strings.Contains(got, set) {
		t.Errorf("since a time in the archive:\n%s", got)
	}
}
