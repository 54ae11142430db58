package tail

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// Format prints the events of one partition. It is for one goroutine.
type Format interface {
	// Event appends an event's lines. shown is true if they include a mutation.
	Event(dst []byte, st *event.Stamp, ev *event.Event, names event.Names) (out []byte, shown bool, err error)
	// Heartbeat appends a line that says that everything up to a position was printed. time is the
	// server's time, in ns since 1970. Formats whose readers don't need the line append nothing.
	Heartbeat(dst []byte, last *event.Stamp, position event.Position, time int64) []byte
	// Passes reports whether the filter lets a mutation or a row of a snapshot through.
	Passes(st *event.Stamp, m *event.Mutation, names event.Names) (bool, error)
	// Snapshot appends the begin, a row or the end of a snapshot.
	Snapshot(dst []byte, l *event.Line, names event.Names) []byte
}

// Options say how events are printed.
type Options struct {
	// Format is json, text or debezium.
	Format string
	// Filter and Content select the mutations to print. With Digests, json and debezium print the
	// digests of the others.
	Filter  changefeed.Filter
	Content ContentFilter
	Digests bool
	// Prefixed puts the partition's number before each line of text.
	Prefixed bool
	// Namespace is the one that the user named. Text marks the lines of its further databases.
	Namespace string
	// PlainKeys is event.Lines.PlainKeys for json.
	PlainKeys bool
	// Matches, unless it is nil, records what Filter selects.
	Matches *Matches
}

// appenders are the formats, by name.
var appenders = map[string]func(dst []byte, st *event.Stamp, ev *event.Event, i int, names event.Names) []byte{
	"json": event.AppendJSON, "text": event.AppendText, "debezium": event.AppendDebezium,
}

// CheckFormat returns an error if there is no such format.
func CheckFormat(s string) error {
	if appenders[s] == nil {
		return fmt.Errorf("format %q: want json, text or debezium", s)
	}
	return nil
}

// NewFormat returns a function that makes a partition's format. It returns an error if the options
// are invalid.
func NewFormat(o Options) (func() Format, error) {
	if err := CheckFormat(o.Format); err != nil {
		return nil, err
	}
	if _, err := message.Compile(o.Filter, ""); err != nil {
		return nil, err
	}
	matches := cmp.Or(o.Matches, new(Matches))
	matches.watch(o.Filter, o.Content)
	return func() Format {
		f := &lines{line: appenders[o.Format], filter: o.Filter, digests: o.Digests, debezium: o.Format == "debezium"}
		f.matches, f.content = matches, o.Content
		if o.Format == "json" {
			f.json.PlainKeys = o.PlainKeys
			f.line = func(dst []byte, _ *event.Stamp, _ *event.Event, i int, names event.Names) []byte {
				return f.json.Append(dst, i, names)
			}
		}
		if o.Format != "text" {
			return f
		}
		return &text{lines: f, prefixed: o.Prefixed, namespace: o.Namespace}
	}, nil
}

// lines is a format for programs.
type lines struct {
	line     func(dst []byte, st *event.Stamp, ev *event.Event, i int, names event.Names) []byte
	filter   changefeed.Filter
	content  ContentFilter
	digests  bool
	debezium bool
	matches  *Matches

	matcher *message.Matcher // the compiled filter; nil until the first event names the cluster, and without a filter
	scratch event.Scratch
	json    event.Lines
}

func (l *lines) Passes(st *event.Stamp, m *event.Mutation, names event.Names) (bool, error) {
	if l.filter.IsZero() && l.content.IsZero() {
		return true, nil
	}
	if l.matcher == nil {
		matcher, err := message.Compile(l.filter, st.Cluster)
		if err != nil {
			return false, err
		}
		l.matcher = matcher
	}
	passes := l.matcher.Match(m, names) && l.content.Match(m)
	if passes {
		l.matches.note(m, names)
	}
	return passes, nil
}

func (l *lines) Event(dst []byte, st *event.Stamp, ev *event.Event, names event.Names) ([]byte, bool, error) {
	l.json.Begin(st, ev)
	shown, from := false, 0 // from is the first mutation after the last printed one
	for i := range ev.Mutations {
		passes, err := l.Passes(st, &ev.Mutations[i], names)
		switch {
		case err != nil:
			return dst, shown, err
		case passes:
			dst = l.leave(dst, st, ev, from, i, names)
			dst = l.line(dst, st, ev, i, names)
			shown, from = true, i+1
		}
	}
	return l.leave(dst, st, ev, from, len(ev.Mutations), names), shown, nil
}

// leave appends the digests of the mutations [from, to), which the filter has left out.
func (l *lines) leave(dst []byte, st *event.Stamp, ev *event.Event, from, to int, names event.Names) []byte {
	if !l.digests || from == to {
		return dst
	}
	digests := event.DigestsOf(ev.Mutations[from:to], names, &l.scratch)
	return event.AppendFiltered(dst, st, ev.Time, uint32(from), uint32(len(ev.Mutations)), digests)
}

func (l *lines) Heartbeat(dst []byte, last *event.Stamp, position event.Position, time int64) []byte {
	return event.AppendHeartbeat(dst, last, position, time, &l.scratch)
}

func (l *lines) Snapshot(dst []byte, line *event.Line, names event.Names) []byte {
	line.Debezium, line.Mutation.PlainKey = l.debezium, l.json.PlainKeys
	return event.AppendLine(dst, line, names)
}

// text is a format for people. It prints no digests.
type text struct {
	*lines
	// prefixed puts the partition's number before each line.
	prefixed  bool
	namespace string
}

// label names a partition: "0" in the namespace that the user named, "db1/0" in a further database.
func label(named, namespace string, partition uint32) string {
	if database, further := strings.CutPrefix(namespace, named+"_"); further && named != "" {
		return fmt.Sprintf("%s/%d", database, partition)
	}
	return strconv.FormatUint(uint64(partition), 10)
}

func (t *text) prefix(dst []byte, st *event.Stamp) []byte {
	if !t.prefixed {
		return dst
	}
	return fmt.Appendf(dst, "%-3s ", label(t.namespace, st.Namespace, st.Partition))
}

func (t *text) Snapshot(dst []byte, l *event.Line, names event.Names) []byte {
	return event.AppendLineText(t.prefix(dst, &l.Stamp), l, names)
}

func (t *text) Event(dst []byte, st *event.Stamp, ev *event.Event, names event.Names) ([]byte, bool, error) {
	shown := false
	for i := range ev.Mutations {
		passes, err := t.Passes(st, &ev.Mutations[i], names)
		if err != nil {
			return dst, shown, err
		}
		if !passes {
			continue
		}
		shown = true
		dst = t.line(t.prefix(dst, st), st, ev, i, names)
	}
	return dst, shown, nil
}

func (t *text) Heartbeat(dst []byte, _ *event.Stamp, _ event.Position, _ int64) []byte { return dst }
