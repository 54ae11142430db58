package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/term"
)

// differingLibrary is a library of functions or an index that differs. Earlier releases also stored
// libraries in the databases 1 to 15.
type differingLibrary struct {
	diff.Library
	database int
}

func (l *differingLibrary) label() string {
	if l.database == 0 {
		return l.Name
	}
	return fmt.Sprintf("%s db=%d", l.Name, l.database)
}

// show prints the library's line. a and b are the names of the sides.
func (l *differingLibrary) show(c *cli.Context, a, b string) error {
	if !c.Bool("json") {
		word, name := library.Kind(l.label())
		_, err := fmt.Fprintf(c.App.Writer, "%s %s  %s\n", word, name, l.Contents(a, b))
		return err
	}
	object := l.JSON()
	if l.database != 0 {
		object["db"] = l.database
	}
	return feeds.JSONLine(c.App.Writer, object)
}

// differingLibraries compares the libraries of two sides, in all databases.
func differingLibraries(ctx context.Context, a, b *databases, patience time.Duration,
) (all []differingLibrary, err error) {
	for number := range database.Count {
		found, err := diff.Libraries(ctx, a.sides[number], b.sides[number], patience)
		if err != nil {
			return nil, err
		}
		for _, l := range found {
			all = append(all, differingLibrary{l, number})
		}
	}
	return all, nil
}

// compareLibraries prints the libraries that differ, and adds them to a new plan. A table has none.
func (m *comparison) compareLibraries() error {
	if m.c.IsSet("table") {
		return nil
	}
	all, err := differingLibraries(m.c.Context, m.a, m.b, diff.LibraryPatience)
	if err != nil {
		return err
	}
	planned := m.plan == nil || m.plan.Entries() > 0 // a plan that is continued has them already
	for _, l := range all {
		if l.Time() != 0 && l.Time() <= m.since[l.database].Time {
			continue
		}
		m.found.Add(1)
		if !planned {
			err = m.plan.AddLibrary(l.label(), l.Contents(m.names[0], m.names[1]))
		}
		if err := errors.Join(err, l.show(m.c, m.names[0], m.names[1])); err != nil {
			return err
		}
	}
	return nil
}

func repeatLibraries(names []string) string {
	return "run " + diff.LibraryCommands(names) + " in the cluster that clients can write to"
}

// lostLibraries returns the libraries whose latest change is in --nodes and not in --survivor.
func lostLibraries(c *cli.Context) (all []differingLibrary, names [2]string, err error) {
	var sides [2]*databases
	for i, flag := range []string{"nodes", "survivor"} {
		side, err := openSide(c, flag)
		if err != nil && i == 1 && failure.Of(err).Code == failure.NotFound { // a database that never arrived
			sides[i], names[i] = &databases{}, c.String(flag)
			continue
		}
		if err != nil {
			return nil, names, err
		}
		defer side.close()
		sides[i], names[i] = side, side.of(0).Cluster()
	}
	all, err = differingLibraries(c.Context, sides[0], sides[1], 0)
	return slices.DeleteFunc(all, func(l differingLibrary) bool { return !l.Unreplicated() }), names, err
}

// hasLibraries reports whether the one cluster that loss or export can reach knows of a library.
func hasLibraries(c *cli.Context) (bool, error) {
	flag := "survivor"
	if c.IsSet("nodes") {
		flag = "nodes"
	}
	side, done, err := openCluster(c, flag)
	if err != nil && failure.Of(err).Code == failure.NotFound { // a database that never arrived
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer done()
	first, err := side.Libraries().Read(c.Context, 0)
	return err == nil && len(first.Versions) > 0, err
}

// withLostLibraries makes loss and export also name the changes of libraries that the survivor lacks.
// Neither a file nor --replay has them.
func withLostLibraries(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		found := action(c)
		if found != nil && failure.Of(found).Code != failure.Differ {
			return found
		}
		say := func(format string, args ...any) {
			if !c.Bool("json") {
				fmt.Fprintf(c.App.ErrWriter, format+"\n", args...)
			}
		}
		if !c.IsSet("nodes") || !c.IsSet("survivor") {
			has, err := hasLibraries(c)
			if has {
				say("the file has no function libraries and no indexes: compare them with diff")
			}
			return cmp.Or(err, found)
		}
		lost, names, err := lostLibraries(c)
		var all []string
		for _, l := range lost {
			all = append(all, l.Name)
			err = errors.Join(err, l.show(c, names[0], names[1]))
		}
		if err != nil || len(lost) == 0 {
			return cmp.Or(err, found)
		}
		what := term.Count(len(lost), "library")
		if slices.ContainsFunc(all, library.IsIndex) {
			what = libraries.Named(all)
		}
		say("the last change of %s never reached %s: %s", what, names[1], repeatLibraries(all))
		return &failure.Failure{Code: failure.Differ}
	}
}
