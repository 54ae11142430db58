package app

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// resolver turns rows of the conflict log into lines of a plan, and carries them out. In its arrays, the cluster
// of the log comes first.
type resolver struct {
	c     *cli.Context
	side  conflicts.Side
	other *client.Cluster // nil if it isn't asked
	began time.Time

	ids, nodes [2]string
	pairs      map[int]*conflicts.Pair // by database
	closed     bool                    // clients can't write to the cluster of the log
	through    int                     // the cluster that gets the writes
	linked     bool                    // its changes go to the other one
}

func newResolver(c *cli.Context, side conflicts.Side, other *client.Cluster, nodes string) *resolver {
	return &resolver{
		c: c, side: side, other: other, began: time.Now(), nodes: [2]string{c.String("nodes"), nodes},
		pairs: map[int]*conflicts.Pair{},
	}
}

func (r *resolver) close() {
	for _, p := range r.pairs {
		p.Close()
	}
}

// add connects to a database in both clusters. The first one decides where the writes go.
func (r *resolver) add(ctx context.Context, log *conflicts.Log) error {
	if r.pairs[log.Database] != nil {
		return nil
	}
	here, err := contents.Open(ctx, log.Cluster, log.Namespace)
	if err != nil {
		return err
	}
	p := &conflicts.Pair{Here: log}
	var there *contents.Live
	if r.ids[0] = here.Cluster(); r.other != nil {
		if there, err = contents.Open(ctx, r.other, log.Namespace); err == nil {
			p.There, err = conflicts.OpenLog(ctx, r.other, log.Namespace, log.Database)
		}
		if err != nil {
			return fmt.Errorf("--other: %w", err)
		}
		if err := r.identify(there.Cluster()); err != nil {
			return err
		}
	}
	if p.Sides, err = apply.Connect(ctx, here, there, r.c.String("password")); err != nil {
		return err
	}
	if p.Source, r.pairs[log.Database] = r.ids[1], p; len(r.pairs) > 1 || there == nil {
		return nil
	}
	return r.route(ctx, p)
}

func (r *resolver) identify(other string) error {
	switch {
	case r.ids[1] != "" && other != r.ids[1]:
		return wrongOther(other, r.ids[1])
	case other == r.ids[0]:
		return failure.New(failure.Invalid, "name nodes of the other cluster",
			"--other is cluster %s, the same as --nodes", other)
	}
	r.ids[1] = other
	return nil
}

func wrongOther(got, want string) error {
	return failure.New(failure.Invalid, "name nodes of "+want, "--other is cluster %s, but this came from %s", got,
		want)
}

// route chooses the cluster that gets the writes: the open one. Of two open ones it prefers the winner, because
// only there can a key be kept while clients write to it.
func (r *resolver) route(ctx context.Context, p *conflicts.Pair) error {
	sides := [2]*contents.Live{p.A, p.B}
	here, err := p.A.Peer.Roles(ctx, p.A.Namespace)
	if err != nil {
		return err
	}
	if r.closed = here.Closed(); r.closed {
		r.through = 1
	} else if r.side == conflicts.There {
		there, err := p.B.Peer.Roles(ctx, p.B.Namespace)
		if err != nil {
			return err
		}
		if there.Open() && r.arrives(ctx, p) {
			r.through = 1
		}
	}
	reach, err := sides[1-r.through].Reach(ctx)
	r.linked = err == nil && reach.Knows(r.ids[r.through])
	return err
}

// arrives reports whether a link is known to run from the other cluster to that of the log.
func (r *resolver) arrives(ctx context.Context, p *conflicts.Pair) bool {
	link := links.Link{From: links.End{Cluster: p.B.Peer, ID: r.ids[1]}, To: links.End{Cluster: p.A.Peer, ID: r.ids[0]}}
	state, _, err := link.State(ctx, []string{p.A.Namespace})
	return err == nil && state == links.Runs
}

func (r *resolver) options() apply.Options {
	o := apply.Options{
		Databases: map[int]apply.Sides{}, Through: r.through, Rewrite: true, Force: r.c.Bool("force"),
		Unconfirmed: !r.linked,
	}
	for number, p := range r.pairs {
		o.Databases[number] = p.Sides
	}
	return o
}

// preview returns what would be done with the keys of some rows, in their order.
func (r *resolver) preview(ctx context.Context, log *conflicts.Log, rows []*client.Row,
) (all []*apply.Outcome, err error) {
	if err := r.add(ctx, log); err != nil {
		return nil, err
	}
	lines, err := r.pairs[log.Database].Plan(ctx, rows, r.side)
	if err != nil {
		return nil, err
	}
	o := r.options()
	o.Next, o.DryRun, o.Report = apply.Lines(lines), true, func(group []*apply.Outcome) error {
		all = append(all, group...)
		return nil
	}
	_, err = apply.Run(ctx, o)
	return all, err
}

// resolve carries out lines, and removes the history of their keys. report gets the outcomes of each group, and
// the number of removed rows. The returned undo file is closed.
func (r *resolver) resolve(ctx context.Context, next func() (*plan.Entry, error),
	report func([]*apply.Outcome, uint64) error,
) (*apply.Undo, error) {
	o := r.options()
	o.Next, o.Report = next, func(group []*apply.Outcome) error {
		removed, err := r.pairs[group[0].Entry.Database].Forget(ctx, group, r.began.UnixNano(), r.linked)
		if err != nil {
			return fmt.Errorf("keys are resolved, but rows of the conflict log are still there: %w", err)
		}
		return report(group, removed)
	}
	into := plan.Party{Cluster: r.ids[r.through], Nodes: r.nodes[r.through]}
	return withUndo(r.c, into, r.ids[1-r.through], func(undo *apply.Undo) error {
		o.Undo = undo
		_, err := apply.Run(ctx, o)
		return err
	})
}

// sideOf returns the side that a line takes, and its cluster.
func (r *resolver) sideOf(e *plan.Entry) (conflicts.Side, string) {
	if e.Choice == plan.TakeA {
		return conflicts.Here, r.ids[0]
	}
	return conflicts.There, r.ids[1]
}

// withUndo calls write with a new undo file, and returns that closed. The file names nodes only of the cluster that
// gets the writes. So it needs neither the other cluster nor a syncer.
func withUndo(c *cli.Context, into plan.Party, other string, write func(*apply.Undo) error) (*apply.Undo, error) {
	head := plan.Head{Namespace: c.String("namespace"), A: into, B: plan.Party{Cluster: other}}
	path := c.String("undo")
	if !c.IsSet("undo") {
		path = fmt.Sprintf("zankv-conflicts-%s.undo", time.Now().UTC().Format("20060102T150405.000000Z"))
	}
	undo, err := apply.CreateUndo(path, head)
	if err != nil && !c.IsSet("undo") { // the working directory may be read-only
		undo, err = apply.CreateUndo(filepath.Join(os.TempDir(), path), head)
	}
	if err != nil {
		return nil, err
	}
	defer undo.Close()
	err = write(undo)
	switch {
	case undo.Empty():
	case !c.Bool("json"):
		fmt.Fprintf(c.App.ErrWriter, "to undo it: %s\n", applyLine(c, undo.Path()))
	case err != nil:
		err = fmt.Errorf("%w (the undo file is %s)", err, undo.Path())
	}
	return undo, err
}

// namingUndo adds the undo file to an object for --json, if it has a key.
func namingUndo(undo *apply.Undo, object map[string]any) map[string]any {
	if !undo.Empty() {
		object["undo"] = undo.Path()
	}
	return object
}
