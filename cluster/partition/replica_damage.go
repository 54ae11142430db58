package partition

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

// Damage is found in two ways. The replica's own work fails, and calls Options.Fatal. Or somebody else's
// does: a scan, a backup, the engine's compaction. The engine remembers that, and each tick asks it.
//
// A damaged replica retires: it answers no reads, evaluates and proposes nothing, and makes no snapshots.
// Its requests end Elsewhere, so the front end sends them to another replica. It still applies entries as
// long as it can, so that the writes in flight get their answers. Its node then closes it.
//
// If no other replica can take over, and only a read has failed, the replica goes on. The engine checks
// each block that it reads, so a read is either right or an error.

// damage is what a replica knows about damage to its store. Any goroutine may use it.
type damage struct {
	reason  atomic.Pointer[error] // the first one
	retired atomic.Bool
}

// IsDamage reports whether an error means that a replica's store is damaged or lost.
func IsDamage(err error) bool {
	return errors.Is(err, engine.ErrCorrupt) || errors.Is(err, store.ErrCorrupt) ||
		errors.Is(err, multiraft.ErrStateLost)
}

// Damage returns the reason why the replica's store counts as damaged, or nil.
func (w *wiring) Damage() error {
	if reason := w.damage.reason.Load(); reason != nil {
		return *reason
	}
	return nil
}

// Retired reports whether the replica has stopped serving because of damage.
func (w *wiring) Retired() bool { return w.damage.retired.Load() }

// NoteDamage says that the store is damaged or wrong. The replica retires if another one can take over.
// NoteDamage doesn't wait, and reports whether the replica is retired.
func (w *wiring) NoteDamage(reason error) bool {
	if w.opts.OnDamage == nil {
		return false
	}
	w.setDamage(reason, w.Retired() || w.opts.Replaceable())
	return w.Retired()
}

func (w *wiring) setDamage(reason error, retire bool) {
	news := w.damage.reason.CompareAndSwap(nil, &reason)
	if retire && !w.damage.retired.Swap(true) || news {
		w.box.poke()
		w.opts.OnDamage()
	}
}

// catchDamage makes Options.Fatal retire the replica if the error is damage.
func (w *wiring) catchDamage() {
	fatal := w.opts.Fatal
	if w.opts.OnDamage == nil {
		return
	}
	w.opts.Fatal = func(err error) {
		if IsDamage(err) {
			w.setDamage(err, true)
			return
		}
		fatal(err)
	}
}

// lookForDamage asks the engine. It runs on the replica's goroutine.
func (a *applier) lookForDamage() {
	if c, ok := a.state.engine.(engine.Checker); ok && a.Damage() == nil {
		if err := c.Damage(); err != nil {
			a.NoteDamage(err)
		}
	}
}

// verify reads all files of the store, and notes damage. It ends early when the replica is closed.
func (a *applier) verify(ctx context.Context) {
	ctx, cancel := a.untilClosed(ctx)
	defer cancel()
	err := a.read(func(*store.Store) error { return verifyEngine(ctx, a.state.engine) })
	if IsDamage(err) {
		a.NoteDamage(err)
	}
}

// CheckSender is called when a snapshot of this replica has turned out bad. The next one is made again,
// and the store is verified. That takes as long as reading all its files.
func (r *Replica) CheckSender(ctx context.Context) {
	r.snapshots.outdate()
	r.verify(ctx)
}

// VerifyCopy reads all files of a snapshot that has arrived in dir. IsDamage tells a bad copy from other
// errors.
func VerifyCopy(ctx context.Context, open func(dir string) (engine.Engine, error), dir string) error {
	e, err := open(dir)
	if err != nil {
		return err
	}
	if err := verifyEngine(ctx, e); err != nil {
		return closeAfter(err, e)
	}
	return e.Close()
}

// verifyEngine does nothing for an engine that reads all its files when it is opened.
func verifyEngine(ctx context.Context, e engine.Engine) error {
	if c, ok := e.(engine.Checker); ok {
		return c.Verify(ctx)
	}
	return nil
}

// Install implements multiraft.StateMachine. Damage, before or during the installation, retires the
// replica and leaves the node running.
func (r *Replica) Install(meta raftpb.SnapshotMetadata, dir string) error {
	err := r.install(meta, dir)
	if IsDamage(err) && r.opts.OnDamage != nil {
		r.setDamage(err, true)
	}
	if err != nil && r.Retired() {
		return fmt.Errorf("%w: %w", multiraft.ErrStateLost, err)
	}
	return err
}
