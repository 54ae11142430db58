package verify

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// Verdict is the result of a check.
type Verdict string

const (
	// OK: the stream is correct and has everything expected.
	OK Verdict = "ok"
	// Incomplete: the stream is correct, but it ends within an event or before the expected
	// position, or there was none, or some of its events are Unproved.
	Incomplete Verdict = "incomplete"
	// Violated: a promise was broken.
	Violated Verdict = "violated"
)

// Report is the result of a check in detail. `zankv-cdc verify --json` prints it with these JSON
// names.
type Report struct {
	Source     string      `json:"source"`
	Verdict    Verdict     `json:"verdict"`
	Partitions []Partition `json:"partitions"`
	// Stray are lines that can't be parsed and don't show their partition, at most a hundred.
	// StrayLines is their total number.
	Stray      []Problem `json:"stray,omitempty"`
	StrayLines int64     `json:"stray_lines,omitempty"`
	// Notes tell the operator which data was left out, and why that is right.
	Notes   []string `json:"notes,omitempty"`
	Bytes   int64    `json:"bytes"`
	Lines   int64    `json:"lines"`
	Seconds float64  `json:"seconds"`
}

// Partition is the result for one partition's stream.
type Partition struct {
	Cluster   string   `json:"cluster"`
	Namespace string   `json:"namespace"`
	Partition uint32   `json:"partition"`
	Verdict   Verdict  `json:"verdict"`
	Problem   *Problem `json:"problem,omitempty"`

	// First is the first event, and After the one before it, "0-0" at the log's beginning. Proved:
	// the chain at After was known, so the first event's content is proved as well. Later events
	// always are.
	First  event.Position `json:"first"`
	After  event.Position `json:"after"`
	Proved bool           `json:"first_proved"`
	// Last is the last event, and Chain the chain there. Reached is the position up to which the
	// stream is complete: Last, or the position of a later heartbeat.
	Last    event.Position `json:"last"`
	Chain   event.Chain    `json:"chain"`
	Reached event.Position `json:"reached"`

	Lines      int64 `json:"lines"`
	Events     int64 `json:"events"`
	Mutations  int64 `json:"mutations"`
	Filtered   int64 `json:"filtered"`
	Heartbeats int64 `json:"heartbeats"`
	// Snapshots counts declared losses: the events between two positions are missing, and the state
	// came instead, in Rows.
	Snapshots int64 `json:"snapshots"`
	Rows      int64 `json:"rows"`
	// Histories counts changes to another history of the partition's log, each with a snapshot.
	Histories int64 `json:"histories,omitempty"`
	// Successor is the cluster that has taken the stream over; "" if none has.
	Successor string `json:"successor,omitempty"`
	// Replays counts repeated events.
	Replays int64 `json:"replays"`
	// Unproved counts events and rows with sorted JSON keys whose original order couldn't be found.
	Unproved int64 `json:"unproved,omitempty"`
	// Unchecked counts the lines after the first problem.
	Unchecked int64 `json:"unchecked,omitempty"`
}

// Problem is the first fault in a partition's stream.
type Problem struct {
	// Promise is the broken promise, "" if the stream is only incomplete.
	Promise  event.Promise  `json:"promise,omitempty"`
	Position event.Position `json:"position"`
	What     string         `json:"what"`
	// Where names the file and line, or the topic's partition and offset.
	Where  string `json:"where,omitempty"`
	Line   int64  `json:"line,omitempty"`
	Offset int64  `json:"offset,omitempty"`
}

func (p *Problem) String() string {
	var b strings.Builder
	if p.Promise != "" {
		fmt.Fprintf(&b, "not %s: ", p.Promise)
	}
	fmt.Fprintf(&b, "at %s: %s", p.Position, p.What)
	if p.Where != "" {
		fmt.Fprintf(&b, " (%s)", p.Where)
	}
	return b.String()
}

// OK reports whether the stream is correct and complete.
func (r *Report) OK() bool { return r.Verdict == OK }

// conclude sorts the partitions and sets the overall verdict.
func (r *Report) conclude() {
	slices.SortFunc(r.Partitions, func(a, b Partition) int {
		return cmp.Or(strings.Compare(a.Cluster, b.Cluster), strings.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Partition, b.Partition))
	})
	r.Verdict = OK
	if r.StrayLines > 0 {
		r.Verdict = Violated
	}
	for i := range r.Partitions {
		r.Verdict = worse(r.Verdict, r.Partitions[i].Verdict)
	}
	if len(r.Partitions) == 0 && r.Verdict == OK {
		r.Verdict = Incomplete
		r.Notes = append(r.Notes, "there was nothing to verify")
	}
}

func worse(a, b Verdict) Verdict {
	if a == Violated || b == OK {
		return a
	}
	return b
}

// WriteText writes the report as text.
func (r *Report) WriteText(w io.Writer) error {
	var b strings.Builder
	for i := range r.Partitions {
		r.Partitions[i].text(&b)
	}
	for i := range r.Stray {
		fmt.Fprintf(&b, "a line of no partition: %s\n", &r.Stray[i])
	}
	if more := r.StrayLines - int64(len(r.Stray)); more > 0 {
		fmt.Fprintf(&b, "and %d more such lines\n", more)
	}
	for _, note := range r.Notes {
		fmt.Fprintf(&b, "note: %s\n", note)
	}
	fmt.Fprintf(&b, "%s: %s. %d partitions, %d lines, %d bytes in %.1f s", strings.ToUpper(string(r.Verdict)), r.Source, len(r.Partitions), r.Lines, r.Bytes, r.Seconds)
	if r.Seconds > 0 {
		fmt.Fprintf(&b, " (%.0f MB/s)", float64(r.Bytes)/1e6/r.Seconds)
	}
	b.WriteByte('\n')
	_, err := io.WriteString(w, b.String())
	return err
}

func (p *Partition) text(b *strings.Builder) {
	fmt.Fprintf(b, "%s/%s-%d: %s", p.Cluster, p.Namespace, p.Partition, p.Verdict)
	if p.Events > 0 {
		fmt.Fprintf(b, ", events %s to %s (%d, %d mutations)", p.First, p.Last, p.Events, p.Mutations)
	}
	for _, c := range []struct {
		n    int64
		name string
	}{{p.Filtered, "filtered mutations"}, {p.Heartbeats, "heartbeats"}, {p.Snapshots, "snapshots (declared losses)"}, {p.Rows, "snapshot rows"}, {p.Histories, "changes of history, each at a snapshot"},
		{p.Replays, "replayed events"}, {p.Unchecked, "lines not checked after the problem"}} {
		if c.n > 0 {
			fmt.Fprintf(b, ", %d %s", c.n, c.name)
		}
	}
	fmt.Fprintf(b, ", complete up to %s, chain %s\n", p.Reached, p.Chain)
	if p.Successor != "" {
		fmt.Fprintf(b, "    cluster %s has taken the stream over\n", p.Successor)
	}
	if p.Problem != nil {
		fmt.Fprintf(b, "    %s\n", p.Problem)
	}
	if p.Events > 0 && !p.Proved && p.Problem == nil {
		fmt.Fprintf(b, "    the content of the first event, %s, isn't proved: nothing says which chain was before it\n", p.First)
	}
}
