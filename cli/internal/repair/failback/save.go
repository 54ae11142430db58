package failback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/loss"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/conflict"
)

// saving finds A's unsent writes and saves them. It holds the link back until contested keys have their answer.
type saving struct {
	*run
	writes, keys uint64
	// contested counts the keys without an answer, and libraries names such libraries and indexes.
	contested int
	libraries []string
	// partial are the databases whose log lacks unsent writes.
	partial []string
	paused  bool
}

// unsent is what A's log has for one database.
type unsent struct {
	// listed says that the log has all writes that B lacks.
	listed bool
	keys   loss.Summary
	// since is a time (ns) before the writes of B's clients.
	since int64
	// overwriting has the keys in which a write meets an older one of B's clients. whole has the last write of each
	// whole key that came after since.
	overwriting map[string]bool
	whole       map[string]contents.Version
}

func (s *saving) save(ctx context.Context) (string, error) {
	for _, name := range s.namespaces {
		if err := s.saveNamespace(ctx, name); err != nil {
			return "", fmt.Errorf("namespace %s: %w", name, err)
		}
	}
	switch a, b := s.a.ID, s.b.ID; {
	case s.contested > 0:
		return "", ask("--contested", fmt.Sprintf("add --contested %s to keep its content, or --contested %s "+
			"to deliver the writes. The loser is saved either way", b, a),
			"%s wrote %s later than %s did, so its link would overwrite what clients have written there since",
			a, term.Count(s.contested, "key"), b)
	case len(s.libraries) > 0:
		return "", ask("--contested", fmt.Sprintf("to keep the version of %s, run %s there again. "+
			"Or add --contested %s",
			b, diff.LibraryCommands(s.libraries), a), "%s changed %s later than %s did", a,
			libraries.Named(s.libraries), b)
	case s.writes == 0:
		return "no write is known to be missing", nil
	}
	return fmt.Sprintf("%s never received %s of %s", s.b.ID, term.Count(s.writes, "write"),
		term.Count(s.keys, "key")), nil
}

func (s *saving) saveNamespace(ctx context.Context, name string) error {
	all, last, err := s.list(ctx, name)
	if err != nil {
		return err
	}
	if last > 0 && !s.Switch.DryRun {
		if err := s.pause(ctx); err != nil {
			return err
		}
		if err := s.export(ctx, name, last); err != nil {
			return err
		}
	}
	return s.eachDatabase(ctx, name, func(d *database) error {
		u := all[d.Number]
		if u == nil {
			u = &unsent{}
			if u.since, err = s.firstWrite(ctx, d.Home, d.B); err != nil {
				return err
			}
		}
		if err := s.delivered(ctx, d, u.since); err != nil {
			return err
		}
		return (&contest{saving: s, database: d, unsent: u}).decide(ctx)
	})
}

// list reads and shows the unsent writes of a namespace, by database. last is the time of the latest one.
func (s *saving) list(ctx context.Context, name string) (all map[int]*unsent, last int64, err error) {
	lost, err := loss.InCluster(ctx, s.a.Cluster, name, s.b.Cluster)
	if err != nil {
		return nil, 0, s.unlisted(name, err)
	}
	all = map[int]*unsent{}
	for _, d := range lost.Databases {
		u := &unsent{keys: loss.Summary{}, overwriting: map[string]bool{}, whole: map[string]contents.Version{}}
		if u.since, err = s.firstWrite(ctx, name, d.Survivor()); err != nil {
			return nil, 0, err
		}
		err := d.Find(ctx, func(w *loss.Write) error {
			u.add(w)
			return nil
		})
		if err != nil {
			if err := s.unlisted(d.Name, err); err != nil {
				return nil, 0, err
			}
			continue
		}
		u.listed, all[d.Number] = true, u
		for _, k := range u.keys.Keys() {
			s.writes, s.keys, last = s.writes+k.Writes, s.keys+1, max(last, k.Last.Time)
			s.show(Unsent, &database{Database: d.Database}, k.Key, k.String())
		}
	}
	return all, last, nil
}

// unlisted returns nil for an error that says that A's log can't tell which writes B lacks.
func (s *saving) unlisted(name string, err error) error {
	if !slices.Contains([]failure.Code{failure.NotFound, failure.Compacted, failure.Mismatch}, failure.Of(err).Code) {
		return err
	}
	s.partial = append(s.partial, name)
	s.warn("the unsent writes to %s can't be listed, so only its keys are checked: %s", name, failure.Of(err).Message)
	return nil
}

// firstWrite returns a time (ns) before all writes that B's clients have made in a database since the failover. The
// generation is by the clock of the operator's machine, and B's log may not reach back to the opening.
func (s *saving) firstWrite(ctx context.Context, home string, b *contents.Live) (int64, error) {
	if b == nil {
		return math.MaxInt64, nil
	}
	first, err := b.FirstAfterSwitch(ctx)
	if err != nil && failure.Of(err).Code == failure.Compacted {
		return s.opened[home] - int64(maxSkew), nil
	}
	return min(first, cmp.Or(s.opened[home], first)), err
}

func (u *unsent) add(w *loss.Write) {
	key := string(w.Line.Mutation.Key)
	u.keys.Add(w)
	if slices.ContainsFunc(w.Stored, func(v contents.Version) bool { return u.meets(w.Version, v) }) {
		u.overwriting[key] = true
	}
	if w.Line.Mutation.WritesWhole() && w.Version.Time >= u.since {
		u.whole[key] = w.Version
	}
}

// meets reports whether a write would replace a stored one that B's clients have made.
func (u *unsent) meets(write, stored contents.Version) bool {
	return u.since <= stored.Time && stored.Cluster != "" && stored.Cluster != write.Cluster && write.Later(stored)
}

// pause pauses A's changefeeds to B, so that a syncer which starts meanwhile delivers nothing unasked.
func (s *saving) pause(ctx context.Context) error {
	if s.paused {
		return nil
	}
	s.paused = true
	names, err := s.databases(ctx)
	if err != nil {
		return err
	}
	outbound, _, err := feedsOf(ctx, s.link, names)
	if err != nil {
		return err
	}
	return setPaused(ctx, s.a, outbound, true)
}

// export writes the unsent writes of a namespace to a file, unless an earlier run has. That one had all of them.
func (s *saving) export(ctx context.Context, name string, last int64) error {
	path, err := s.files.path(name, last, ".jsonl")
	if err != nil {
		return err
	}
	if _, err = os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		partial, _ := filepath.Glob(path + ".db*") // of a run that was killed
		for _, file := range partial {
			_ = os.Remove(file) // Export names a file that is in its way
		}
		_, err = loss.Export(ctx, s.a.Cluster, name, path, func(from *contents.Live) ([]tail.Partition, error) {
			if slices.Contains(s.partial, from.Namespace) { // the rest of its log is better than nothing
				return loss.Retained(from), nil
			}
			return loss.Missing(ctx, from, s.b.Cluster)
		})
		if err != nil {
			_ = durable.Remove(path) // the next run would take it for whole
		}
	}
	if err == nil {
		err = durable.SyncDir(s.files.dir)
	}
	if err == nil {
		s.files.name(s.run, path, "unsent writes")
	}
	return err
}

// delivered names what a link has done in a database before this run could look.
func (s *saving) delivered(ctx context.Context, d *database, since int64) error {
	log, err := conflicts.OpenLog(ctx, s.b.Cluster, d.Name, d.Number)
	if err != nil {
		return err
	}
	overwritten := 0
	err = log.Groups(ctx, &replaypb.Filter{Sources: []string{s.a.ID}, Since: since}, func(rows []*client.Row) error {
		for _, r := range rows {
			if r.Record.Action == conflict.Overwrite && r.Record.Here.Version.Time >= since {
				overwritten++
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	reach, err := d.B.Reach(ctx)
	if err != nil {
		return err
	}
	for stream, at := range reach.Times {
		if stream.Cluster != s.a.ID || at < since {
			continue
		}
		ran := "has run"
		if at < s.opened[d.Home] { // since may be a minute early
			ran = "may have run"
		}
		text := fmt.Sprintf("a link from %s %s in %s since the failover. Unless an earlier failback started it, "+
			"the writes that it delivered were neither saved nor checked", s.a.ID, ran, d.Name)
		if overwritten > 0 {
			text += fmt.Sprintf(". They overwrote %s of %s: zankv-repair conflicts list "+
				"--nodes %s --namespace %s --since %s",
				term.Count(overwritten, "write"), s.b.ID, s.b, d.Name, time.Unix(0, since).UTC().Format(time.RFC3339))
		}
		s.warn("%s", text)
		break
	}
	return nil
}
