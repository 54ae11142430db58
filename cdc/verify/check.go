package verify

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// checker checks the lines of a stream in order and builds the report. It may be used by one
// goroutine.
type checker struct {
	o          *Options
	report     *Report
	parser     event.Parser
	line       event.Line
	partitions map[id]*partition
	last       *partition // partition of the last line; usually the next line's, too
	readable   bool       // the last line could be parsed
	recent     recent
	streams    map[id]*stream // by ids without a cluster
	// oneWriter says that only a takeover lets another cluster write a partition, as in a Kafka topic.
	oneWriter bool
}

// id identifies a partition.
type id struct {
	cluster, namespace string
	number             uint32
}

// partition is the state of one partition's check.
type partition struct {
	id     id
	stream *stream
	expect Expect
	check  event.Validator
	found  Partition
	begun  bool // a line has come
	// history is the history of the last line that names one. snapshots counts the snapshots of
	// earlier histories.
	history   event.History
	snapshots int64
	// recent has no mutations at or before forgotten.
	forgotten event.Position
	// firstUnproved is the position of the first event that found.Unproved counts.
	firstUnproved event.Position
}

// where is the location of a line. The text is made only when it is needed.
type where interface {
	describe() (text string, line, offset int64)
}

const strayKept = 100

func newChecker(source string, o *Options) *checker {
	return &checker{o: o, report: &Report{Source: source}, partitions: map[id]*partition{}, streams: map[id]*stream{}}
}

// add checks a line. After an error the rest of the stream can't be checked.
func (c *checker) add(line []byte, at where) error {
	c.report.Lines++
	err := c.parser.Parse(line, &c.line)
	if c.readable = err == nil; !c.readable {
		return c.unreadable(line, err, at)
	}
	st := &c.line.Stamp
	p, err := c.partition(id{st.Cluster, st.Namespace, st.Partition})
	if err != nil {
		return err
	}
	p.check.AnyOrder = event.Reordered(line)
	if err := c.checkTakeover(p); err != nil {
		p.violated(err, st.Position, at)
	}
	p.add(c, at)
	return nil
}

func (c *checker) partition(k id) (*partition, error) {
	if c.last != nil && c.last.id == k {
		return c.last, nil
	}
	p := c.partitions[k]
	if p == nil {
		limit := cmp.Or(c.o.MaxPartitions, DefaultMaxPartitions)
		if len(c.partitions) >= limit {
			return nil, fmt.Errorf("verify: %s has more than %d partitions: check some of them at a time, or allow more", c.report.Source, limit)
		}
		p = newPartition(k, c.o)
		p.stream = c.streamOf(k)
		c.partitions[k] = p
	}
	c.last = p
	return p, nil
}

func newPartition(k id, o *Options) *partition {
	p := &partition{id: k, expect: o.expect(k.number), found: Partition{Cluster: k.cluster, Namespace: k.namespace, Partition: k.number, Verdict: OK}}
	p.check.AllowReplays = o.AllowReplays
	if p.expect.After != nil {
		p.history = p.expect.After.History
	}
	return p
}

// unreadable records a line that can't be parsed. It counts against its partition, if that can be
// recognized.
func (c *checker) unreadable(line []byte, err error, at where) error {
	problem := Problem{Promise: event.Reliable, What: "a line that can't be read: " + err.Error()}
	problem.locate(at)
	k, ok := guess(line)
	p := c.partitions[k]
	if !ok || p == nil {
		p = c.only()
	}
	if p == nil {
		problem.Position = position(line)
		c.stray(problem)
		return nil
	}
	problem.Position = p.near(line)
	p.found.Lines++
	p.fail(problem)
	return nil
}

// only returns the stream's partition if there is exactly one.
func (c *checker) only() *partition {
	if len(c.partitions) != 1 {
		return nil
	}
	for _, p := range c.partitions {
		return p
	}
	return nil
}

func (c *checker) stray(p Problem) {
	c.report.StrayLines++
	if len(c.report.Stray) < strayKept {
		c.report.Stray = append(c.report.Stray, p)
	}
}

// torn records a last line without a line feed.
func (c *checker) torn(line []byte, at where) {
	c.report.Lines++
	problem := Problem{What: fmt.Sprintf("the stream ends in the middle of a line, after %d bytes of it", len(line))}
	problem.locate(at)
	k, ok := guess(line)
	p := c.partitions[k]
	if !ok || p == nil {
		p = c.only()
	}
	if p == nil {
		p = newPartition(k, c.o)
		p.stream = c.streamOf(k)
		c.partitions[k] = p
	}
	problem.Position = p.near(line)
	p.found.Lines++
	if p.found.Verdict == OK {
		p.found.Verdict, p.found.Problem = Incomplete, &problem
	}
}

// near returns the position in a broken line, or else the last one that came.
func (p *partition) near(line []byte) event.Position {
	if at := position(line); !at.IsZero() {
		return at
	}
	return p.found.Reached
}

// position returns the position in a broken line, or zero if there is none.
func position(line []byte) event.Position {
	text, ok := field(line, `"position":"`, '"')
	at, err := event.ParsePosition(string(text))
	if !ok || err != nil {
		return event.Position{}
	}
	return at
}

// guess returns the partition that a broken line seems to belong to.
func guess(line []byte) (id, bool) {
	cluster, ok1 := field(line, `"cluster":"`, '"')
	namespace, ok2 := field(line, `"namespace":"`, '"')
	number, ok3 := field(line, `"partition":`, ',')
	n, err := strconv.ParseUint(string(number), 10, 32)
	return id{string(cluster), string(namespace), uint32(n)}, ok1 && ok2 && ok3 && err == nil
}

// field returns the text between a name and an end.
func field(line []byte, name string, end byte) ([]byte, bool) {
	i := bytes.Index(line, []byte(name))
	if i < 0 {
		return nil, false
	}
	rest := line[i+len(name):]
	n := bytes.IndexByte(rest, end)
	if n < 0 || n > 256 {
		return nil, false
	}
	return rest[:n], true
}

// add checks the checker's current line, which belongs to this partition.
func (p *partition) add(c *checker, at where) {
	l := &c.line
	p.found.Lines++
	if p.found.Problem != nil {
		p.found.Unchecked++
		return
	}
	if err := p.checkHistory(l, c.o.AllowReplays); err != nil {
		p.violated(err, l.Stamp.Position, at)
		return
	}
	p.begin(l)
	before, _ := p.check.Last()
	err := p.check.Line(l, c.parser.Names)
	if err == nil && c.o.AllowReplays {
		err = c.recent.check(p, l, c.parser.Names, before)
	}
	if err != nil {
		p.violated(err, l.Stamp.Position, at)
		return
	}
	p.count(l, before)
}

// checkHistory checks that a stream changes to another history only with a snapshot, which replaces
// everything before it. Positions start again there, and so does the check.
func (p *partition) checkHistory(l *event.Line, replays bool) error {
	h := l.Stamp.History
	if h == 0 || h == p.history {
		return nil
	}
	before := p.history
	p.history = h
	if before == 0 {
		return nil
	}
	if l.Kind != event.LineSnapshotBegin {
		return &event.Violation{Promise: event.Reliable, Position: l.Stamp.Position,
			What: fmt.Sprintf("it belongs to history %s, the earlier events to %s, and no snapshot lies between: "+
				"readers can't tell what they lack", h, before)}
	}
	p.found.Histories++
	p.restart(replays)
	return nil
}

// restart begins the check again, because the next line doesn't continue the positions so far.
func (p *partition) restart(replays bool) {
	p.snapshots += int64(p.check.Snapshots())
	p.countUnproved()
	p.check, p.forgotten = event.Validator{AllowReplays: replays, AnyOrder: p.check.AnyOrder}, event.Position{}
	p.found.Reached = event.Position{}
}

// begin determines from the first line and Expect where the stream begins.
func (p *partition) begin(l *event.Line) {
	if p.begun {
		return
	}
	p.begun = true
	st := &l.Stamp
	p.found.After, p.forgotten = st.Prev, st.Prev
	place := p.expect.After
	if place != nil && place.Position.Compare(p.forgotten) > 0 {
		p.forgotten = place.Position
	}
	if place == nil && st.Prev.IsZero() && l.Kind <= event.LineHeartbeat {
		place = &Place{ChainKnown: true}
	}
	// these lines name the chain
	p.found.Proved = l.Kind == event.LineHeartbeat || l.Kind == event.LineSnapshotBegin
	switch {
	case place != nil && place.ChainKnown:
		p.check.From(place.Position, place.Chain)
		p.found.Proved = true
	case place != nil && st.Prev != place.Position:
		// Without a chain the validator can't start at the place, but it can still find the gap.
		p.check.From(place.Position, event.Chain{})
	}
}

// count adds a correct line to the report.
func (p *partition) count(l *event.Line, before event.Position) {
	f := &p.found
	st := &l.Stamp
	again := st.Position.Compare(before) <= 0 && !before.IsZero()
	switch l.Kind {
	case event.LineHeartbeat:
		f.Heartbeats++
		if st.Position.Compare(f.Reached) > 0 {
			f.Reached = st.Position
		}
	case event.LineSnapshotRow:
		f.Rows++
	case event.LineChange:
		if !again {
			f.Mutations++
		}
		p.event(st, l.Seq+1 == l.Of, again)
	case event.LineFiltered:
		if !again {
			f.Filtered += int64(len(l.Digests))
		}
		p.event(st, int(l.Seq)+len(l.Digests) == int(l.Of), again)
	}
	f.Last, f.Chain = p.check.Last()
	f.Snapshots = p.snapshots + int64(p.check.Snapshots())
	if f.Last.Compare(f.Reached) > 0 {
		f.Reached = f.Last
	}
}

func (p *partition) event(st *event.Stamp, whole, again bool) {
	if !whole {
		return
	}
	if again {
		p.found.Replays++
		return
	}
	p.found.Events++
	if p.found.Events == 1 {
		p.found.First, p.found.After = st.Position, st.Prev
	}
}

// violated records an error of the validator.
func (p *partition) violated(err error, near event.Position, at where) {
	problem := Problem{Promise: event.Reliable, Position: near, What: err.Error()}
	if v, ok := errors.AsType[*event.Violation](err); ok {
		problem.Promise, problem.Position, problem.What = v.Promise, v.Position, v.What
	}
	problem.locate(at)
	p.fail(problem)
}

// fail records the first problem. Later lines aren't checked.
func (p *partition) fail(problem Problem) {
	if p.found.Problem == nil {
		p.found.Verdict, p.found.Problem = Violated, &problem
	}
}

func (p *Problem) locate(at where) {
	if at != nil {
		p.Where, p.Line, p.Offset = at.describe()
	}
}

// end finishes the report at the end of the stream.
func (c *checker) end() {
	for _, p := range c.partitions {
		p.end()
		c.report.Partitions = append(c.report.Partitions, p.found)
	}
	c.absent()
}

// countUnproved adds the validator's count to the report. Call it once for each validator.
func (p *partition) countUnproved() {
	n, first := p.check.Unproved()
	if p.found.Unproved == 0 {
		p.firstUnproved = first
	}
	p.found.Unproved += int64(n)
}

func (p *partition) end() {
	p.countUnproved()
	if p.found.Problem != nil || p.found.Successor != "" && p.found.Unproved == 0 {
		return
	}
	if v, ok := errors.AsType[*event.Violation](p.check.End()); ok {
		p.found.Verdict = Incomplete
		p.found.Problem = &Problem{Position: v.Position, What: v.What}
		return
	}
	if until := p.expect.Until; p.found.Reached.Compare(until) < 0 {
		p.found.Verdict = Incomplete
		p.found.Problem = &Problem{Position: p.found.Reached, What: fmt.Sprintf("the stream ends here, before %s", until)}
	} else if p.history.Differs(p.expect.UntilHistory) {
		p.found.Verdict = Incomplete
		p.found.Problem = &Problem{Position: p.found.Reached,
			What: fmt.Sprintf("the stream ends in history %s, and should reach %s of history %s", p.history, until, p.expect.UntilHistory)}
	} else if p.found.Unproved > 0 {
		p.found.Verdict = Incomplete
		p.found.Problem = &Problem{Position: p.firstUnproved, What: fmt.Sprintf("the content of %d events from here on "+
			"can't be proved: the chain covers the order of their fields, which sorting the JSON keys has lost. "+
			"All else is right; verify the lines as they were written", p.found.Unproved)}
	}
}

// absent reports partitions that should reach a position and never appeared.
func (c *checker) absent() {
	came := make(map[uint32]bool)
	for k := range c.partitions {
		came[k.number] = true
	}
	for number, e := range c.o.Expect {
		if !came[number] && !e.Until.IsZero() {
			c.report.Partitions = append(c.report.Partitions, Partition{Partition: number, Namespace: c.o.Namespace, Cluster: c.o.Cluster, Verdict: Incomplete,
				Problem: &Problem{What: fmt.Sprintf("partition %d has no events, but should reach %s",
					number, e.Until)}})
		}
	}
	if len(c.partitions) == 0 && !c.o.Default.Until.IsZero() {
		c.report.Partitions = append(c.report.Partitions, Partition{Namespace: c.o.Namespace, Cluster: c.o.Cluster, Verdict: Incomplete,
			Problem: &Problem{What: fmt.Sprintf("there are no events, but the stream should reach %s",
				c.o.Default.Until)}})
	}
}
