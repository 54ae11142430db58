package systemd

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
)

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "stream"))
	var s syscall.Stat_t
	if err != nil || syscall.Stat(f.Name(), &s) != nil {
		t.Fatal(err)
	}
	defer f.Close()
	t.Setenv("JOURNAL_STREAM", fmt.Sprint(s.Dev, ":", s.Ino+1))
	fmt.Fprintln(Journal(f, Error), "redirected")
	t.Setenv("JOURNAL_STREAM", fmt.Sprint(s.Dev, ":", s.Ino))
	w := Journal(f, Error)
	slog.New(slog.NewTextHandler(w, nil)).Info("text", "level", "ERROR")
	slog.New(slog.NewJSONHandler(w, nil)).Warn("JSON")
	fmt.Fprint(w, "one\ntwo\n")
	got, _ := os.ReadFile(f.Name())
	if !regexp.MustCompile(`^redirected\n<6>time=.*\n<4>\{.*\n<3>one\n<3>two\n$`).Match(got) {
		t.Errorf("%s", got)
	}
}
