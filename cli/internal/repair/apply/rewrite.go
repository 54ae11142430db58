package apply

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// Change is what a line of a plan does to its key.
type Change struct {
	// Commands are run in one transaction.
	Commands []*Command
	// Lost is the content that the undo file gets.
	Lost Content
	// whole is the key's content afterwards; nil if the commands write only a part of the key.
	whole *Content
}

// Decide reads a key while tx watches it, and returns the change to make; nil for none. It runs on a
// goroutine of its own.
type Decide func(ctx context.Context, tx *redis.Tx) (*Change, error)

// line is a line of a plan that is being carried out.
type line struct {
	key    []byte
	decide Decide
	change *Change
	err    error    // of decide, or of the write
	after  *Content // the key as the write left it, if that had to be read
}

// One carries out a plan of one line. undo may be nil. The error is redis.TxFailedErr if somebody else
// wrote the key after decide began; nothing is written then.
func One(ctx context.Context, client *redis.Client, undo *Undo, key []byte, decide Decide) error {
	l := &line{key: key, decide: decide}
	err := rewrite(ctx, client, undo, []*line{l})
	switch {
	case err != nil || undo == nil || l.change == nil:
		return cmp.Or(l.err, err)
	case errors.Is(l.err, redis.TxFailedErr) || Closed(l.err):
		return cmp.Or(undo.dropLast(), l.err)
	case l.after != nil:
		l.change.whole = l.after
		return undo.completeLast(l.undone())
	}
	return l.err // after another error the key may be written, so the undo file keeps its line
}

// Closed reports whether a write failed because clients may not write to the cluster.
func Closed(err error) bool {
	return err != nil && strings.Contains(err.Error(), "only allowing syncer write")
}

// rewrite carries out lines at the same time. Each key is watched from its decision to its write. In
// between, the contents that will be lost go to disk together. If rewrite returns an error, nothing
// was written. Otherwise each line has the outcome of its write.
func rewrite(ctx context.Context, client *redis.Client, undo *Undo, lines []*line) (failed error) {
	decided, saved := make(chan error, len(lines)), make(chan struct{})
	var writes sync.WaitGroup
	for _, l := range lines {
		writes.Go(func() {
			watched := false
			l.err = client.Watch(ctx, func(tx *redis.Tx) (err error) {
				watched = true
				l.change, err = l.decide(ctx, tx)
				decided <- err
				if <-saved; failed != nil || l.change == nil {
					return err
				}
				return l.write(ctx, tx, undo != nil)
			}, string(l.key))
			if !watched {
				decided <- l.err
			}
		})
	}
	for range lines {
		failed = errors.Join(failed, <-decided)
	}
	if failed == nil && undo != nil {
		var entries []*plan.Entry
		for _, l := range lines {
			if l.change != nil {
				entries = append(entries, l.undone())
			}
		}
		failed = undo.save(entries)
	}
	close(saved)
	writes.Wait()
	return failed
}

// undone returns the line of the undo file.
func (l *line) undone() *plan.Entry {
	lost := &l.change.Lost
	e := &plan.Entry{Choice: plan.Put, Key: l.key, Sum: unknownSum, ExpireAt: lost.ExpireAt, Dump: lost.Dump}
	if l.change.whole != nil {
		e.Sum = l.change.whole.sum()
	}
	return e
}

// write runs the commands. An undo file needs the whole content that they leave. If that isn't known,
// it is read in the same transaction, so that no other client's write becomes a part of it.
func (l *line) write(ctx context.Context, tx *redis.Tx, undoable bool) error {
	var dump, expiry *redis.Cmd
	_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
		for _, cmd := range l.change.Commands {
			p.Do(ctx, cmd.args()...)
		}
		if undoable && l.change.whole == nil {
			dump, expiry = p.Do(ctx, "DUMP", l.key), p.Do(ctx, "PEXPIRETIME", l.key)
		}
		return nil
	})
	switch {
	case dump == nil:
	case errors.Is(err, redis.Nil): // of DUMP: the commands removed the key
		l.after, err = &Content{}, nil
	case err == nil:
		text, _ := dump.Text()
		at, _ := expiry.Int64()
		l.after = &Content{Dump: []byte(text), ExpireAt: max(at, 0)}
	}
	return err
}
