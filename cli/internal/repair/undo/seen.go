package undo

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/term"
)

// Seen describes the changes in and around a window. Times are in ns, and 0 for none. A nil Seen notes nothing.
type Seen struct {
	// Last is the time of the last selected change.
	Last int64
	// Before and After are those of the nearest changes outside the window that pass the filters.
	Before, After int64
	// Others counts the window's changes that don't pass them. Samples has a few of different tables or commands.
	Others  uint64
	Samples []Sample
	// FullSync is when a full sync last brought a key that may have changed within the window.
	FullSync int64
}

// Sample names a change.
type Sample struct {
	Command string
	Key     []byte
}

const mostSamples = 5

func (s *Seen) noteFullSync(at int64) {
	if s != nil {
		s.FullSync = max(s.FullSync, at)
	}
}

func (s *Seen) note(m *event.Mutation, at int64, passes, inside, early bool) {
	switch {
	case s == nil:
	case inside && passes:
		s.Last = max(s.Last, at)
	case inside:
		s.noteOther(m)
	case passes && early:
		s.Before = max(s.Before, at)
	case passes:
		s.After = min(cmp.Or(s.After, at), at)
	}
}

func (s *Seen) noteOther(m *event.Mutation) {
	table, _ := event.Table(m.Key)
	similar := func(other Sample) bool {
		of, _ := event.Table(other.Key)
		return other.Command == m.Command && bytes.Equal(of, table)
	}
	if s.Others++; len(s.Samples) < mostSamples && !slices.ContainsFunc(s.Samples, similar) {
		s.Samples = append(s.Samples, Sample{strings.Clone(m.Command), bytes.Clone(m.Key)})
	}
}

// Nearby returns sentences for an operator who has selected nothing.
func (s *Seen) Nearby() (lines []string) {
	if s.Others > 0 {
		var samples []string
		for _, one := range s.Samples {
			samples = append(samples, term.Plain(one.Command)+" of "+quoted(string(one.Key)))
		}
		lines = append(lines, fmt.Sprintf("the filters leave out %s of the window, such as %s",
			term.Count(s.Others, "change"), strings.Join(samples, ", ")))
	}
	if s.Before != 0 {
		lines = append(lines, "the last change before the window that passes the filters is at "+Instant(s.Before))
	}
	if s.After != 0 {
		lines = append(lines, "the first change after the window that passes the filters is at "+Instant(s.After))
	}
	if s.Before == 0 && s.After == 0 {
		lines = append(lines, "no change that was read before or after the window passes the filters")
	}
	return lines
}

// Instant returns a time in ns as --from and --until take it.
func Instant(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339Nano) }
