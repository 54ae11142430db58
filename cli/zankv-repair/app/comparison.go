package app

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

// comparison is one run of diff over all databases of a namespace.
type comparison struct {
	c      *cli.Context
	a, b   *databases
	names  [2]string
	since  contents.Times
	tables []string // in the order of their keys; nil without --table
	rules  *plan.Rules
	plan   *plan.Writer // nil without --plan

	found atomic.Uint64 // the progress line reads it
	busy  uint64
	empty []string // the tables without a key on either side
}

func (m *comparison) run() error {
	show := term.ShowProgress(m.c.App.ErrWriter, func() string {
		return term.Count(m.found.Load(), "difference") + " found so far"
	})
	defer show.End()
	if err := m.findEmptyTables(); err != nil {
		return err
	}
	if err := m.compareLibraries(); err != nil {
		return err
	}
	for number := range database.Count {
		if m.a.sides[number] == nil && m.b.sides[number] == nil {
			continue
		}
		if err := m.compare(number); err != nil {
			if number != 0 {
				err = fmt.Errorf("database %d: %w", number, err)
			}
			return err
		}
	}
	if m.plan == nil {
		return nil
	}
	return m.plan.Through(nil)
}

// compare compares one database.
func (m *comparison) compare(number int) error {
	since := &m.since[number]
	for _, gone := range since.Gone {
		fmt.Fprintf(m.c.App.ErrWriter, "note: the log of %s-%d in %s has dropped position %s, so that partition is "+
			"compared in full\n", gone.Of.Namespace, gone.Partition, term.Plain(gone.Of.Cluster()), gone.Position)
	}
	o := diff.Options{
		A: m.a.of(number), B: m.b.of(number), Database: number, Since: since.Time, InFull: since.InFull,
		Content: m.c.Bool("content"),
		Details: true, Found: m.differs, Busy: func(key []byte) error { return m.leftOut(number, key) },
	}
	if m.plan != nil {
		var done bool
		if o.From, done = m.plan.From(number, o.From); done {
			return nil
		}
		o.Through = func(key []byte) error {
			if key == nil || m.busy > 0 { // a run that continues this one must look at the busy keys again
				return nil
			}
			return m.plan.Through(key)
		}
	}
	if m.tables != nil {
		return m.compareTables(o)
	}
	_, err := diff.Run(m.c.Context, o)
	return err
}

// compareTables compares the keys of the tables from o.From on.
func (m *comparison) compareTables(o diff.Options) error {
	for _, table := range m.tables {
		from, to := diff.TableRange(table)
		if bytes.Compare(to, o.From) <= 0 {
			continue
		}
		o.From, o.To = slices.MaxFunc([][]byte{from, o.From}, bytes.Compare), to
		if _, err := diff.Run(m.c.Context, o); err != nil {
			return err
		}
		o.From = to
	}
	return nil
}

// findEmptyTables asks the sides, because a resumed comparison doesn't visit all tables.
func (m *comparison) findEmptyTables() (err error) {
	sides := slices.AppendSeq(slices.Collect(maps.Values(m.a.sides)), maps.Values(m.b.sides))
	for _, table := range m.tables {
		found := false
		for i := 0; i < len(sides) && !found; i++ {
			if found, err = diff.HasTable(m.c.Context, sides[i], table); err != nil {
				return err
			}
		}
		if !found {
			m.empty = append(m.empty, table)
		}
	}
	return nil
}

func (m *comparison) differs(d *diff.Difference) error {
	m.found.Add(1)
	e := &plan.Entry{
		Choice: m.rules.Choose(d.Key, &d.A, &d.B), Key: d.Key, Database: d.Database, A: d.A.Present(), B: d.B.Present(),
		Note: d.Contents(m.names[0], m.names[1]),
	}
	if m.plan != nil {
		if err := m.plan.Add(e); err != nil {
			return err
		}
	}
	if m.c.Bool("json") {
		return feeds.JSONLine(m.c.App.Writer, d.JSON())
	}
	_, err := fmt.Fprintf(m.c.App.Writer, "%s  %s\n", e.Name(), e.Note)
	return err
}

// leftOut names a key that couldn't be compared.
func (m *comparison) leftOut(number int, key []byte) error {
	m.busy++
	if m.c.Bool("json") {
		return feeds.JSONLine(m.c.App.Writer, named(key, inDatabase(number, map[string]any{"not_compared": "busy"})))
	}
	e := plan.Entry{Key: key, Database: number}
	m.say("%s  not compared: it is written all the time", e.Name())
	return nil
}

func (m *comparison) say(format string, args ...any) {
	if !m.c.Bool("json") {
		fmt.Fprintf(m.c.App.ErrWriter, format+"\n", args...)
	}
}

// sumUp prints the totals, and returns the error for the exit code.
func (m *comparison) sumUp() error {
	for number := 1; number < database.Count; number++ {
		for i, side := range []*databases{m.a, m.b} {
			if side.sides[number] == nil && (m.a.sides[number] != nil || m.b.sides[number] != nil) {
				m.say("%s has no database %d: it counts as empty", m.names[i], number)
			}
		}
	}
	differences := m.found.Load()
	if m.plan != nil {
		differences = m.plan.Entries()
	}
	if len(m.empty) > 0 {
		text := fmt.Sprintf("--table %s matches no key on either side", strings.Join(m.empty, ","))
		if differences == 0 && m.busy == 0 {
			return failure.New(failure.NotFound, program.TablesHint, "%s", text)
		}
		program.Warn(m.c.App, text)
	}
	switch {
	case differences > 0:
	case m.busy > 0:
		return failure.New(failure.Incomplete, "repeat diff when the writes pause",
			"%s couldn't be compared, because of constant writes; no other key differs", term.Count(m.busy, "key"))
	default:
		m.say("no differences")
		return nil
	}
	m.say("%s", term.Count(differences, "difference"))
	if m.plan != nil {
		m.say("review %s, and apply it: %s", m.c.String("plan"), applyLine(m.c, m.c.String("plan")))
	}
	return &failure.Failure{Code: failure.Differ} // everything is printed
}
