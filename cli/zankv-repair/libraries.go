package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/client"
	"github.com/zankv/zankv/cluster/database"
	"github.com/zankv/zankv/cluster/peer/libraries"
)

// differingLibrary is a library of functions that differs. Earlier releases also stored libraries in
// the databases 1 to 15.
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
		_, err := fmt.Fprintf(c.App.Writer, "library %s  %s\n", l.label(), l.Contents(a, b))
		return err
	}
	object := l.JSON()
	if l.database != 0 {
		object["db"] = l.database
	}
	return feeds.JSONLine(c.App.Writer, object)
}

// differingLibraries compares the libraries of two sides. Of two running clusters, it compares all
// databases.
func differingLibraries(ctx context.Context, a, b contents.Side, patience time.Duration,
) (all []differingLibrary, err error) {
	sides := [database.Count][2]contents.Side{{a, b}}
	liveA, running := a.(*contents.Live)
	if liveB, both := b.(*contents.Live); running && both {
		for i, home := range []*contents.Live{liveA, liveB} {
			top, err := home.Peer.Topology(ctx, home.Namespace)
			if err != nil {
				return nil, err
			}
			for _, d := range client.Databases(top, home.Namespace)[1:] {
				if sides[d.Number][i], err = contents.Open(ctx, home.Peer, d.Name); err != nil {
					return nil, err
				}
			}
		}
	}
	for number, pair := range sides {
		found, err := diff.Libraries(ctx, pair[0], pair[1], patience)
		if err != nil {
			return nil, err
		}
		for _, l := range found {
			all = append(all, differingLibrary{l, number})
		}
	}
	return all, nil
}

// diffLibraries prints the libraries that differ, adds them to a new plan, and returns their number.
// out may be nil. A table has no libraries.
func diffLibraries(c *cli.Context, o *diff.Options, out *plan.Writer) (uint64, error) {
	if c.IsSet("table") {
		return 0, nil
	}
	all, err := differingLibraries(c.Context, o.A, o.B, diff.LibraryPatience)
	if err != nil {
		return 0, err
	}
	all = slices.DeleteFunc(all, func(l differingLibrary) bool { return l.Time() != 0 && l.Time() <= o.Since })
	planned := out == nil || out.Entries() > 0 // a plan that is continued has them already
	for _, l := range all {
		if !planned {
			err = out.AddLibrary(l.label(), l.Contents(o.A.Name(), o.B.Name()))
		}
		if err := errors.Join(err, l.show(c, o.A.Name(), o.B.Name())); err != nil {
			return 0, err
		}
	}
	return uint64(len(all)), nil
}

const repeatLibraries = "run FUNCTION LOAD REPLACE or FUNCTION DELETE in the cluster that clients can write to"

// refusingLibraries makes apply fail for a plan that names libraries, after it has written the keys.
func refusingLibraries(apply cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := apply(c); err != nil {
			return err
		}
		f, err := os.Open(c.Args().First())
		if err != nil {
			return err
		}
		defer f.Close()
		r, err := plan.NewReader(f)
		for err == nil {
			_, err = r.Next()
		}
		if !errors.Is(err, io.EOF) {
			return err
		}
		if len(r.Libraries()) == 0 {
			return nil
		}
		return failure.New(failure.Refused, repeatLibraries+", and the syncer carries it to the other one",
			"apply writes only keys, and leaves out %s", libraries.Named(r.Libraries()))
	}
}

// lostLibraries returns the libraries whose latest change is in --cluster and not in --survivor.
func lostLibraries(c *cli.Context) (all []differingLibrary, names [2]string, err error) {
	var sides [2]contents.Side
	for i, flag := range []string{"cluster", "survivor"} {
		side, done, err := openCluster(c, flag)
		if err != nil {
			return nil, names, err
		}
		defer done()
		sides[i], names[i] = side, side.Cluster()
	}
	all, err = differingLibraries(c.Context, sides[0], sides[1], 0)
	return slices.DeleteFunc(all, func(l differingLibrary) bool { return !l.Unreplicated() }), names, err
}

// hasLibraries reports whether the one cluster that loss or export can reach knows of a library.
func hasLibraries(c *cli.Context) (bool, error) {
	flag := "survivor"
	if c.IsSet("cluster") {
		flag = "cluster"
	}
	side, done, err := openCluster(c, flag)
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
		if !c.IsSet("cluster") || !c.IsSet("survivor") {
			has, err := hasLibraries(c)
			if has {
				say("the file has no libraries of functions: compare them with diff")
			}
			return cmp.Or(err, found)
		}
		lost, names, err := lostLibraries(c)
		for _, l := range lost {
			err = errors.Join(err, l.show(c, names[0], names[1]))
		}
		if err != nil || len(lost) == 0 {
			return cmp.Or(err, found)
		}
		say("the last change of %s never reached %s: %s", term.Count(len(lost), "library"), names[1], repeatLibraries)
		return &failure.Failure{Code: failure.Differ}
	}
}
