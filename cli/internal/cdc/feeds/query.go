package feeds

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/term"
)

// Query writes all details of a changefeed: its definition, its state and its partitions, and what
// carries the further databases of its namespace.
func Query(w io.Writer, s *Status, now time.Time, databases ...Database) error {
	all := standing.Of(s, now)
	var b strings.Builder
	definition(&b, s, withChildren(standing.State(s, all), databases))
	summary(&b, standing.Total(all), s)
	for _, m := range maskCounts(s) {
		line(&b, "matches", "%d for mask %s", m.Matches, m.Path)
	}
	if n := backfilling(s); n > 0 {
		line(&b, "backfill", "the sink doesn't fit the updated definition yet in %s", term.Count(n, "partition"))
	}
	Databases(&b, &s.Spec, databases)
	b.WriteByte('\n')
	partitions(&b, all)
	for _, p := range all {
		for _, t := range p.Troubles(&s.Spec) {
			b.WriteByte('\n')
			trouble(&b, p, t, now)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// line writes one of the lines at the top: a name and a text.
func line(b *strings.Builder, name, format string, args ...any) {
	fmt.Fprintf(b, "%-11s %s\n", name, term.Plain(fmt.Sprintf(format, args...)))
}

// meanings explains the states.
var meanings = map[changefeed.State]string{
	changefeed.Normal:   "it runs",
	changefeed.Warning:  "it is held back, and retries",
	changefeed.Paused:   "it waits until it is resumed",
	changefeed.Failed:   "it has stopped, and needs an operator",
	changefeed.Finished: "it reached its end",
}

func definition(b *strings.Builder, s *Status, state changefeed.State) {
	line(b, "changefeed", "%s", s.Spec.ID)
	meaning := meanings[state]
	if state == changefeed.Warning && s.NewestGap() != 0 {
		meaning = "it has lost changes"
	}
	line(b, "state", "%s: %s", state, meaning)
	line(b, "namespace", "%s, %s", s.Spec.Namespace, term.Count(s.Partitions, "partition"))
	Definition(b, &s.Spec)
	changed := ""
	if s.Spec.Generation > 1 {
		changed = ", changed " + term.Count(s.Spec.Generation-1, "time") + " since"
	}
	line(b, "created", "%s%s", term.Time(s.Spec.Created), changed)
}

// Definition writes what a changefeed carries, from where, to where and in which format.
func Definition(w io.Writer, s *changefeed.Spec) {
	b := &strings.Builder{}
	line(b, "sink", "%s", s.SinkURI)
	to := "without an end"
	if s.To != "" {
		to = "to " + s.To
	}
	line(b, "range", "from %s, %s", s.From, to)
	line(b, "filter", "%s", filter(&s.Filter, s.Digests))
	if s.Records == changefeed.States {
		schemas := ""
		if s.Schemas {
			schemas = ", with schemas"
		}
		line(b, "format", "%s, records of the whole state of a key%s", s.Format, schemas)
	} else if time.Duration(s.Heartbeat) == changefeed.NoHeartbeat {
		line(b, "format", "%s, without heartbeats", s.Format)
	} else {
		line(b, "format", "%s, a heartbeat every %s", s.Format, time.Duration(s.Heartbeat))
	}
	options(b, s)
	if runner(s) != "nodes" {
		line(b, "run by", "%s", runner(s))
	}
	if s.BandwidthBytes > 0 {
		line(b, "bandwidth", "at most %s a second for each partition", bytesize.Text(s.BandwidthBytes))
	}
	if s.Archive != "" {
		line(b, "archive", "%s", s.Archive)
	}
	io.WriteString(w, b.String())
}

// options writes the options that most changefeeds don't have.
func options(b *strings.Builder, s *changefeed.Spec) {
	if s.AllDatabases {
		line(b, "databases", "all: each has a changefeed %s_dbN, also those first used later", s.ID)
	}
	if s.Parent != "" {
		line(b, "parent", "%s: pause, resume, update and remove that changefeed", s.Parent)
	}
	if s.OnGap == changefeed.GapFail {
		line(b, "on a gap", "it fails, and waits for an operator")
	}
	switch s.OnGrowth {
	case changefeed.KeepPartitions:
		line(b, "on growth", "the topic keeps its partitions")
	case changefeed.AddPartitions:
		line(b, "on growth", "the topic gets more partitions")
	}
	if s.Handover {
		line(b, "handover", "a planned switch to another cluster writes no snapshot")
	}
	if s.Takeover != nil {
		line(b, "takeover", "it continues a stream that cluster %s began", s.Takeover.Founder)
	}
	if s.PlainKeys {
		line(b, "keys", "plain: base64 only if the key itself isn't UTF-8")
	}
	if s.OldValue {
		line(b, "old value", "each record also tells what the key held before")
	}
	if s.Large != "" {
		line(b, "large", "%s: how a value that is too large for a message is sent", s.Large)
	}
	if s.Partitioner != "" {
		line(b, "partitioner", "%s: by the record's key, as Java clients of Kafka choose", s.Partitioner)
	}
	for _, m := range s.Masks {
		switch {
		case m.Drop:
			line(b, "dropped", "%s", m.Path)
		case m.Text != "":
			line(b, "masked", "%s, by %q", m.Path, m.Text)
		default:
			line(b, "masked", "%s, by a hash", m.Path)
		}
	}
}

// runner names the processes that run the changefeed.
func runner(s *changefeed.Spec) string {
	switch {
	case s.RunByDataNodes():
		return "nodes"
	case s.Runner == changefeed.RunBySyncer:
		return "zankv-cdc sync"
	}
	return s.Runner
}

// filter describes a filter in words.
func filter(f *changefeed.Filter, digests bool) string {
	if f.IsZero() {
		return "none: every change"
	}
	var parts []string
	for _, p := range []struct {
		name   string
		values []string
	}{{"tables", f.Tables}, {"keys", f.Keys}, {"ops", f.Ops}, {"origins", f.Origins}} {
		if len(p.values) > 0 {
			parts = append(parts, p.name+" "+strings.Join(p.values, ","))
		}
	}
	left := "leaving digests, so that it can be verified"
	if !digests {
		left = "leaving no digests: it can't be verified"
	}
	return strings.Join(parts, "; ") + "; " + left
}

func summary(b *strings.Builder, t standing.Totals, s *Status) {
	switch {
	case t.Time == 0:
		line(b, "checkpoint", "none yet in some partition")
	case s.NewestGap() != 0:
		line(b, "checkpoint", "%s, but the sink lacks changes: see the gaps below", term.Time(t.Time))
	case s.Spec.GapsAccepted != 0:
		line(b, "checkpoint", "%s: everything before is in the sink, except for accepted gaps", term.Time(t.Time))
	default:
		line(b, "checkpoint", "%s: everything before is in the sink", term.Time(t.Time))
	}
	line(b, "lag", "%s, %s, %s%s", term.Count(t.LagEntries, "entry"), bytesize.Text(t.LagBytes), term.Seconds(t.LagSeconds), eta(t))
	line(b, "rate", "%s events/s, %s/s; %s; %s buffered", term.Rate(t.EventsPerSecond), bytesize.Text(t.BytesPerSecond), term.Count(t.Retries, "retry"), bytesize.Text(t.Buffered))
}

// backfilling returns the number of partitions that haven't caught up with an update.
func backfilling(s *Status) (partitions uint32) {
	for n := range s.Partitions {
		if s.Spec.Rework(new(s.Progress[n])) != nil {
			partitions++
		}
	}
	return partitions
}

// eta says when the lag will be gone. It is "" for a lag under 1 s, because each batch causes one.
func eta(t standing.Totals) string {
	switch {
	case t.LagSeconds < 1:
		return ""
	case t.ETASeconds < 0:
		return "; it isn't catching up"
	case t.ETASeconds < 0.1:
		return ""
	}
	return "; caught up in " + term.Seconds(t.ETASeconds)
}

func partitions(w io.Writer, all []standing.Partition) {
	t := term.NewTable(">PARTITION", "STATE", ">POSITION", ">ENTRIES", ">BYTES", ">LAG", ">ETA", ">EVENTS/S", ">BYTES/S", ">RETRIES", ">BUFFERED", "OWNER")
	for i := range all {
		s := &all[i]
		f := &s.Progress.Figures
		owner := cmp.Or(s.Owner, term.None)
		if !s.Begun {
			t.Row(fmt.Sprint(s.Partition), string(s.State), term.None, term.None, term.None, term.None, term.None, term.None, term.None, term.None, term.None, owner)
			continue
		}
		t.Row(fmt.Sprint(s.Partition), string(s.State), position(s.Progress.Position), fmt.Sprint(f.LagEntries), bytesize.Text(f.LagBytes), term.Seconds(f.LagSeconds),
			term.Seconds(f.ETASeconds), term.Rate(f.EventsPerSecond), bytesize.Text(f.BytesPerSecond), fmt.Sprint(f.Retries), bytesize.Text(f.Buffered), owner)
	}
	t.WriteTo(w)
}

// trouble writes what holds a partition back, the stage, and what to do.
func trouble(b *strings.Builder, s standing.Partition, t *changefeed.Trouble, now time.Time) {
	since := ""
	if t.Since != 0 {
		since = " for " + term.Seconds(now.Sub(time.Unix(0, t.Since)).Seconds())
	}
	fmt.Fprintf(b, "partition %d: %s, %s (%s%s)\n", s.Partition, t.Stage, t.Code, s.State, since)
	fmt.Fprintf(b, "  what: %s\n", term.Plain(t.Reason))
	if t.Action != "" {
		fmt.Fprintf(b, "  do:   %s\n", term.Plain(t.Action))
	}
}
