package partition

import (
	"errors"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/store"
)

// A command that copies a large collection, as RENAME does, would stop the replica's goroutine
// while it reads. So another goroutine reads the collection, and then the command is evaluated
// with what was read. Until then a batch that is never proposed has the command's keys in flight.
// Their writers wait for it, and so do barriers, so the collection doesn't change.

// readAhead begins to read the collection that the evaluated request copies. The request becomes
// the next one of its lane again.
func (ld *leader) readAhead(l *queuedLane, req *command.Request) {
	read := ld.evaluator.ctx.Ahead.Read
	l.postpone(req)
	if ld.flights.anyFlying(req) { // in the open batch: the request waits until that is applied
		ld.proposer.closeBatch()
		return
	}
	holder, name := ld.flights.holdKeys(req), req.Spec.Name
	ld.tasks.Go(func() {
		select {
		case ld.reading <- struct{}{}:
		case <-ld.applier.done:
			return
		}
		content, err := ld.applier.readCollection(read)
		bug := notePanic(ld.opts.Panics, err, name, false)
		ld.box.call(func() {
			<-ld.reading
			if err == nil {
				l.ahead = content
			} else if bug != "" {
				l.aheadPanicked = req
			} else if !errors.Is(err, ErrClosed) && !errors.Is(err, errReplaced) {
				ld.opts.Fatal(err)
			}
			ld.settle(holder, command.Answered)
		})
	})
}

// anyFlying reports whether a key of a request has changes that aren't applied.
func (f *flights) anyFlying(req *command.Request) (flying bool) {
	eachKey(req, func(key []byte) bool {
		_, flying = f.keys[string(key)]
		return !flying
	})
	return flying
}

// holdKeys puts the keys of a request in flight until the returned batch is settled.
func (f *flights) holdKeys(req *command.Request) *batch {
	b := f.newBatch()
	eachKey(req, func(key []byte) bool {
		key = f.arena.copy(key)
		f.keys[asString(key)] = flightKey{batch: b, mutation: len(b.ev.Mutations)}
		b.ev.Mutations = append(b.ev.Mutations, event.Mutation{Key: key})
		return true
	})
	f.add(b)
	return b
}

// readCollection calls read with applied state. It returns an error if the store is replaced or
// closed before the end.
func (a *applier) readCollection(read func(command.ElementReader) (*command.Elements, error)) (content *command.Elements, err error) {
	defer panics.Catch(&err)
	err = a.read(func(s *store.Store) error {
		snap := s.Snapshot()
		defer snap.Close()
		content, err = read(interruptibleReader{snap, a})
		return err
	})
	return content, err
}

// interruptibleReader reads elements until the store is about to be replaced or closed.
type interruptibleReader struct {
	*store.Snapshot
	applier *applier
}

// Elements implements command.ElementReader.
func (b interruptibleReader) Elements(key []byte, m *event.Meta, in command.Range, visit func([]byte, *command.Element) bool) error {
	replacing := false
	err := b.Snapshot.Elements(key, m, in, func(sub []byte, e *command.Element) bool {
		replacing = b.applier.replacing.Load()
		return !replacing && visit(sub, e)
	})
	if replacing {
		return errReplaced
	}
	return err
}
