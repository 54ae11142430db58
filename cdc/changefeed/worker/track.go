package worker

import (
	"sync"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// track records how far a partition's stream is: the positions that the writer accepted, and the
// times of those that aren't durable yet. One goroutine adds to it, any goroutine may read.
type track struct {
	mu sync.Mutex
	// given is the last event or heartbeat that the writer accepted, event the last event.
	given event.Position
	event event.Position
	// seen is the position up to which the source delivered everything, bookmarks included. Nothing
	// from before seenTime is still to come.
	seen     event.Position
	seenTime int64
	// flowing says that an event or a bookmark was handled since the last restart or doubt.
	flowing bool
	samples samples
}

// samples holds runs of events that aren't durable yet, each with the position of its last event and the time of its
// first. It keeps as many as it has room for, evenly spread.
type samples struct {
	n      int
	every  int64 // least distance between samples, in ns
	points [64]struct {
		at   event.Position
		time int64
	}
}

// sampleEvery is the least distance between samples, in ns, while there is room.
const sampleEvery = int64(10e6)

func (s *samples) add(at event.Position, time int64) {
	if s.n == 0 {
		s.every = sampleEvery
	} else if time-s.points[s.n-1].time < s.every {
		s.points[s.n-1].at = at
		return
	}
	if s.n == len(s.points) {
		s.thin()
	}
	s.points[s.n].at, s.points[s.n].time = at, time
	s.n++
}

// thin joins the samples in pairs. New samples get the same distance as the remaining ones.
func (s *samples) thin() {
	s.every = max(2*s.every, 2*(s.points[s.n-1].time-s.points[0].time)/int64(s.n))
	for i := range len(s.points) / 2 {
		s.points[i].at, s.points[i].time = s.points[2*i+1].at, s.points[2*i].time
	}
	s.n = len(s.points) / 2
}

// drop removes the samples whose events are all durable.
func (s *samples) drop(durable event.Position) {
	i := 0
	for i < s.n && s.points[i].at.Compare(durable) <= 0 {
		i++
	}
	copy(s.points[:], s.points[i:s.n])
	s.n -= i
	if s.n < len(s.points)/4 {
		s.every = max(s.every/2, sampleEvery)
	}
}

// restart resets the track to a position up to which the sink has everything.
func (t *track) restart(at event.Position, time int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.given, t.event, t.seen, t.seenTime = at, at, at, time
	t.samples.n, t.flowing = 0, false
}

// doubt clears flowing, so that the sink counts as settled only after the next event or bookmark.
func (t *track) doubt() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.flowing = false
}

// addEvent records an event that the writer accepted, or the position after a snapshot.
func (t *track) addEvent(at event.Position, time int64) {
	t.mu.Lock()
	t.given, t.event, t.seen, t.seenTime = at, at, at, time
	t.flowing = true
	t.samples.add(at, time)
	t.mu.Unlock()
}

// addBookmark records a bookmark. given says that the writer accepted it as a heartbeat.
func (t *track) addBookmark(at event.Position, time int64, given bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen, t.seenTime, t.flowing = at, time, true
	if given {
		t.given = at
	}
}

func (t *track) last() event.Position {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.given
}

func (t *track) lastEvent() event.Position {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.event
}

// lag describes how far the sink is behind.
type lag struct {
	// position is the position up to which the sink lacks nothing. It may be a bookmark that the
	// sink wasn't told.
	position event.Position
	// since is the time before which the sink lacks nothing. pending says that events which the
	// writer accepted aren't durable yet.
	since   int64
	pending bool
	// settled says that the feed flows, and that all that the writer accepted is durable.
	settled bool
}

// lag compares the track with the sink's durable position.
func (t *track) lag(durable event.Position) lag {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.samples.drop(durable)
	l := lag{position: durable, since: t.seenTime, settled: t.flowing && durable.Compare(t.given) >= 0}
	if durable.Compare(t.event) >= 0 {
		if t.seen.Compare(durable) > 0 {
			l.position = t.seen
		}
		return l
	}
	l.pending = true
	if t.samples.n > 0 {
		l.since = t.samples.points[0].time
	}
	return l
}

// bounded reports whether the writer was given everything up to d. If the sink names a later
// position, another owner wrote there.
func (t *track) bounded(d changefeed.Reached) (changefeed.Reached, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return d, !d.Position.IsZero() && d.Position.Compare(t.given) <= 0
}
