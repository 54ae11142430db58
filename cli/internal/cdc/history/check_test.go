package history

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

func TestDamageWithinArchive(t *testing.T) {
	n := feedtest.NewNamespace(t, story())
	all := strings.SplitAfter(lines(t, n), "\n")
	n.Replicas[0].Truncate(7)
	first, second, third := strings.Join(all[:6], ""), strings.Join(all[6:8], ""), strings.Join(all[8:], "")
	run := func(since time.Time, segments ...string) error {
		cfg := Config{
			Feed: feed.Config{Nodes: []string{n.Address}, Namespace: "default"}, Key: []byte("users:42"),
			Archive: t.TempDir(), Since: since,
		}
		err, bytes := os.Mkdir(cfg.Archive+"/default-0", 0o700), 0
		for i, text := range segments {
			name := fmt.Sprintf("%020d-2.%012d-%06d.%d-%d-%d.jsonl", []int{0, 4, 5}[i], 1, i+1, min(i, 1), i, bytes)
			if bytes = len(text); bytes > 0 {
				err = errors.Join(err, os.WriteFile(cfg.Archive+"/default-0/"+name, []byte(text), 0o600))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		return Run(t.Context(), io.Discard, cfg)
	}
	for name, text := range testkit.DamagedLines(first, "Ada") {
		// A repeated event is printed once.
		if err := run(time.Time{}, text, second, third); errors.Is(err, ErrDamaged) == (name == "doubled") {
			t.Errorf("%s: %v", name, err)
		}
		if err := run(time.Unix(0, feedtest.StartTime+6e9), text, second, third); err != nil {
			t.Errorf("%s before --since: %v", name, err)
		}
	}
	if err := run(time.Time{}, first, "", third); !errors.Is(err, ErrDamaged) {
		t.Errorf("a missing segment: %v", err)
	}
	if err := run(time.Time{}, "", second, third); err != nil {
		t.Errorf("after retention: %v", err)
	}
}
