package partition

import (
	"bytes"
	"errors"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// rehearsal runs commands against the caches only to find their misses. It is their View and their Tx, and
// discards replies and changes. To find many misses at once, it shows a missed key or member as absent. It runs
// no script. Any goroutine may have one.
type rehearsal struct {
	ctx   command.Context
	reply command.Reply
	rows  *store.Snapshot
	// wholeKeys says that writes log their keys' old values.
	wholeKeys bool
	// walked bounds the walks of each command, and left is what the current one has left, in bytes.
	walked, left int
	ended        bool // the current command gets no further rows
	buf          []byte
}

const (
	rehearsedWalk, longRehearsedWalk = 64 << 10, 2 << 20
	rehearsedMemory                  = 4 << 20
)

var errRehearsed = errors.New("partition: the rehearsal can't follow the command")

var rehearsals = sync.Pool{New: func() any { return new(rehearsal) }}

// newRehearsal returns a rehearsal, which the caller frees.
func (w *wiring) newRehearsal(walked int) *rehearsal {
	r := rehearsals.Get().(*rehearsal)
	r.walked, r.wholeKeys = walked, w.oldValues.Load()
	c := &r.ctx
	w.configure(c)
	c.View, c.Tx, c.Reply, c.Now = r, r, &r.reply, w.opts.Wall.Now().UnixMilli()
	c.Streams, c.JSON, c.FieldExpiry, c.NoExpiry = true, true, true, false
	account := &command.Account{Most: rehearsedMemory, Reserve: func(int64) bool { return true }}
	r.reply = command.Reply{Account: account}
	return r
}

func (r *rehearsal) free() { rehearsals.Put(r) }

// run rehearses commands that have passed Spec.Check.
func (r *rehearsal) run(rows *store.Snapshot, commands []command.Queued) {
	r.rows = rows
	for _, q := range commands {
		if r.touchKeys(q) && q.Spec.Run != nil && q.Spec.Flags&(command.Scripted|command.OnFeed) == 0 {
			r.evaluate(q)
		}
	}
}

// touchKeys reads the keys that a command names, and reports whether one of them has elements. Otherwise there is
// nothing more to find.
func (r *rehearsal) touchKeys(q command.Queued) (collection bool) {
	eachKeyOf(q.Spec, q.Args, func(key []byte) bool {
		m, ok := r.rows.TouchMeta(key)
		if collection = collection || ok && !m.Type.OneValue(); ok && r.wholeKeys && q.Spec.Flags&command.Write != 0 {
			r.rows.TouchElements(key, &m, store.Range{})
		}
		return true
	})
	return collection
}

func (r *rehearsal) evaluate(q command.Queued) {
	// The rows contradict each other in ways that no command has to expect. A real bug shows in the evaluation.
	defer func() { _ = recover() }()
	c := &r.ctx
	c.Forget()
	r.reply.Rewind(0)
	c.Spec, c.Args, r.left, r.ended = q.Spec, append(c.Args[:0], q.Args...), r.walked, false // XREAD replaces arguments
	_ = c.Evaluate()
}

// Emit implements command.Tx.
func (r *rehearsal) Emit(*event.Mutation) { r.ended = true }

// Meta implements command.View. Strings and documents are absent, so nothing is computed from them.
func (r *rehearsal) Meta(key []byte) (event.Meta, bool, error) {
	if r.ended {
		return event.Meta{}, false, errRehearsed
	}
	if m, ok := r.rows.TouchMeta(key); ok && !m.Type.OneValue() {
		m.Value = bytes.Clone(m.Value)
		return m, true, nil
	}
	return event.Meta{}, false, nil
}

// Element implements command.View.
func (r *rehearsal) Element(key []byte, m *event.Meta, sub []byte) (e command.Element, ok bool, err error) {
	if r.ended {
		return e, false, errRehearsed
	}
	e, r.buf, ok, err = r.rows.Element(r.buf, key, m, sub)
	switch {
	case preload.IsMiss(err):
		return e, false, nil
	case err == nil && !ok && r.ctx.Spec.Flags&command.Write != 0:
		_, r.buf, _ = r.rows.ElementTombstone(r.buf, key, sub)
	case m.Type == event.TypeHash:
		e.Value = nil // it would only fill the reply
	}
	return e, ok, err
}

// spend takes rows of so many bytes off the command's walks, and reports whether it may go on.
func (r *rehearsal) spend(rows int64, bytes int) bool {
	r.left -= int(min(rows, longRehearsedWalk))*elementOverhead + bytes
	r.ended = r.ended || r.left <= 0
	return !r.ended
}

// walkError returns the error with which a walk ends the command. One that has missed looks short instead, so
// that the command goes on to its other keys.
func (r *rehearsal) walkError(err error) error {
	switch {
	case r.ended:
		return errRehearsed
	case preload.IsMiss(err):
		return nil
	}
	return err
}

// Elements implements command.View.
func (r *rehearsal) Elements(
	key []byte, m *event.Meta, in command.Range, visit func([]byte, *command.Element) bool,
) error {
	if !r.spend(max(in.Skip, 1), 0) {
		return errRehearsed
	}
	return r.walkError(r.rows.Elements(key, m, in, func(sub []byte, e *command.Element) bool {
		return r.spend(1, len(sub)+len(e.Value)) && visit(sub, e)
	}))
}

// Scores implements command.View.
func (r *rehearsal) Scores(key []byte, m *event.Meta, in command.ScoreRange, visit func(float64, []byte) bool) error {
	if !r.spend(max(in.Skip, 1), 0) {
		return errRehearsed
	}
	return r.walkError(r.rows.Scores(key, m, in, func(score float64, member []byte) bool {
		return r.spend(1, len(member)) && visit(score, member)
	}))
}

// CountScores implements command.View.
func (r *rehearsal) CountScores(key []byte, m *event.Meta, in command.ScoreRange) (n int64, err error) {
	err = r.Scores(key, m, in, func(float64, []byte) bool { n++; return true })
	return n, err
}

// Sampler implements command.Sampler. The evaluation will draw other elements.
func (*rehearsal) Sampler([]byte, *event.Meta) store.Sample { return failingSample(errRehearsed) }

// Keys and Len implement command.View. No command that names keys needs them.
func (*rehearsal) Keys(command.Range, func([]byte, *event.Meta) bool) error { return errRehearsed }
func (*rehearsal) Len() int64                                               { return 0 }
