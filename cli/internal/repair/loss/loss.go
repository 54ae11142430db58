// Package loss finds the writes that a cluster acknowledged and another one, the survivor, never
// received.
//
// Model. The survivor stores, for each of its partitions, how far it has the changes of each of the
// lost cluster's partitions. Everything behind that in the lost cluster's log is missing. The log is
// read from the cluster, or from a file that Export has written while the cluster could be reached.
// A missing write is covered if the survivor has a later write of the same register.
//
// Each database of a namespace has its own log. If the survivor has never seen a database, all of its
// writes are missing.
//
// With more clusters, the log also has writes of third ones. They count if the survivor takes that
// cluster's changes too, and are missing if they are later than the time up to which it has them.
// So one survivor's log tells what another one lacks of a dead cluster.
//
// Invariants:
//
//  1. Each write that clients made in the lost cluster and that is missing is reported once. So is
//     each missing write that it has from a cluster whose changes the survivor takes.
//  2. A log that lacks a missing write is an error. A growth drops the logs of the former partitions.
//
// Memory is bounded by a batch of writes.
package loss

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// Write is a missing write.
type Write struct {
	// Text is its line for people and JSON its line as in the feed, both with a line feed.
	Text, JSON []byte
	Line       *event.Line
	// Version is the write's own version, and Covered a later one of the same registers in the
	// survivor; zero if there is none for one of them.
	Version, Covered contents.Version
	// Stored are the survivor's versions of the registers that it writes.
	Stored []contents.Version
	// Replays reports whether the write can be sent again.
	Replays bool

	byVersion bool // no position of the survivor proves that it is missing
}

const (
	// batch is how many writes are compared with the survivor at once, and batchBytes their size.
	batch      = 500
	batchBytes = 4 << 20
)

// Source has the lost cluster's log.
type Source interface {
	// Cluster returns the lost cluster's id.
	Cluster() string
	// Database returns the name of the namespace or database whose events count.
	Database() string
	// Open returns the events behind the survivor's places, as lines of JSON.
	Open(ctx context.Context, survivor *contents.Reach) (io.ReadCloser, error)
}

// Find calls found with each write that is missing in the survivor. Its argument is valid during the
// call.
func (d *Database) Find(ctx context.Context, found func(*Write) error) error {
	reach, err := d.reach(ctx)
	if err != nil {
		return err
	}
	in, err := d.From.Open(ctx, reach)
	if err != nil {
		return err
	}
	defer in.Close()
	f := &finder{
		begun: map[uint32]event.Position{}, shared: d.shared, reach: reach, survivor: d.survivor, found: found,
		cluster: d.From.Cluster(), database: d.From.Database(),
	}
	lines := bufio.NewReaderSize(in, 64<<10)
	for {
		line, err := nextLine(lines)
		if errors.Is(err, io.EOF) && len(line) == 0 {
			return cmp.Or(f.flush(ctx), d.outgrown(reach))
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err := f.add(line); err != nil {
			return err
		}
		if len(f.writes) >= batch || f.size > batchBytes {
			if err := f.flush(ctx); err != nil {
				return err
			}
		}
	}
}

// nextLine is ReadBytes for the next line that isn't blank. Editors and mail programs add such lines.
func nextLine(lines *bufio.Reader) ([]byte, error) {
	for {
		line, err := lines.ReadBytes('\n')
		if len(bytes.TrimSpace(line)) > 0 {
			return line, err
		}
		if err != nil {
			return nil, err
		}
	}
}

// finder collects missing writes, and compares them with the survivor.
type finder struct {
	reach    *contents.Reach
	survivor *contents.Live // nil if it lacks the database
	cluster  string
	database string
	found    func(*Write) error
	parser   event.Parser
	shared   []string
	begun    map[uint32]event.Position // the position before each partition's first line
	writes   []*Write
	size     int
}

// add adds a line if it is a write that is missing.
func (f *finder) add(line []byte) error {
	l := &event.Line{}
	if err := f.parser.Parse(line, l); err != nil {
		return err
	}
	if l.Stamp.Namespace != f.database {
		return nil
	}
	if l.Kind == event.LineFiltered {
		return failure.New(failure.Invalid, "export it again, without a filter",
			"event %s was exported with a filter, so the missing writes are unknown", l.Stamp.Position)
	}
	if err := f.begin(l); err != nil {
		return err
	}
	m := &l.Mutation
	if l.Kind != event.LineChange || m.Expires() {
		return nil
	}
	version := contents.Version{Time: m.Version.Time, Cluster: f.parser.Names.ID(m.Version.Cluster)}
	missing, err := f.missing(l, version)
	if err != nil || !missing {
		return err
	}
	w := &Write{
		Line: l, JSON: bytes.Clone(line), Text: event.AppendLineText(nil, l, f.parser.Names), Replays: m.Op != event.OpRange,
		Version: version, byVersion: f.byVersion(m),
	}
	l.Mutation = contents.Own(l.Mutation)
	f.writes, f.size = append(f.writes, w), f.size+2*len(line)
	return nil
}

// begin checks that the log of a partition begins before what is missing.
func (f *finder) begin(l *event.Line) error {
	if f.reach.Outgrown { // Find reports that, after the writes since the growth
		return nil
	}
	number := l.Stamp.Partition
	if l.Kind == event.LineSnapshotBegin { // it stands in for all earlier events
		f.begun[number] = l.Stamp.Position
		return f.reachesPlace(number)
	}
	if _, ok := f.begun[number]; ok {
		return nil
	}
	f.begun[number] = l.Stamp.Prev
	if err := f.reachesBack(l); err != nil || !f.reach.Knows(f.cluster) {
		return err
	}
	return f.reachesPlace(number)
}

// reachesPlace checks that the log of a partition has all events after the survivor's position.
func (f *finder) reachesPlace(number uint32) error {
	place, ok := f.reach.Least(f.cluster, number)
	if !ok {
		place = &contents.Place{}
	}
	if f.begun[number].Compare(place.Position) > 0 {
		return failure.New(failure.Compacted, "compare the contents with diff instead", "the log of partition %d begins after %s, but writes are missing from %s on", number, f.begun[number], place.Position)
	}
	return nil
}

// missing reports whether the survivor lacks a change.
func (f *finder) missing(l *event.Line, v contents.Version) (bool, error) {
	if f.byVersion(&l.Mutation) {
		return f.lacksVersion(&l.Mutation, v), nil
	}
	if !f.reach.Knows(f.cluster) {
		return true, f.reachesPlace(l.Stamp.Partition)
	}
	s, ok := f.reach.Way(f.cluster, l.Mutation.Key)
	if l.Mutation.Op == event.OpRange {
		s, ok = f.reach.Least(f.cluster, l.Stamp.Partition)
	}
	if !ok || f.reach.Outgrown && s.History.Differs(l.Stamp.History) {
		return true, nil
	}
	if s.History.Differs(l.Stamp.History) {
		return false, failure.New(failure.Mismatch, "compare the contents with diff instead",
			"%s has grown or was rebuilt since: its log has history %s, and %s knows %s",
			f.cluster, l.Stamp.History, f.survivor.Cluster(), s.History)
	}
	return !s.Has(l.Stamp.Position, l.Seq), nil
}

// flush compares the collected writes with the survivor, and reports them.
func (f *finder) flush(ctx context.Context) error {
	var registers []contents.Register
	var ends []int
	for _, w := range f.writes {
		registers = append(registers, registersOf(&w.Line.Mutation)...)
		ends = append(ends, len(registers))
	}
	versions := make([]contents.Version, len(registers))
	if f.survivor != nil {
		var err error
		if versions, err = f.survivor.Registers(ctx, registers); err != nil {
			return err
		}
	}
	first := 0
	for i, w := range f.writes {
		stored := versions[first:ends[i]]
		if first = ends[i]; w.byVersion && arrived(w.Version, stored) {
			continue
		}
		w.Stored, w.Covered = stored, covering(w.Version, stored)
		if err := f.found(w); err != nil {
			return err
		}
	}
	f.writes, f.size = f.writes[:0], 0
	return nil
}

// registersOf returns the registers that a mutation writes.
func registersOf(m *event.Mutation) (all []contents.Register) {
	switch {
	case m.Op == event.OpRange:
		return nil
	case m.Op.ChangesExpiry():
		return []contents.Register{{Key: m.Key, Expiry: true}}
	case m.Type.Undivided() && !m.Whole:
		return []contents.Register{{Key: m.Key, Element: []byte{}}}
	case !m.Op.OnElements() || len(m.Elements) == 0:
		return []contents.Register{{Key: m.Key}}
	}
	for i := range m.Elements {
		all = append(all, contents.Register{Key: m.Key, Element: m.Elements[i].Sub})
	}
	return all
}

// covering returns the latest of the versions if all of them are later than v, else the zero
// Version.
func covering(v contents.Version, versions []contents.Version) (latest contents.Version) {
	for _, stored := range versions {
		if !stored.Later(v) {
			return contents.Version{}
		}
		if stored.Later(latest) {
			latest = stored
		}
	}
	return latest
}
