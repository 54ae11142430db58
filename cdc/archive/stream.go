package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sort"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// OpenStream opens the archive that a definition names, at a place in one of the cluster's
// partitions. It implements worker.OpenArchive. Errors are those of Reader.Events. An archive
// without the partition gives CodeLogCompacted too.
func OpenStream(ctx context.Context, spec *changefeed.Spec, cluster string, partition uint32, at changefeed.Place) (changefeed.Stream, error) {
	r, err := Open(spec.Archive, spec.Namespace, partition, ReadOptions{Cluster: cluster})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, lacks(fmt.Sprintf("the archive %s has nothing of %s",
			changefeed.ListedURI(spec.Archive), folderOf(spec.Namespace, partition)))
	}
	if err != nil {
		return nil, err
	}
	return r.Events(ctx, at)
}

func lacks(what string) error {
	return &changefeed.Error{Stage: changefeed.StageCompaction, Code: changefeed.CodeLogCompacted, Final: true, What: "archive: " + what,
		Action: "keep more in the archive; what is missing comes as a snapshot of the state"}
}

// Events returns a stream of the events after a place. Each event is complete and checked by its
// chain. At the archive's end the stream returns io.EOF, and the log continues after the last
// event. Errors are *changefeed.Error:
//
//   - CodeLogCompacted: the archive begins after the place, ends before it, or lost its own place
//     in the log.
//   - CodeHistory: the archive has another history.
//   - CodeDefinition: the archive was filtered, or the place is invalid.
//   - CodeCorrupt: the content was altered.
//
// If the place has a chain, damaged or unreadable segments before it don't matter.
func (r *Reader) Events(ctx context.Context, at changefeed.Place) (changefeed.Stream, error) {
	begin, err := parsePlace(at)
	if err != nil {
		return nil, badSource(err)
	}
	s := &stream{r: r, place: begin, lines: &Lines{r: r, next: r.find(begin.after)}}
	if err := s.ahead(ctx); err != nil && err != io.EOF {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// find returns the index of the last part that begins at or before a position.
func (r *Reader) find(p event.Position) int {
	// If the stream was rewound by hand, positions go back at the start of a segment. Everything
	// after p then follows the last part that begins at or before it.
	monotone := sort.SliceIsSorted(r.parts, func(i, j int) bool { return r.parts[i].after.Compare(r.parts[j].after) < 0 })
	if monotone {
		n := sort.Search(len(r.parts), func(i int) bool { return r.parts[i].after.Compare(p) > 0 })
		return max(n-1, 0)
	}
	for i := len(r.parts) - 1; i > 0; i-- {
		if r.parts[i].after.Compare(p) <= 0 {
			return i
		}
	}
	return 0
}

// place is where a stream begins.
type place struct {
	after event.Position
	chain event.Chain
	known bool // chain is valid
	// history is the history of after; zero if unknown.
	history event.History
	// If the start isn't given by after, the stream begins at the position from or at the time
	// since.
	from  event.Position
	since int64
}

func parsePlace(at changefeed.Place) (place, error) {
	p := place{after: at.After, chain: at.Chain, known: at.ChainKnown, history: at.History}
	if !p.after.IsZero() || at.From == "" || at.From == "earliest" {
		return p, nil
	}
	var named event.History
	var err error
	if p.from, named, err = event.ParsePositionOf(at.From); err == nil {
		p.history = cmp.Or(named, p.history)
		p.after = event.Position{Term: p.from.Term, Index: max(p.from.Index, 1) - 1}
		return p, nil
	}
	t, err := time.Parse(time.RFC3339Nano, at.From)
	if err != nil {
		return place{}, fmt.Errorf("archive: invalid start %q: want earliest, a position as 2-1041, or a time as "+
			"2026-11-21T10:00:00Z", at.From)
	}
	p.since = t.UnixNano()
	return p, nil
}

// stream is the changefeed.Stream of an archive.
type stream struct {
	r     *Reader
	place place
	lines *Lines
	where Where

	leadIn   leadIn
	asm      assembly
	ready    *changefeed.Item // the next item, if it was read ahead
	begun    bool             // an event was returned
	back     bool             // a rewound segment was read, so events may repeat
	lastRead event.Position   // the last event read
	chain    event.Chain      // the chain after passed
	reached  event.Position
	item     changefeed.Item
}

// Buffered returns true until the end, because reading the archive never has to wait.
func (s *stream) Buffered() bool { return s.ready != nil || s.lines.next < len(s.r.parts) }

// Close closes the stream.
func (s *stream) Close() error { return s.lines.Close() }

// ahead reads the first item, so that Events can report a wrong place at once.
func (s *stream) ahead(ctx context.Context) error {
	item, err := s.read(ctx)
	for s.place.known && s.leadIn.skips(err) {
		s.asm, s.lastRead = assembly{}, event.Position{}
		item, err = s.read(ctx)
	}
	if s.ready = item; err != nil && ctx.Err() == nil {
		return cmp.Or(s.leadIn.damage, err)
	}
	return err
}

// Next returns the next event, or a bookmark for a heartbeat.
func (s *stream) Next(ctx context.Context) (*changefeed.Item, error) {
	if item := s.ready; item != nil {
		s.ready = nil
		return item, nil
	}
	return s.read(ctx)
}

func (s *stream) read(ctx context.Context) (*changefeed.Item, error) {
	next := s.lines.Next
	if !s.begun {
		next = s.lines.nextOrSkip
	}
	for n := 0; ; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		line, where, err := next()
		if err == io.EOF {
			return nil, s.ended()
		}
		if err != nil {
			return nil, err
		}
		s.where = where
		whole, err := s.asm.add(line)
		if err != nil {
			return nil, s.broken(err)
		}
		if !whole {
			continue
		}
		item, err := s.take()
		if item != nil || err != nil {
			return item, err
		}
		s.leadIn.passed(&s.asm.line, &s.place)
	}
}

// ended returns io.EOF, or an error if the archive ends before the place.
func (s *stream) ended() error {
	if !s.begun && s.r.end.Compare(s.place.after) < 0 {
		return lacks(fmt.Sprintf("%s ends at %s, before %s", s.r.folder.path, s.r.end, s.place.after))
	}
	return io.EOF
}

func (s *stream) broken(err error) error {
	if problem, ok := errors.AsType[*changefeed.Error](err); ok {
		return problem
	}
	return corrupt("%s: %v", s.where, err)
}

// take handles a complete event, a heartbeat, or a line of a snapshot.
func (s *stream) take() (*changefeed.Item, error) {
	l := &s.asm.line
	switch h := l.Stamp.History; {
	case !h.Differs(s.place.history):
	case s.begun:
		return nil, lacks(fmt.Sprintf("%s continues with another history, %s, after %s",
			s.r.folder.path, h, s.lastRead))
	default:
		return nil, nil // written before the partition was recreated
	}
	switch l.Kind {
	case event.LineChange:
		return s.event()
	case event.LineHeartbeat:
		if err := unaltered(l); err != nil {
			return nil, s.broken(err)
		}
		return s.heartbeat(l)
	case event.LineFiltered:
		return nil, s.filtered(l)
	default:
		return nil, s.snapshot(l)
	}
}

// filtered refuses an event that lacks mutations, unless it comes before the place.
func (s *stream) filtered(l *event.Line) error {
	if !s.past(&l.Stamp, l.Time) {
		s.lastRead, s.chain, s.reached = l.Stamp.Position, l.Stamp.Chain, l.Stamp.Position
		return nil
	}
	return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeDefinition, Final: true,
		What:   fmt.Sprintf("archive: %s: mutations of event %s were left out by a filter: what wasn't archived can't be read from here", s.where, l.Stamp.Position),
		Action: "name an archive without a filter, or none: then a snapshot of the state takes its place"}
}

// unaltered checks the checksum of a line that stands alone.
func unaltered(l *event.Line) error {
	var alone event.Validator
	return alone.Line(l, nil)
}

// event returns the current event if it is after the place, and nil otherwise. It checks the order
// of all events, and proves the returned ones by their chains.
func (s *stream) event() (*changefeed.Item, error) {
	st, ev := &s.asm.stamp, &s.asm.event
	s.back = s.back || s.rewound()
	if s.back && s.repeated(st) {
		return nil, nil
	}
	if err := s.follows(st); err != nil {
		return nil, err
	}
	if !s.past(st, ev.Time) {
		s.lastRead, s.chain, s.reached = st.Position, st.Chain, st.Position
		return nil, nil
	}
	if err := s.first(st); err != nil {
		return nil, err
	}
	if !s.asm.verifyChain(s.chain) {
		return nil, s.mismatch(st)
	}
	s.begun = true
	s.lastRead, s.chain, s.reached = st.Position, st.Chain, st.Position
	s.item = changefeed.Item{Event: ev, Stamp: st, Names: s.asm.parser.Names, Position: st.Position}
	return &s.item, nil
}

// past reports whether an event is after the place.
func (s *stream) past(st *event.Stamp, time int64) bool {
	return st.Position.Compare(s.place.after) > 0 && st.Position.Compare(s.place.from) >= 0 && time >= s.place.since
}

// repeated reports whether an event was read before. A rewound archive has some events twice.
func (s *stream) repeated(st *event.Stamp) bool {
	return !s.lastRead.IsZero() && st.Position.Compare(s.lastRead) <= 0
}

func (s *stream) follows(st *event.Stamp) error {
	switch {
	case s.lastRead.IsZero() || st.Prev == s.lastRead:
		return nil
	case s.rewound():
		return lacks(fmt.Sprintf("%s leaves out what follows %s: its changefeed was set to continue after %s",
			s.r.folder.path, s.lastRead, st.Prev))
	default:
		return corrupt("%s: a gap: event %s names %s as the one before it, but that was %s", s.where, st.Position, st.Prev, s.lastRead)
	}
}

// rewound reports whether the current segment started at a place set by hand.
func (s *stream) rewound() bool { return s.r.parts[min(s.lines.next, len(s.r.parts)-1)].rewound }

// first checks that the first returned event continues from the place.
func (s *stream) first(st *event.Stamp) error {
	if s.begun {
		return nil
	}
	explicit := s.place.since == 0 && (s.place.known || !s.place.after.IsZero())
	if explicit && st.Prev.Compare(s.place.after) > 0 {
		return lacks(fmt.Sprintf("%s begins after %s, and lacks the events after %s",
			s.r.folder.path, st.Prev, s.place.after))
	}
	switch {
	case s.place.known && s.lastRead.IsZero():
		s.chain = s.place.chain
	case s.place.known && s.chain != s.place.chain:
		return history(s.where, s.lastRead, s.chain, s.place.chain)
	case s.lastRead.IsZero() && !st.Prev.IsZero():
		// The chain before this event is unknown. So the event is accepted without a proof, and the
		// next event's chain proves it.
		s.chain = event.Chain{}
		s.asm.trust()
	}
	return nil
}

func (s *stream) mismatch(st *event.Stamp) error {
	if !s.begun && s.place.known && s.lastRead.IsZero() {
		return history(s.where, st.Prev, event.Chain{}, s.place.chain)
	}
	return corrupt("%s: event %s: its content doesn't give its chain %s: it was altered", s.where, st.Position, st.Chain)
}

func history(at Where, p event.Position, has, want event.Chain) error {
	what := fmt.Sprintf("archive: %s: it has another history: at %s the changefeed's chain was %s", at, p, want)
	if !has.IsZero() {
		what += fmt.Sprintf(", here it is %s", has)
	}
	return &changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeHistory, Final: true, What: what,
		Action: "name the archive of this very cluster and namespace, or none: then a snapshot of the state takes its place"}
}

// heartbeat returns a bookmark if the heartbeat is after the place.
func (s *stream) heartbeat(l *event.Line) (*changefeed.Item, error) {
	if l.Stamp.Position.Compare(s.reached) <= 0 || l.Stamp.Position.Compare(s.place.after) <= 0 || !s.begun {
		return nil, nil
	}
	if l.Stamp.Prev != s.lastRead || l.Stamp.Chain != s.chain {
		return nil, corrupt("%s: heartbeat %s names %s as the last event, but that was %s", s.where, l.Stamp.Position, l.Stamp.Prev, s.lastRead)
	}
	s.reached = l.Stamp.Position
	s.item = changefeed.Item{Stamp: &s.asm.stamp, Names: s.asm.parser.Names, Position: l.Stamp.Position, Time: l.Time}
	return &s.item, nil
}

// snapshot skips snapshots up to the place. A snapshot after it is a gap in the archive.
func (s *stream) snapshot(l *event.Line) error {
	if l.Kind != event.LineSnapshotBegin {
		return nil
	}
	if err := unaltered(l); err != nil {
		return s.broken(err)
	}
	if l.Stamp.Position.Compare(s.place.after) > 0 && (s.begun || !s.place.after.IsZero()) {
		return lacks(fmt.Sprintf("%s lost its own position in the log after %s, and continues with a snapshot at %s",
			s.r.folder.path, l.Stamp.Prev, l.Stamp.Position))
	}
	s.lastRead, s.chain, s.reached = l.Stamp.Position, l.Stamp.Chain, l.Stamp.Position
	return nil
}
