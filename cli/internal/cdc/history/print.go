package history

import (
	"bufio"
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// moment returns a time in a form that --since and tail's --from accept.
func moment(ns int64) string { return time.Unix(0, ns).UTC().Format("2006-01-02T15:04:05.000Z") }

// begins says, at the first line, from when on the history is known.
func (r *run) begins(source string, l *event.Line) {
	if r.begun {
		return
	}
	r.begun = true
	what := "older changes aren't in it"
	switch {
	case l.Kind == event.LineSnapshotBegin:
		what = "with the state of that time"
	case l.Stamp.Prev.IsZero():
		what = "that is the partition's first change"
	case source == "log" && r.Archive == "":
		what += ", --archive finds them in an archive"
	}
	r.remark("The %s begins at %s (%s): %s.", source, moment(l.Time), l.Stamp.Position, what)
}

// remark prints a sentence about the history itself.
func (r *run) remark(format string, args ...any) {
	if r.JSON {
		fmt.Fprintf(r.Remarks, format+"\n", args...)
		return
	}
	r.out.remark(fmt.Appendf(nil, format+"\n", args...))
}

// left says which changes were left out, before the others.
func (r *run) left(which string) {
	to := io.Writer(r.out.w)
	if r.JSON {
		to = r.Remarks
	}
	fmt.Fprintf(to, "… %s before these: --limit 0 shows all\n", which)
}

// change prints the line of a change.
func (r *run) change(text []byte) error {
	r.found++
	return r.out.add(text)
}

// text returns the line for a change of the key. removed says that the key is gone after it.
func (r *run) text(l *event.Line, names event.Names, removed bool) []byte {
	if r.JSON {
		l.Debezium, l.Mutation.PlainKey = l.Debezium || r.Debezium, l.Mutation.PlainKey || r.PlainKeys
		return event.AppendLine(nil, l, names)
	}
	m := &l.Mutation
	op := m.Op.String()
	if l.Kind == event.LineSnapshotRow {
		op = "state"
	}
	line := fmt.Appendf(nil, "%s  %-14s  %-8s  ", moment(l.Time), fmt.Sprintf("%s.%d", l.Stamp.Position, l.Seq), op)
	start := len(line)
	if m.Op == event.OpRange {
		line = append(line, "all keys in "...)
	}
	line = event.AppendEffectText(line, m, r.Full)
	for _, note := range notes(m, names, removed) {
		if len(line) > start {
			line = append(line, "  "...)
		}
		line = append(line, note...)
	}
	return append(line, '\n')
}

// notes say what became of the key, and who did it.
func notes(m *event.Mutation, names event.Names, removed bool) (all []string) {
	switch {
	case m.Op == event.OpExpire:
		all = append(all, "the key expired")
	case removed || m.Op == event.OpRange:
		all = append(all, "the key is gone")
	}
	if m.Command != "" && m.Command != m.Op.String() {
		all = append(all, "by "+m.Command)
	}
	if m.Command == conflict.TakeoverCommand {
		all = append(all, "(the changes that led to this are missing)")
	}
	if o := m.Origin; o != nil {
		all = append(all, fmt.Sprintf("from cluster %s (partition %d, %s)", names.ID(o.Cluster), o.Partition, o.Position))
	}
	return all
}

// keptBytes bounds the lines that wait for the end.
const keptBytes = 64 << 20

// newest writes the newest lines, up to a limit and keptBytes. Without a limit it writes all lines at
// once.
type newest struct {
	w       *bufio.Writer
	limit   int
	lines   [][]byte
	bytes   int
	dropped int
	remarks []byte // before the next line
}

func newNewest(out io.Writer, limit int) *newest {
	return &newest{w: bufio.NewWriterSize(out, 64<<10), limit: limit}
}

// remark adds text before the next line. It goes when that line is dropped, except before the first
// one.
func (n *newest) remark(text []byte) {
	if len(n.lines)+n.dropped == 0 {
		_, _ = n.w.Write(text) // the writer keeps its error
		return
	}
	n.remarks = append(n.remarks, text...)
}

func (n *newest) add(line []byte) error {
	line = append(n.remarks, line...)
	n.remarks = nil
	if n.limit == 0 {
		_, err := n.w.Write(line)
		return err
	}
	n.lines = append(n.lines, line)
	n.bytes += len(line)
	for len(n.lines) > n.limit || n.bytes > keptBytes && len(n.lines) > 1 {
		n.bytes -= len(n.lines[0])
		n.lines[0] = nil
		n.lines = n.lines[1:]
		n.dropped++
	}
	return nil
}

func (n *newest) close() error {
	for _, line := range append(n.lines, n.remarks) {
		if _, err := n.w.Write(line); err != nil {
			return err
		}
	}
	return n.w.Flush()
}
