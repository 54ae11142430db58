// Package backward searches a partition's log from new to old, so that a recent change is found quickly in a long log.
//
// The log is read in stretches, each from old to new, and each twice as long as the one before. The oldest stretch is
// left to the caller. It may be longer on another replica, and an archive may precede it.
package backward

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

const firstMarks, mostMarks = 1, 256

// Search is one search. It is for one goroutine.
type Search struct {
	// Feed names the partition. Its From isn't used.
	Feed feed.Config
	// The search covers the times in [Since, Until). Zero sets no bound.
	Since, Until time.Time
	// Extent is that of the current stretch's reader.
	Extent feed.Extent

	end     event.Position // the newest event that is left; zero at first
	history event.History
	marks   uint32
}

// Covers reports whether an event lies in the stretches that were read, or after them.
func (s *Search) Covers(st *event.Stamp) bool {
	return !s.end.IsZero() && st.Position.Index > s.end.Index
}

// Next visits the events of the next stretch. If only the oldest one is left, it visits none and returns false.
func (s *Search) Next(ctx context.Context, visit func(*feed.Item)) (bool, error) {
	if s.marks == 0 && !s.Until.IsZero() {
		if found, err := s.skipLater(ctx); !found {
			return false, err
		}
	}
	s.marks = min(max(2*s.marks, firstMarks), mostMarks)
	reader, err := s.Connect(ctx, feed.Before(s.end, s.marks).Of(s.history))
	if err != nil {
		return false, err
	}
	defer reader.Close()
	if s.Extent = reader.Extent(); s.Extent.Start <= s.Extent.Oldest {
		return false, nil
	}
	start, _ := reader.Position()
	for at := start; s.end.IsZero() || at.Index < s.end.Index; at, _ = reader.Position() {
		item, err := reader.Next()
		switch {
		case errors.Is(err, io.EOF) && s.end.IsZero():
			s.end = start
		case err != nil:
			return false, err
		case item.Event == nil:
		case at == start && time.Unix(0, item.Event.Time).Before(s.Since):
			return false, nil
		default:
			s.history = item.Stamp.History
			visit(item)
		}
	}
	s.end = start
	return true, nil
}

// skipLater makes the search begin with the last event before Until, and reports whether the log has one.
func (s *Search) skipLater(ctx context.Context) (bool, error) {
	reader, err := s.Connect(ctx, feed.AtTime(s.Until))
	if problem, ok := errors.AsType[*feed.Error](err); ok && problem.Kind == feed.Compacted {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer reader.Close()
	for { // the replica may be behind, and the reader then continues at the leader
		s.end, _ = reader.Position()
		item, err := reader.Next()
		if errors.Is(err, io.EOF) || err == nil && item.Event != nil && item.Event.Time >= s.Until.UnixNano() {
			return !s.end.IsZero(), nil
		} else if err != nil {
			return false, err
		}
	}
}

// Connect returns a connected reader of the partition.
func (s *Search) Connect(ctx context.Context, from feed.From) (*feed.Reader, error) {
	s.Feed.From = from
	reader, err := feed.Open(ctx, s.Feed)
	if err != nil {
		return nil, err
	}
	if err := reader.Connect(); err != nil {
		_ = reader.Close() // it never fails
		return nil, err
	}
	return reader, nil
}
