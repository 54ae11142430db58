// Package systemd tells systemd what a program does: that it has started, and how urgent each line of its log is.
// Without systemd it changes nothing.
package systemd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Started reports that a server has accepted its configuration. It needn't serve yet: the first node of a cluster
// can't, until the others have started.
func Started() {
	_, _ = daemon.SdNotify(false, daemon.SdNotifyReady) // after a failure, systemd ends the start with a timeout
}

// Priority is the prefix that gives a line its priority in the journal.
type Priority string

// The priorities, as in sd-daemon(3).
const (
	Error   Priority = "<3>"
	Warning Priority = "<4>"
	Info    Priority = "<6>"
	debug   Priority = "<7>"
)

var (
	// slogLevel finds the level in a line of package slog, as text or as JSON.
	slogLevel  = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]+","level":")(ERROR|WARN|INFO|DEBUG)`)
	priorities = map[string]Priority{"ERROR": Error, "WARN": Warning, "INFO": Info, "DEBUG": debug}
)

// Journal returns a writer of whole lines. If w leads to the journal, a line of package slog gets the priority of its
// level, and any other line the given one.
func Journal(w io.Writer, others Priority) io.Writer {
	f, ok := w.(*os.File)
	if !ok {
		return w
	}
	info, err := f.Stat()
	if err != nil {
		return w
	}
	if s := info.Sys().(*syscall.Stat_t); os.Getenv("JOURNAL_STREAM") != fmt.Sprintf("%d:%d", s.Dev, s.Ino) {
		return w
	}
	return journal{f, others}
}

type journal struct {
	to     io.Writer
	others Priority
}

func (j journal) Write(lines []byte) (int, error) {
	var out []byte
	for line := range bytes.Lines(lines) {
		priority := j.others
		if m := slogLevel.FindSubmatch(line); m != nil {
			priority = priorities[string(m[1])]
		}
		out = append(append(out, priority...), line...)
	}
	if _, err := j.to.Write(out); err != nil {
		return 0, err
	}
	return len(lines), nil
}
