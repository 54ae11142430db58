package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/cdc/imports/spool"
	"github.com/zankv/zankv/cli/internal/failure"
)

// shared is what all shards of an import use.
type shared struct {
	target *target
	limits restore.Limits
	window *semaphore.Weighted
	say    func(string)
	// report stores the record.
	report func(context.Context) error
	shards int // their number, which never changes during an import
}

// shard follows one master. One goroutine takes the master's bytes into the spool, and another one applies them.
type shard struct {
	*shared
	master    *source.Master
	spool     *spool.Spool
	libraries bool // see router
	state     shardState
	current   atomic.Pointer[source.Link]
	told      map[string]bool // the commands of which the applying goroutine has said that they can't be replayed

	// The goroutine of run owns these.
	link *source.Link // a link that isn't read yet, or nil
	// furthest is the highest checkpoint of any partition when this process began.
	furthest *replaypb.ImportCheckpoint
	stop     func() // ends the applying goroutine, and waits for it
}

// run follows the master until ctx ends, or until an error that repeating can't cure.
func (s *shard) run(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	s.stop = func() {}
	defer func() {
		if s.stop(); errors.Is(context.Cause(ctx), errDump) {
			_ = s.spool.Clear() // otherwise the next run gives the same error
		}
	}()
	if s.spoolContinues() {
		s.startApplying(ctx, fail, nil)
	} else if err := s.spool.Clear(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		err := s.receive(ctx, fail)
		if _, passes := errors.AsType[*failure.Failure](err); !passes || source.Final(err) {
			fail(err)
		} else if ctx.Err() == nil && s.state.setProblem(err.Error()) {
			s.say(fmt.Sprintf("%v; connecting again", err))
		}
		_ = wait.For(ctx, s.state.pause()) // the loop ends with ctx
	}
	return context.Cause(ctx)
}

// spoolContinues reports whether the spool has all that isn't applied. It may hold a copy that isn't begun.
func (s *shard) spoolContinues() bool {
	head, end := s.spool.State()
	at := s.state.get().progress
	return head.Copy > at.Copy || head.Copy == at.Copy && head.Copy != 0 && end >= at.Offset
}

// receive takes the master's bytes into the spool until the link breaks.
func (s *shard) receive(ctx context.Context, fail func(error)) (err error) {
	link := s.link
	if s.link = nil; link == nil {
		if link, err = s.connect(ctx); err != nil {
			return err
		}
	}
	defer link.Close()
	defer context.AfterFunc(ctx, link.Close)()
	s.state.setProblem("")
	s.current.Store(link)
	head, _ := s.spool.State()
	at := s.state.get().progress
	var early *preparation
	switch {
	case link.Full:
		if max(head.Copy, at.Copy) != 0 {
			s.say(link.Address + " can't continue its stream where the import is: starting over with a full sync")
		}
		early, err = s.receiveDump(ctx, link, max(time.Now().UnixMicro(), head.Copy+1, at.Copy+1))
	case head.Copy == 0:
		err = s.spool.Begin(spool.Head{Copy: at.Copy, ID: link.ID, Base: link.Offset})
	case head.ID != link.ID:
		err = s.spool.Rename(link.ID)
	}
	if err != nil {
		return err
	}
	if !link.Full {
		s.say(fmt.Sprintf("continuing at offset %d of %s, by a partial resync", link.Offset, link.Address))
	}
	if link.Full || head.Copy == 0 {
		s.startApplying(ctx, fail, early)
	}
	return link.ReceiveStream(s.spool.Append)
}

// connect links to the master. It protects a complete copy from a master that has lost its data.
func (s *shard) connect(ctx context.Context) (*source.Link, error) {
	head, _ := s.spool.State()
	at := s.state.get().progress
	if head.Copy == 0 && !at.Loaded {
		return s.sync(ctx)
	}
	id := cmp.Or(head.ID, at.ID)
	info, err := s.master.Locate(ctx, id)
	if err != nil {
		return nil, err
	}
	if info.Knows(id) { // otherwise a PSYNC would make it fork in vain
		link, err := s.sync(ctx)
		if err != nil || !link.Full || link.Master.Knows(id) && !link.Master.Empty() {
			return link, err
		}
		link.Close()
	}
	return nil, failure.New(failure.Unavailable, "", "%s is empty or has restarted, so the copy stays. To replace it, "+
		"start the importer with --start-over; %s", s.master.Address(), withoutSource)
}

// sync asks for the stream behind the spool. Without a spool it asks for what some partition may lack.
func (s *shard) sync(ctx context.Context) (*source.Link, error) {
	if head, end := s.spool.State(); head.Copy != 0 {
		return s.master.Sync(ctx, head.ID, end)
	}
	at := s.state.get().progress
	if !at.Loaded {
		return s.master.Sync(ctx, at.ID, source.Anew)
	}
	// After a failover the master may have the stream up to at.Offset, but lack what single partitions have
	// applied since. Asking for the furthest checkpoint finds that out.
	if s.furthest.GetCopy() == at.Copy && s.furthest.GetOffset() > at.Offset {
		probe, err := s.master.Sync(ctx, s.furthest.GetReplicationId(), s.furthest.GetOffset())
		if err != nil || probe.Full {
			return probe, err
		}
		probe.Close()
		at.ID = probe.ID
	}
	return s.master.Sync(ctx, at.ID, at.Offset)
}

// receiveDump replaces the spool's content by the dump of a full sync. Until that has arrived, the
// namespace's copy stays valid. The dump is prepared while it arrives, and the caller must end that.
func (s *shard) receiveDump(ctx context.Context, link *source.Link, copyNumber int64) (*preparation, error) {
	s.stop()
	s.state.received.Store(0)
	s.state.update(func(now *shardStatus) { now.replacing, now.oldest = true, time.Time{} })
	defer s.state.update(func(now *shardStatus) { now.replacing = false })
	if err := s.spool.Clear(); err != nil {
		return nil, err
	}
	f, err := private.Create(s.spool.DumpPath())
	if err != nil {
		return nil, err
	}
	arrived := make(chan struct{})
	early := s.prepare(ctx, arrived)
	if err = cmp.Or(link.ReceiveDump(io.MultiWriter(f, &s.state.received)), f.Close()); err == nil {
		close(arrived)
		s.state.abandon(link.ID)
		err = s.spool.Begin(spool.Head{Copy: copyNumber, ID: link.ID, Base: link.Offset})
	}
	if err != nil {
		early.end()
		return nil, err
	}
	return early, nil
}

// startApplying applies the spool on another goroutine, whose error goes to fail. That goroutine takes
// over early, which is the preparation of the spool's dump or nil.
func (s *shard) startApplying(ctx context.Context, fail func(error), early *preparation) {
	ctx, cancel := context.WithCancel(ctx)
	over := make(chan struct{})
	s.stop = func() {
		cancel()
		<-over
	}
	go func() {
		defer close(over)
		defer early.end()
		for dump := early; ctx.Err() == nil; dump = nil {
			err := s.apply(ctx, dump)
			if refused, ok := errors.AsType[*refusedUnit](err); ok {
				err = s.noteRefused(ctx, refused)
			}
			if err != nil && ctx.Err() == nil {
				fail(err)
			}
		}
	}()
}

// apply loads the spool's dump unless that is done, and then follows its stream. If dump is nil, it
// prepares the dump itself.
func (s *shard) apply(ctx context.Context, dump *preparation) error {
	head, _ := s.spool.State()
	at := s.state.get().progress
	if at.Copy != head.Copy || !at.Loaded {
		if at.Copy != head.Copy {
			at.Stale = nil
		}
		at = progress{Copy: head.Copy, ID: head.ID, Offset: head.Base, Stale: at.Stale}
		if dump == nil {
			dump = s.prepare(ctx, nil)
		}
		defer dump.end()
		if err := s.beginCopy(ctx, at, dump); err != nil {
			return err
		}
	}
	name, slots := s.master.Shard().Name, source.ParseSlots(s.master.Shard().Slots)
	p := &pipeline{target: s.target, window: s.window, name: name, copy: at.Copy, id: func() string {
		head, _ := s.spool.State()
		return head.ID
	}}
	r := &router{pipeline: p, slots: slots, libraries: s.libraries, recopier: recopier{shard: s}}
	return p.run(ctx, &s.state, func() error {
		if !at.Loaded {
			l := loader{router: r, done: at}
			if err := l.load(dump); err != nil {
				return err
			}
			at = l.done
		}
		in := s.spool.Read(p.ctx, at.Offset)
		defer in.Close()
		return r.follow(readTransactions(in, at), at)
	})
}

// errDump marks the errors after which the next run needs another dump.
var errDump = errors.New("nothing of it was loaded")

// beginCopy checks the dump, and stores the new copy in the record before any partition learns of it.
func (s *shard) beginCopy(ctx context.Context, at progress, dump *preparation) error {
	s.state.applied(at)
	err := dump.wait(ctx)
	if err == nil && dump.refused.String() != "" {
		err = failure.New(failure.Refused, "remove these keys or raise the limits, and repeat the command",
			"the dump of %s has data that ZanKV can't store: %s", s.master.Address(), dump.refused.String())
	}
	if source.Final(err) {
		return fmt.Errorf("%w; %w", err, errDump)
	}
	if err != nil {
		return err
	}
	if dropped := dump.dropped.String(); dropped != "" {
		s.say("not imported: " + dropped)
	}
	s.state.update(func(now *shardStatus) { now.dumpKeys = dump.keys })
	return s.report(ctx)
}

// watch asks the master for its state regularly. It returns when ctx ends, or slots move.
func (s *shard) watch(ctx context.Context) error {
	for {
		info, err := s.master.Look(ctx)
		if head, end := s.spool.State(); info.ID() == head.ID && head.ID != "" {
			if errors.Is(err, source.ErrSlots) {
				return err
			}
			s.state.update(func(now *shardStatus) { now.sourceOffset, now.heard = info.Offset(), time.Now() })
			if link := s.current.Load(); link != nil && info.ShuttingDown() && end >= info.Offset() {
				link.Close() // the master would wait in vain for an acknowledgement
			}
		}
		if err := wait.For(ctx, retryPause); err != nil {
			return err
		}
	}
}
