package failback

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/forecast"
	"github.com/zankv/zankv/cli/internal/term"
)

// delivery is what the link from A would do to one database.
type delivery struct {
	*run
	*database
	pause func(context.Context) error

	// since is a time (ns) before the writes of B's clients, and last that of A's last unsent write.
	since, last int64
	way         *forecast.Link
	log         *forecast.Log // nil if a full sync brings the unsent writes
	// due are the effects that prepare has yet to deal with.
	due       []*forecast.Effect
	deadlines deadlines
	diverging int // keys that the links won't make equal
	gaps      *feedGaps
}

func (d *delivery) close() {
	if d.Close(); d.log != nil {
		d.log.Close()
	}
}

// keeps reports whether the operator's answers make A's writes of a key void.
func (r *run) keeps(e *forecast.Effect) bool {
	return r.ExportOnly && e.Touches || e.Loses && r.Contested == r.b.ID || e.Flushes && r.Flushed == r.b.ID
}

func keysOf(all []*forecast.Effect, is func(*forecast.Effect) bool) (keys [][]byte) {
	for _, e := range all {
		if is(e) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// examine finds the effects on all keys.
func (d *delivery) examine(ctx context.Context, b *backlog) (err error) {
	if d.since, err = d.firstWrite(ctx, d.database); err != nil {
		return err
	}
	if err := d.nameDelivered(ctx, d.database, d.since); err != nil {
		return err
	}
	if d.gaps, err = openFeedGaps(ctx, d.run, d.link, d.database); err != nil {
		return err
	}
	if err := d.gaps.noteConflicts(ctx, d.since); err != nil {
		return err
	}
	if !d.Switch.DryRun { // if B has forgotten A, it may drop the tombstones that make A's writes void
		if err := d.link.Reverse().Register(ctx, d.Name, d.B.Cut().Partitions); err != nil {
			return err
		}
	}
	if d.way, err = forecast.Open(ctx, d.A, d.B, d.since); err != nil {
		return err
	}
	l, listed := b.listed[d.Name]
	if !listed || d.way.NeedsFullSync() {
		return d.examineKeys(ctx)
	}
	if d.log, err = d.way.OpenLog(); err != nil {
		return err
	}
	if err := l.Mutations(ctx, d.A, l.keys, d.log.Add); err != nil {
		return err
	}
	var keys [][]byte
	for _, k := range l.keys.Keys() {
		keys = append(keys, k.Key)
	}
	return d.foresee(ctx, keys)
}

// examineKeys is examine without a log. It skips a new and empty A, which would make it read all of B.
func (d *delivery) examineKeys(ctx context.Context) error {
	places, err := d.a.PlacesOf(ctx, d.Name, d.A.Partitions())
	if err != nil {
		return err
	}
	opened := d.opened[d.Home]
	old := slices.ContainsFunc(places, func(p *replaypb.PlacesResponse) bool { return opened == 0 || p.Born <= opened })
	if n, err := d.A.Keys(ctx); err != nil || n == 0 && !old {
		return err
	}
	unequal := func(keys [][]byte) error { return d.foresee(ctx, keys) }
	_, err = diff.Run(ctx, diff.Options{A: d.A, B: d.B, Content: true, Expired: true, Unequal: unequal})
	return err
}

// foresee finds the effects on some keys, shows them, and saves A's side.
func (d *delivery) foresee(ctx context.Context, keys [][]byte) error {
	for some := range slices.Chunk(keys, apply.GroupKeys) {
		all, err := d.effects(ctx, some)
		if err != nil {
			return err
		}
		slices.SortFunc(all, func(a, b *forecast.Effect) int { return bytes.Compare(a.Key, b.Key) })
		holds := false
		for _, e := range all {
			d.gaps.noteEffect(e, d.keeps(e) || e.Deadline != 0 && e.Deadline < time.Now().UnixMilli())
			if e.Diverges && !d.keeps(e) {
				d.diverging++
			}
			if d.last = max(d.last, e.Last); e.Changes || e.Deadline != 0 || d.keeps(e) {
				// watch must not stop a link for each key that expires.
				d.due, holds = append(d.due, e), holds || e.Loses || !d.linking
			}
		}
		if holds {
			err = d.pause(ctx)
		}
		if err := cmp.Or(err, d.showAll(ctx, all), d.saveA(ctx, all)); err != nil {
			return err
		}
	}
	return nil
}

func (d *delivery) effects(ctx context.Context, keys [][]byte) (all []*forecast.Effect, err error) {
	if d.log != nil {
		return d.log.Effects(ctx, keys)
	}
	err = apply.Batches(ctx, keys, d.Redis[:sideB], func(from, to int) error {
		some, err := d.way.FullSync(ctx, keys[from:to])
		all = append(all, some...)
		return err
	})
	return all, err
}

// showAll shows both sides of the keys in which one loses.
func (d *delivery) showAll(ctx context.Context, all []*forecast.Effect) error {
	shown := func(e *forecast.Effect) bool { return e.Loses || e.Flushes || e.Uncombined != "" }
	sights, err := d.look(ctx, keysOf(all, shown))
	if err != nil {
		return err
	}
	for _, e := range all {
		if !shown(e) {
			continue
		}
		text := sights[0].Contents(d.a.ID, d.b.ID)
		if e.Deadline != 0 {
			text += "  an unsent expiry ends it at " + term.Time(e.Deadline*int64(time.Millisecond))
		}
		if e.Flushes {
			d.show(Flushed, d.database, e.Key, text)
		}
		if e.Loses {
			d.show(Contested, d.database, e.Key, text)
		} else if e.Uncombined != "" { // A may have B's value by now
			d.show(Superseded, d.database, e.Key, fmt.Sprintf("%s wrote %s  %s: %s", d.a.ID, e.Uncombined, d.b.ID,
				diff.Describe(&sights[0].B)))
		}
		sights = sights[1:]
	}
	return nil
}

// saveA saves the contents of A that the link from B may replace: lists and streams, whose entries the operator may
// want to add again, and all that the export lacks.
func (d *delivery) saveA(ctx context.Context, all []*forecast.Effect) error {
	if d.Switch.DryRun {
		return nil
	}
	suffix, keys := undoSuffix, keysOf(all, func(e *forecast.Effect) bool { return e.Ordered && e.Written && !e.Loses })
	if d.log == nil {
		suffix, keys = unsentSuffix, keysOf(all, func(e *forecast.Effect) bool { return e.Last != 0 })
	}
	_, err := d.saveSide(ctx, suffix, 1-sideB, keys, false)
	return err
}

// saveSide saves one cluster's content of some keys. It names and returns those that are too large.
func (d *delivery) saveSide(ctx context.Context, suffix string, side int, keys [][]byte, merged bool,
) (tooLarge [][]byte, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	err = d.files.withUndo(ctx, d.run, d.database, suffix, func(undo *apply.Undo) (err error) {
		for some := range slices.Chunk(keys, apply.GroupKeys) {
			left, err := undo.SaveSide(ctx, &d.Sides, side, some, merged)
			if tooLarge = append(tooLarge, left...); err != nil {
				return err
			}
		}
		return nil
	})
	for _, key := range tooLarge {
		d.warn("key %.80q in %s can't be saved: %s", key, d.Name, apply.Oversized)
	}
	return tooLarge, err
}

// prepare makes B ready for the due effects. Keys that clients write meanwhile become due again, unless it is the
// last round.
func (d *delivery) prepare(ctx context.Context, last bool) error {
	var kept, expired, delivered []*forecast.Effect
	now := time.Now().UnixMilli()
	for _, e := range d.due {
		switch {
		case d.keeps(e):
			kept = append(kept, e)
		case e.Deadline != 0 && e.Deadline < now && !last:
			expired = append(expired, e)
			d.gaps.noteEffect(e, true) // it may have expired since the forecast
		default:
			delivered = append(delivered, e)
		}
	}
	d.due = nil
	d.deadlines.add(delivered, now)
	if err := d.saveB(ctx, delivered); err != nil {
		return err
	}
	if err := d.gaps.record(ctx); err != nil {
		return err
	}
	if err := d.keep(ctx, kept); err != nil {
		return err
	}
	written, err := d.expire(ctx, expired)
	if err != nil {
		return err
	}
	return d.foresee(ctx, written)
}

// saveB saves B's content of the keys that change. It refuses to give one up that is too large for that.
func (d *delivery) saveB(ctx context.Context, all []*forecast.Effect) error {
	for _, merged := range []bool{false, true} {
		keys := keysOf(all, func(e *forecast.Effect) bool { return e.Changes && e.Merges == merged })
		tooLarge, err := d.saveSide(ctx, undoSuffix, sideB, keys, merged)
		if err != nil {
			return err
		}
		for _, key := range tooLarge {
			e := all[slices.IndexFunc(all, func(e *forecast.Effect) bool { return bytes.Equal(e.Key, key) })]
			if (e.Loses || e.Deletes || e.Flushes) && !d.Switch.Force {
				return ask("--force", apply.Oversized+". --force goes on without it", "key %.80q of %s can't be saved",
					key, d.b.ID)
			}
		}
	}
	return nil
}
