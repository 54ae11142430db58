package feed

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// StartSource is a Source that keeps its partition's first state for a while after a growth.
type StartSource interface {
	// OpenStart is OpenState for that state. It fails with ErrNoStart if the replica doesn't have it.
	OpenStart() (StateReader, error)
}

// ErrNoStart means that a replica doesn't have its partition's first state. Another one may.
var ErrNoStart error = &Error{Kind: Elsewhere, What: "feed: the replica doesn't keep the state at the growth"}

// allLackStart reports whether every replica has answered ErrNoStart. One that is still being opened may have the
// state. Only an error's kind and text cross the network.
func allLackStart(answers []error) bool {
	return !slices.ContainsFunc(answers, func(err error) bool {
		return !strings.Contains(err.Error(), ErrNoStart.Error())
	})
}

// followGrowth returns an error if a request starts in the partitions that the namespace had before it grew. One that
// starts at the growth's own position starts after it, because no event is there.
func (s *subscription) followGrowth(st *State) error {
	g := st.Growth
	if g == nil {
		return nil
	}
	var start event.Position
	switch from := s.req.From.(type) {
	case *feedpb.SubscribeRequest_After:
		start = from.After.GetPosition().Event()
	case *feedpb.SubscribeRequest_At:
		if start = from.At.Event(); start == g.Start {
			s.req.From = &feedpb.SubscribeRequest_After{After: &feedpb.Resume{Position: from.At, History: s.req.History}}
		}
	case *feedpb.SubscribeRequest_Time:
		if from.Time < g.Time {
			return outgrown(s.name(), "that time", st)
		}
	}
	if g.Ended(start) {
		return outgrown(s.name(), "position "+start.String(), st)
	}
	return nil
}

func outgrown(name, wanted string, st *State) *Error {
	return &Error{Kind: Mismatch, History: st.History, Grown: st.Growth.Time,
		What: fmt.Sprintf("feed %s: %s is from before %s, and its keys lie in other partitions: start each partition "+
			"from a snapshot, or after %s if you have all earlier changes", name, wanted, st.Growth, st.Growth.Start)}
}
