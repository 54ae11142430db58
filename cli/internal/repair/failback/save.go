package failback

import (
	"cmp"
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/forecast"
	"github.com/zankv/zankv/cli/internal/term"
)

// saving holds the link from A back until it is known what it would do to B, the operator has answered, and all that
// it replaces is on disk.
type saving struct {
	*run
	deliveries []*delivery
	// paused says that pause has run, and unheld that it has found no changefeed.
	paused, unheld bool
	previewing     bool
}

// rounds is how often a key is looked at again because a client has written it in the meantime.
const rounds = 5

func (s *saving) close() {
	for _, d := range s.deliveries {
		d.close()
	}
}

func (s *saving) save(ctx context.Context) (string, error) {
	var writes, keys uint64
	for _, name := range s.namespaces {
		b, err := readBacklog(ctx, s.run, name)
		if err == nil {
			err = s.examine(ctx, b)
		}
		if err != nil {
			return "", fmt.Errorf("namespace %s: %w", name, err)
		}
		writes, keys = writes+b.writes, keys+b.keys
	}
	text := "no write is known to be missing"
	if writes > 0 {
		text = fmt.Sprintf("%s never received %s of %s", s.b.ID, term.Count(writes, "write"), term.Count(keys, "key"))
	}
	if n := s.count(func(e *forecast.Effect) bool { return e.Changes && !s.keeps(e) }); n > 0 {
		text += fmt.Sprintf("; delivery changes %s there, and deletes %d of them", term.Count(n, "key"),
			s.count(func(e *forecast.Effect) bool { return e.Deletes && !s.keeps(e) }))
	}
	if n := s.count(s.keeps); n > 0 {
		text += fmt.Sprintf("; %s keeps its content of %s", s.b.ID, term.Count(n, "key"))
	}
	taken, err := readTakenBack(ctx, s.run)
	if err != nil {
		return "", err
	}
	if open := taken.question(s.count(func(e *forecast.Effect) bool { return e.Changes && !s.keeps(e) })); open != nil {
		return text, cmp.Or(s.saveIfUnheld(ctx), open.err())
	}
	open := s.keyQuestions()
	err = open.collect(s.askAboutLibraries(ctx))
	if len(open) > 0 || s.previewing {
		open = append(open, s.foreseenQuestions()...)
	}
	if err = cmp.Or(err, open.err()); err == nil && !s.Switch.DryRun {
		if err := taken.save(ctx, s.deliveries); err != nil {
			return "", err
		}
		if err := s.prepare(ctx); err != nil {
			return "", err
		}
		return text, taken.resume(ctx)
	}
	if s.Switch.DryRun {
		err = cmp.Or(err, s.recordGaps(ctx))
	}
	return text, cmp.Or(s.saveIfUnheld(ctx), err)
}

// preview returns the step's questions, and changes nothing. The run must end afterwards.
func (s *saving) preview(ctx context.Context) error {
	s.Switch.DryRun, s.previewing = true, true
	_, err := s.save(ctx)
	return err
}

// foreseenQuestions returns the question that the step settle will ask, as far as the forecast shows it.
func (s *saving) foreseenQuestions() questions {
	n := 0
	for _, d := range s.deliveries {
		n += d.diverging
	}
	if n == 0 || s.Diverged != "" {
		return nil
	}
	return questions{{"--diverged", fmt.Sprintf("add --diverged %s, %s or %s, or decide when the links have caught up",
		s.b.ID, s.a.ID, Newest), fmt.Sprintf("%s will have different contents", term.Count(n, "key"))}}
}

// saveIfUnheld saves B's side before the operator has answered, if nothing holds a new syncer back.
func (s *saving) saveIfUnheld(ctx context.Context) error {
	if !s.unheld {
		return nil
	}
	s.warn("%s has no changefeed to %s that could be paused: start no syncer before you have answered", s.a.ID, s.b.ID)
	for _, d := range s.deliveries {
		if err := d.saveB(ctx, d.due); err != nil {
			return err
		}
	}
	return nil
}

// examine works out the effects of a backlog, and saves A's side. It changes no key.
func (s *saving) examine(ctx context.Context, b *backlog) error {
	if b.last > 0 {
		if err := s.pause(ctx); err != nil {
			return err
		}
	}
	all, err := s.openDatabases(ctx, b.name, s.ExportOnly && !s.Switch.DryRun)
	first := len(s.deliveries)
	for _, d := range all {
		s.deliveries = append(s.deliveries, &delivery{run: s.run, database: d, pause: s.pause})
	}
	if err != nil {
		return err
	}
	for _, d := range s.deliveries[first:] {
		if err := d.examine(ctx, b); err != nil {
			return err
		}
		b.last = max(b.last, d.last)
	}
	if b.last == 0 || s.Switch.DryRun {
		return nil
	}
	return b.export(ctx)
}

func (s *saving) count(is func(*forecast.Effect) bool) (n int) {
	for _, d := range s.deliveries {
		n += len(keysOf(d.due, is))
	}
	return n
}

// keyQuestions returns the questions about keys that have no answer.
func (s *saving) keyQuestions() (open questions) {
	a, b := s.a.ID, s.b.ID
	answers := func(flag, delivers string) string {
		return fmt.Sprintf("add %s %s to keep its content, or %[1]s %[3]s to %s. The loser is saved either way. "+
			"--export-only keeps all keys of %[2]s as they are", flag, b, a, delivers)
	}
	if n := s.count(func(e *forecast.Effect) bool { return e.Flushes && !s.keeps(e) }); n > 0 && s.Flushed == "" {
		open = append(open, question{"--flushed", answers("--flushed", "delete the keys"), fmt.Sprintf(
			"%s has deleted %s that %s still has: by a flush, by prefix, or by commands that no log tells",
			a, term.Count(n, "key"), b)})
	}
	if n := s.count(func(e *forecast.Effect) bool { return e.Loses && !s.keeps(e) }); n > 0 && s.Contested == "" {
		open = append(open, question{"--contested", answers("--contested", "deliver the writes"), fmt.Sprintf(
			"the link from %s would overwrite, delete or expire what clients have written to %s in %s",
			a, term.Count(n, "key"), b)})
	}
	return open
}

// askAboutLibraries shows the libraries and indexes that the link would change. Only the operator can keep one.
func (s *saving) askAboutLibraries(ctx context.Context) error {
	var names []string
	for _, d := range s.deliveries {
		all, err := diff.Libraries(ctx, d.A, d.B, 0)
		if err != nil {
			return err
		}
		for _, l := range all {
			a, b := l.A.Version, l.B.Version
			if !a.Later(b) {
				continue
			}
			s.warn("%s: %s", libraries.Named([]string{l.Name}), l.Contents(s.a.ID, s.b.ID))
			if b.Dated() && b.Time >= d.since || s.ExportOnly || !a.Exists() && s.Flushed != s.a.ID {
				names = append(names, l.Name)
			}
		}
	}
	if len(names) == 0 || s.Contested == s.a.ID {
		return nil
	}
	return cmp.Or(s.pause(ctx), ask("--contested", fmt.Sprintf("to keep the version of %s, run %s there again. "+
		"Or add --contested %s", s.b.ID, diff.LibraryCommands(names), s.a.ID),
		"%s changed %s later than %s did", s.a.ID, libraries.Named(names), s.b.ID))
}

// prepare carries out the answers. A key that clients write meanwhile may raise a new question.
func (s *saving) prepare(ctx context.Context) error {
	for round := 1; s.count(func(*forecast.Effect) bool { return true }) > 0; round++ {
		for _, d := range s.deliveries {
			if err := d.prepare(ctx, round == rounds); err != nil {
				return fmt.Errorf("namespace %s: %w", d.Name, err)
			}
		}
		if err := s.keyQuestions().err(); err != nil {
			return err
		}
	}
	return s.recordGaps(ctx)
}

func (s *saving) recordGaps(ctx context.Context) error {
	for _, d := range s.deliveries {
		if err := d.gaps.record(ctx); err != nil {
			return err
		}
	}
	return nil
}

// watch looks again at the keys whose unsent expiry has passed in the meantime. Call it often until the link has
// delivered: it may wait long for a syncer. It may pause the link.
func (s *saving) watch(ctx context.Context) error {
	s.paused = false
	for _, d := range s.deliveries {
		if err := d.foresee(ctx, d.deadlines.passed()); err != nil {
			return err
		}
	}
	if err := s.keyQuestions().err(); err != nil {
		return err
	}
	return s.prepare(ctx)
}

// pause pauses A's changefeeds to B, so that a syncer which starts meanwhile delivers nothing unasked.
func (s *saving) pause(ctx context.Context) error {
	if s.paused || s.Switch.DryRun {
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
	s.unheld = len(outbound) == 0
	return setPaused(ctx, s.a, outbound, true)
}
