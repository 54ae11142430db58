package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/term"
)

const (
	// surveyKeys is the number of keys that a survey asks about before it waits for the answers.
	surveyKeys = 16 << 10
	// readsPerWrite is how much faster than Options.KeysPerSecond keys are read.
	readsPerWrite = 10
)

// survey asks the target about the keys of a backup, except for those that a run leaves out.
type survey struct {
	*run
	// contents compares values and expiries. Without it, the survey only asks whether the keys exist.
	contents bool
	// visit gets the answers about some keys of a file, in order. end is the place behind them.
	visit func(answers []*probe, end place) error

	at place // of the first key without an answer
}

// upTo surveys the keys before a place. It continues after failures that pass.
func (s *survey) upTo(ctx context.Context, end place) error {
	pace := newPace(s.KeysPerSecond * readsPerWrite)
	for s.at.before(end) {
		if err := s.persist(ctx, &s.at, func() error { return s.file(ctx, end, pace) }); err != nil {
			return err
		}
	}
	return nil
}

// file surveys the rest of the current file.
func (s *survey) file(ctx context.Context, end place, pace *pace) error {
	in, err := s.open(s.at)
	if err != nil {
		return err
	}
	defer in.Close()
	var asked []*probe
	for p := new(probe); ; {
		rec, at, err := in.next()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if done := err != nil || !at.before(end); done || len(asked) == surveyKeys {
			if err := s.collect(asked, at); err != nil || done {
				return err
			}
			asked = nil
		}
		if rec.Begins {
			p = &probe{place: at, leftOut: s.skipped[keyAt{at.File, at.Offset}] || s.expired(rec)}
		}
		if s.contents {
			p.want.addRecord(in.header.Type, rec)
		}
		if !rec.Ends || p.leftOut {
			continue
		}
		if err := pace.pay(ctx, s.conns); err != nil {
			return err
		}
		s.ask(p, in.key, rec)
		asked = append(asked, p)
		s.progress.surveyed.Add(1)
	}
}

// ask sends the questions about a key. rec is its last piece.
func (s *survey) ask(p *probe, key []byte, rec *backupfmt.Record) {
	c := s.of(key)
	c.command("PEXPIRETIME", key).read = p.readExpiry
	if s.contents && p.want.bytes <= comparedBytes {
		c.command("DUMP", key).read = p.readDump
	}
	p.wantExpiry = rec.Facts.ExpireAt
	p.claimed = !rec.Begins && s.Record != nil && s.Record.Claimed(s.Namespace, key)
	if len(c.next.ops) >= surveyKeys/connections/2 || len(c.next.data) >= batchBytes {
		c.flush()
	}
}

// collect waits for the answers, and passes them on.
func (s *survey) collect(asked []*probe, end place) error {
	if _, err := s.answered(); err != nil {
		return err
	}
	if err := s.visit(asked, end); err != nil {
		return err
	}
	s.at = end
	return nil
}

// Existing counts the keys of a backup that the target has.
type Existing struct {
	Keys int64 `json:"existing"`
	// Unknown counts the keys about which the target gave no answer, as to a login that may not read.
	Unknown int64 `json:"unknown,omitempty"`
}

// CountExisting asks the target for each key that Run would write.
func CountExisting(ctx context.Context, o Options, top *replaypb.TopologyResponse, progress *Progress,
) (n Existing, err error) {
	r, err := newRun(&o, top)
	if err != nil {
		return n, err
	}
	r.progress = progress
	defer r.disconnect()
	if r.targetIsEmpty() {
		return n, nil
	}
	s := survey{run: r, visit: func(answers []*probe, _ place) error {
		for _, p := range answers {
			if p.exists {
				n.Keys++
			} else if p.refused {
				n.Unknown++
			}
		}
		return nil
	}}
	err = s.upTo(ctx, place{File: len(o.Backup.Files)})
	return n, err
}

// targetIsEmpty reports whether the target is known to have no keys.
func (r *run) targetIsEmpty() bool {
	defer r.disconnect()
	if r.connectUpTo(1) != nil {
		return false
	}
	var size string
	r.conns[0].command("DBSIZE", nil).answer = &size
	return r.conns[0].wait() == nil && size == ":0"
}

// recheck compares the keys before the journal's place with the target, and writes those again that may differ.
func recheck(ctx context.Context, r *run, done place) error {
	var again int64
	s := survey{run: r, contents: !r.IfAbsent}
	s.visit = func(answers []*probe, end place) error {
		stale, from := map[int64]bool{}, end
		for _, p := range slices.Backward(answers) {
			if !p.equal() && (!r.IfAbsent || !p.exists || p.claimed) {
				stale[p.Offset], from = true, p.place
			}
		}
		if len(stale) == 0 {
			return r.Record.Confirm(ctx)
		}
		scratch := &journal{noted: noted{place: from}}
		err := r.persist(ctx, &scratch.place, func() error {
			return (&pass{run: r, journal: scratch, end: end, only: stale}).write(ctx)
		})
		again += scratch.Counts.Restored
		return err
	}
	if err := s.upTo(ctx, done); err != nil || again == 0 {
		return err
	}
	r.Say(fmt.Sprintf("restored %s of the earlier run again: gone, changed, or too large to compare",
		term.Count(uint64(again), "key")))
	return nil
}
