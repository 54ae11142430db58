package failback

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

// maxSkew is how far two clusters' clocks may be apart: the default of max_clock_offset.
const maxSkew = time.Minute

// contest deals with the keys of one database that both clusters have written, before a link decides them by time.
type contest struct {
	*saving
	*database
	*unsent
}

func (c *contest) decide(ctx context.Context) error {
	if err := c.compareLibraries(ctx); err != nil {
		return err
	}
	if c.listed {
		var keys [][]byte
		for _, k := range c.unsent.keys.Keys() {
			keys = append(keys, k.Key)
		}
		return c.decideKeys(ctx, keys)
	}
	if n, err := c.A.Keys(ctx); err != nil || n == 0 {
		return err
	}
	_, err := diff.Run(ctx, diff.Options{A: c.A, B: c.B, Content: true, Unequal: func(keys [][]byte) error {
		return c.decideKeys(ctx, keys)
	}})
	return err
}

func (c *contest) compareLibraries(ctx context.Context) error {
	all, err := diff.Libraries(ctx, c.A, c.B, 0)
	for _, l := range all {
		if b := l.B.Version; b.Dated() && b.Time >= c.since && l.A.Version.Later(b) {
			c.warn("%s: %s", libraries.Named([]string{l.Name}), l.Contents(c.a.ID, c.b.ID))
			if c.Contested != c.a.ID {
				c.libraries = append(c.libraries, l.Name)
			}
		}
	}
	return err
}

func (c *contest) decideKeys(ctx context.Context, keys [][]byte) error {
	for some := range slices.Chunk(keys, apply.GroupKeys) {
		all, err := c.look(ctx, some)
		if err != nil {
			return err
		}
		var contested []*sight
		var erasable [][]byte
		for i := range all {
			switch s := &all[i]; {
			case s.same || s.B.Newest().Time < c.since: // B's clients have nothing to lose
			case s.B.Newest().Cluster == c.a.ID && !c.overwriting[string(s.Key)]: // a link has begun to deliver it
			case c.contests(s):
				contested = append(contested, s)
				c.show(Contested, c.database, s.Key, s.Contents(c.a.ID, c.b.ID))
			case s.A.Exists() && (c.listed && s.A.Type.Undivided() || !c.listed && s.A.Newest().Cluster == c.a.ID):
				erasable = append(erasable, s.Key)
			}
		}
		if err := c.answer(ctx, contested, erasable); err != nil {
			return err
		}
	}
	return nil
}

// contests reports whether A's writes of a key would overwrite one of B's clients. A write of the whole key replaces
// an older expiry, and removes older elements even if B has a later one. Without A's log, only each side's last
// write is known.
func (c *contest) contests(s *sight) bool {
	if !c.listed {
		return s.A.Newest().Cluster == c.a.ID && c.meets(s.A.Newest(), s.B.Newest())
	}
	whole, ok := c.whole[string(s.Key)]
	return c.overwriting[string(s.Key)] ||
		ok && s.B.Exists() && (c.meets(whole, s.B.Expiry) || !s.B.Type.OneValue() && whole.Later(s.B.Floor))
}

// answer saves A's content of the erasable keys, because a DEL from B would take the entries that only A has. Then
// it carries out the answer for the contested keys.
func (c *contest) answer(ctx context.Context, contested []*sight, erasable [][]byte) error {
	if c.Contested == "" {
		c.contested += len(contested)
	}
	if c.Switch.DryRun {
		return nil
	}
	if len(contested) > 0 {
		if err := c.pause(ctx); err != nil {
			return err
		}
	}
	var keys [][]byte
	for _, s := range contested {
		keys = append(keys, s.Key)
	}
	switch c.Contested {
	case c.a.ID:
		return errors.Join(c.saveSide(ctx, 1-sideB, erasable), c.saveSide(ctx, sideB, keys))
	case c.b.ID:
		if err := c.saveSide(ctx, 1-sideB, erasable); err != nil {
			return err
		}
		return c.keep(ctx, contested)
	}
	return c.saveSide(ctx, 1-sideB, erasable)
}

// saveSide saves one cluster's content of some keys. It refuses to go on without one that is too large.
func (c *contest) saveSide(ctx context.Context, side int, keys [][]byte) error {
	if len(keys) == 0 {
		return nil
	}
	return c.files.withUndo(c.run, c.database, func(undo *apply.Undo) error {
		tooLarge, err := undo.SaveSide(ctx, &c.Sides, side, keys)
		switch {
		case err != nil || len(tooLarge) == 0:
		case side != sideB || c.Switch.Force: // A's log has its unsent writes
			c.warn("%s can't be saved, such as %.80q: %s", term.Count(len(tooLarge), "key"), tooLarge[0],
				apply.Oversized)
		default:
			return ask("--force", apply.Oversized+". --force goes on without it", "key %.80q of %s can't be saved",
				tooLarge[0], c.b.ID)
		}
		return err
	})
}

// keep gives B's content of some keys a version above A's writes, which makes those void. If A's clock is ahead,
// that takes until B's has passed them.
func (c *contest) keep(ctx context.Context, contested []*sight) error {
	for len(contested) > 0 {
		lines, keys := make([]*plan.Entry, len(contested)), make([][]byte, len(contested))
		for i, s := range contested {
			lines[i], keys[i] = c.line(s, plan.TakeB), s.Key
		}
		left, err := c.carryOut(ctx, c.database, lines, true)
		if err == nil && left > 0 {
			err = failure.New(failure.Conflict, "", "%s of %s can't be kept", term.Count(left, "key"), c.b.ID)
		}
		if err != nil {
			return err
		}
		now, err := c.look(ctx, keys)
		if err != nil {
			return err
		}
		var early []*sight
		ahead := time.Duration(0)
		for i, s := range contested {
			last := s.A.Newest().Time
			if k := c.unsent.keys[string(s.Key)]; k != nil {
				last = k.Last.Time
			}
			kept := now[i].B.Floor.Time
			if now[i].B.Type.OneValue() { // its floor is its version
				kept = now[i].B.Version.Time
			}
			if kept <= last {
				early, ahead = append(early, s), max(ahead, time.Duration(last-kept), poll)
			}
		}
		if contested = early; ahead > 2*maxSkew {
			return failure.New(failure.Refused, "repeat the command after that time",
				"writes of %s are %s ahead of the clock of %s", c.a.ID, term.Seconds(ahead.Seconds()), c.b.ID)
		}
		if ahead > 0 {
			c.progress("waiting %s, until the clock of %s has passed the writes of %s", term.Seconds(ahead.Seconds()),
				c.b.ID, c.a.ID)
		}
		if err := wait.For(ctx, ahead); err != nil {
			return fmt.Errorf("keeping the content of %s: %w", c.b.ID, err)
		}
	}
	return nil
}
