package failback

import (
	"context"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/loss"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// sideB is B's index in a plan. It gets all writes.
const sideB = 1

// database is one that both clusters have.
type database struct {
	clusterclient.Database
	apply.Sides
}

// openDatabases returns the databases of a namespace that both clusters have. With create, B gets those that it lacks.
// The caller closes them, also after an error.
func (r *run) openDatabases(ctx context.Context, name string, create bool) (all []*database, err error) {
	top, err := r.a.Topology(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, one := range clusterclient.Databases(top, name) {
		a, b, err := r.link.Contents(ctx, one.Name)
		if err != nil && one.Number != 0 && failure.Of(err).Code == failure.NotFound {
			if !create {
				continue
			}
			if b, err = loss.Create(ctx, r.b.Cluster, one, r.Password); err == nil {
				a, err = contents.Open(ctx, r.a.Cluster, one.Name)
			}
		}
		d := &database{Database: one}
		if err == nil {
			d.Sides, err = apply.Connect(ctx, a, b, r.Password)
		}
		if err != nil {
			return all, err
		}
		all = append(all, d)
	}
	return all, nil
}

// eachDatabase calls do for each database of a namespace that both clusters have.
func (r *run) eachDatabase(ctx context.Context, name string, do func(*database) error) error {
	all, err := r.openDatabases(ctx, name, false)
	for _, d := range all {
		if err == nil {
			err = do(d)
		}
		d.Close()
	}
	return err
}

// checkLogins returns an error unless the run can log in to each namespace in both clusters.
func (r *run) checkLogins(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range r.namespaces {
		for _, end := range []links.End{r.a, r.b} {
			group.Go(func() error {
				client, err := end.Redis(ctx, name, r.Password)
				if err != nil {
					return err
				}
				return client.Close()
			})
		}
	}
	return group.Wait()
}

// preview is the number of bytes that are shown of a content.
const preview = 64

// sight is a key in both clusters. same says that clients see no difference.
type sight struct {
	diff.Difference
	same bool
}

// look reads keys in both clusters, in one round trip.
func (d *database) look(ctx context.Context, keys [][]byte) ([]sight, error) {
	scope := contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().UnixMilli(), Content: true}
	var a, b []contents.State
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { a, err = d.A.States(ctx, scope, keys, preview); return err })
	group.Go(func() (err error) { b, err = d.B.States(ctx, scope, keys, preview); return err })
	if err := group.Wait(); err != nil {
		return nil, err
	}
	all := make([]sight, len(keys))
	for i, key := range keys {
		all[i] = sight{diff.Difference{Key: key, Database: d.Number, A: a[i], B: b[i]}, a[i].Digest == b[i].Digest}
	}
	return all, nil
}

// line returns the key's line in a plan, which shows both sides.
func (d *database) line(s *sight, choice plan.Choice) *plan.Entry {
	return &plan.Entry{
		Choice: choice, Key: s.Key, Database: d.Number, A: s.A.Present(), B: s.B.Present(),
		Note: s.Contents(d.A.Cluster(), d.B.Cluster()),
	}
}

// carryOut carries out lines in B, and saves the losers. It returns the number of keys that it had to leave.
func (r *run) carryOut(ctx context.Context, d *database, lines []*plan.Entry, unconfirmed bool) (left int, err error) {
	err = r.files.withUndo(ctx, r, d, undoSuffix, func(undo *apply.Undo) error {
		_, err := apply.Run(ctx, apply.Options{
			Next: apply.Lines(lines), Databases: map[int]apply.Sides{d.Number: d.Sides}, Through: sideB, Undo: undo,
			Rewrite: true, Unconfirmed: unconfirmed,
			Report: func(group []*apply.Outcome) error {
				for _, o := range group {
					if o.Left != "" {
						left++
						r.warn("left alone: %s in namespace %s: %s", o.Entry.Name(), d.Home, o.Left)
					}
				}
				return nil
			},
		})
		return err
	})
	return left, err
}
