package failback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/forecast"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// feedGaps finds the changefeeds that miss writes to one database, because those never come into the log of a link's
// target. DESIGN.md has the reasons.
type feedGaps struct {
	run   *run
	link  links.Link
	db    *database
	feeds []*targetFeed
}

// targetFeed is a changefeed of changes in the link's target.
type targetFeed struct {
	admin.Status
	filter *message.Matcher // without the ops
	// misses says that it misses a write, such as one of key.
	misses bool
	key    string
}

func openFeedGaps(ctx context.Context, r *run, link links.Link, db *database) (*feedGaps, error) {
	own, err := links.ListFeeds(ctx, link.To.Cluster, db.Name)
	others, unread := links.ListFeeds(ctx, link.From.Cluster, db.Name)
	if err = cmp.Or(err, unread); err != nil {
		return nil, err
	}
	g := &feedGaps{run: r, link: link, db: db}
	for _, f := range own {
		s := &f.Spec
		fenced := slices.ContainsFunc(others, func(o admin.Status) bool {
			return o.Spec.ID == s.ID && o.Spec.Turn() > s.Turn() &&
				o.Spec.Founder(link.From.ID) == s.Founder(link.To.ID)
		})
		// A restore needs only the log of the archive's own cluster.
		forRestores := s.Restorable() && !s.NeedsEveryChange()
		if fenced || forRestores || s.SnapshotEndsGap() || f.State == changefeed.Finished {
			continue
		}
		anyOp := s.Filter
		anyOp.Ops = nil
		filter, err := message.Compile(anyOp, link.To.ID)
		if err != nil {
			return nil, fmt.Errorf("changefeed %s of %s: %w", s.ID, link.To.ID, err)
		}
		g.feeds = append(g.feeds, &targetFeed{Status: f, filter: filter})
	}
	return g, nil
}

// note takes a held-back write of a cluster. w is nil if only its key is known.
func (f *targetFeed) note(cluster string, key []byte, w *forecast.Write) {
	names, m := event.Names{"", cluster}, event.Mutation{Key: key, Origin: &event.Origin{Cluster: 1}}
	if f.misses || !f.filter.Match(&m, names) {
		return
	}
	if w != nil {
		m.Version.Time, m.Origin.Partition, m.Origin.Position = w.Time, w.Partition, w.Position
		if !f.Spec.Filter.PassesOp(w.Op) || f.Progress[w.Partition].Inherited.Has(&m, names) {
			return
		}
	}
	f.misses, f.key = true, string(key)
}

// noteEffect takes the forecast for a key. voided says that the run makes all its unsent writes void.
func (g *feedGaps) noteEffect(e *forecast.Effect, voided bool) {
	for _, f := range g.feeds {
		if len(e.Writes) == 0 && e.Last != 0 { // a full sync brings at most their result
			f.note(g.link.From.ID, e.Key, nil)
		}
		for _, w := range e.Writes {
			if voided || w.Void {
				f.note(g.link.From.ID, e.Key, &w)
			}
		}
	}
}

// noteConflicts takes the writes that the target has refused since a time (ns).
func (g *feedGaps) noteConflicts(ctx context.Context, since int64) error {
	if len(g.feeds) == 0 {
		return nil
	}
	log, err := conflicts.OpenLog(ctx, g.link.To.Cluster, g.db.Name, g.db.Number)
	if err != nil {
		return err
	}
	return log.Groups(ctx, &replaypb.Filter{Since: since}, func(rows []*client.Row) error {
		for _, row := range rows {
			g.noteConflict(row.Record)
		}
		return nil
	})
}

func (g *feedGaps) noteConflict(c *conflict.Record) {
	// The version names the writer even if a third cluster has relayed the write.
	source, at := g.link.From.ID, c.There.Place
	if c.There.Version.Cluster != source || !forecast.Voids(c.Op, c.Register, c.Action) {
		return
	}
	w := &forecast.Write{Op: c.Op, Partition: at.Partition, Position: at.Position, Time: c.There.Version.Time}
	if at.Position.IsZero() || c.Command == conflict.TakeoverCommand {
		w = nil
	}
	for _, f := range g.feeds {
		f.note(source, c.Key, w)
	}
}

// record records and names the gaps that were noted. A dry run only names them.
func (g *feedGaps) record(ctx context.Context) error {
	r, to := g.run, g.link.To
	// Each run of one failback must arrive at the same text, which identifies the gap.
	what := fmt.Sprintf("the sink lacks writes of %s to %s that were held back from %s after the failover of %s",
		g.link.From.ID, g.db.Name, to.ID, term.Time(r.opened[g.db.Home]))
	for _, f := range g.feeds {
		id := cmp.Or(f.Spec.Parent, f.Spec.ID)
		if !f.misses || r.gaps[[2]string{id, what}] {
			continue
		}
		r.gaps[[2]string{id, what}] = true
		if r.Switch.DryRun {
			r.warn("changefeed %s would get a gap: %s, such as one of %.80q", id, what, f.key)
			continue
		}
		open, err := g.addGap(ctx, id, what)
		if err != nil {
			return err
		}
		if open {
			r.warn("changefeed %s has a gap: %s, such as one of %.80q", id, what, f.key)
			r.warn("%s", switchover.GapAdvice(to.Cluster, id))
		}
	}
	return nil
}

// addGap records a gap, and reports whether the operator has yet to accept it.
func (g *feedGaps) addGap(ctx context.Context, id, what string) (open bool, err error) {
	service, err := admin.Dial(g.link.To.Nodes())
	if err != nil {
		return false, err
	}
	defer service.Close()
	now, err := service.Update(ctx, id, admin.Change{Missed: what})
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == admin.NotSupported {
		if g.run.Switch.Force {
			return true, nil
		}
		return false, ask("--force", "upgrade "+g.link.To.ID+", or go on without a record with --force",
			"%v: %s", err, what)
	}
	return slices.ContainsFunc(now.Spec.OpenMissed(), func(m changefeed.Missed) bool { return m.What == what }), err
}

// recordRefused records the gaps that the conflict logs of both clusters show.
func recordRefused(ctx context.Context, r *run, db *database) error {
	since, err := r.firstWrite(ctx, db)
	if err != nil {
		return err
	}
	for _, link := range []links.Link{r.link, r.link.Reverse()} {
		g, err := openFeedGaps(ctx, r, link, db)
		if err != nil {
			return err
		}
		if err := cmp.Or(g.noteConflicts(ctx, since), g.record(ctx)); err != nil {
			return err
		}
	}
	return nil
}
