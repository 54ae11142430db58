package audit

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		NewStream(&out).Record(Entry{
			Who: "ann\n{\"who\":\"<bob>\"}\x1b", From: "10.1.0.7:1", What: "POST /x",
			Details: map[string]string{"Password": "p", "token": ""}, Error: "open https://u:p@host/key?k=v failed",
		})
		want := `{"time":"2000-01-01T00:00:00.000Z","who":"ann\n{\"who\":\"<bob>\"}\u001b","from":"10.1.0.7:1",` +
			`"what":"POST /x","details":{"Password":"(hidden)","token":""},"error":"open https://host failed"}` + "\n"
		if out.String() != want {
			t.Errorf("got  %swant %s", out.String(), want)
		}
	})
}

func TestClean(t *testing.T) {
	maxText := wholeEntry.text
	for text, want := range map[string]string{
		"kafka://a:1,b:2/topic?password=x":   "kafka://a:1,b:2",
		"redis://u:p/w@rd@host:1/s":          "redis://host:1",
		"nats://host/s?secret=x@y":           "nats://(hidden)",
		"file:///backup/archive?k=v":         "file:///backup/archive",
		strings.Repeat("a", maxText-1) + "é": strings.Repeat("a", maxText-1) + "…",
	} {
		if got := wholeEntry.clean(text); got != want {
			t.Errorf("%.60q: got %.60q, want %.60q", text, got, want)
		}
	}
}

func TestRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "logs", "audit.log")
	l, err := Open(path, t.Errorf)
	if err != nil {
		t.Fatal(err)
	}
	l.maxBytes = 100 // one line
	for i := range 6 {
		l.Record(Entry{What: strconv.Itoa(i)})
	}
	files, _ := filepath.Glob(path + "*")
	got := ""
	for _, file := range files {
		var e Entry
		text, _ := os.ReadFile(file)
		if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 || json.Unmarshal(text, &e) != nil {
			t.Errorf("%s: %v, %v, %q", file, info, err, text)
		}
		got += e.What
	}
	if got != "5432" {
		t.Errorf("%q hold the entries %s, want 5432", files, got)
	}
}

func TestALineThatCantBeWrittenIsLogged(t *testing.T) {
	dir, logged := filepath.Join(t.TempDir(), "logs"), ""
	l, err := Open(filepath.Join(dir, "audit.log"), func(_ string, args ...any) { logged = args[3].(string) })
	if err != nil || os.RemoveAll(dir) != nil {
		t.Fatal(err)
	}
	if l.Record(Entry{What: "drain"}); !strings.Contains(logged, `"what":"drain"`) {
		t.Errorf("the process's log has %q", logged)
	}
}

func TestRefusalsAreBounded(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var out strings.Builder
		l, long := NewStream(&out), strings.Repeat("x", 5000)
		for _, c := range []struct {
			prefix, suffix string
			lines          int
		}{
			{"10.0.0.1:", "", linesPerAddress}, {"10.0.1.", ":1", linesForAll},
		} {
			for i := range 200 {
				l.RecordLimited(Entry{From: c.prefix + strconv.Itoa(i) + c.suffix, What: long})
			}
			if got := strings.Count(out.String(), "\n"); got != c.lines || out.Len() > 300*got {
				t.Errorf("from %s: %d lines of %d bytes, want %d short ones", c.prefix, got, out.Len(), c.lines)
			}
		}
		out.Reset()
		l.Record(Entry{What: "a change"})
		time.Sleep(quotaPeriod)
		l.RecordLimited(Entry{From: "10.0.0.1:1"})
		if got := out.String(); !strings.Contains(got, "a change") || !strings.Contains(got, `"omitted":180}`) {
			t.Errorf("got %s", got)
		}
	})
}
