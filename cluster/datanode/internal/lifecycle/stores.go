package lifecycle

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/meta"
)

// stores orders the opening of the replicas' stores. After a start, the leaders' come first: clients
// wait for them. The others follow one after the other (partition.Options.StoreTurns).
type stores struct {
	openEngine func(dir string) (engine.Engine, error)
	opening    chan struct{} // holds a token for each engine that is being opened
	turns      chan struct{}
}

const (
	// openAtOnce bounds how many replicas are opened or removed in parallel, and how many engines.
	openAtOnce = 16
	// leadersFirst bounds how long the remaining stores wait until all partitions have leaders. Some may
	// get none for a long time.
	leadersFirst   = 10 * time.Second
	lookForLeaders = 100 * time.Millisecond
	// storeTurn is the pause between two of them. An engine takes some 5 ms of processor time, so
	// clients keep most of a processor.
	storeTurn = 20 * time.Millisecond
)

func (s *stores) init(openEngine func(string) (engine.Engine, error)) {
	s.openEngine, s.opening, s.turns = openEngine, make(chan struct{}, openAtOnce), make(chan struct{})
}

func (s *stores) open(dir string) (engine.Engine, error) {
	s.opening <- struct{}{}
	defer func() { <-s.opening }()
	return s.openEngine(dir)
}

// storeTurns returns the channel on which a replica waits for its turn, or nil if it must open its store
// at once. That is so if its log may end before its store.
func (k *Keeper) storeTurns(ns *meta.Namespace, recoverIn uint64) <-chan struct{} {
	if k.o.Rejoin.Asked || ns.OptimizedFsync || recoverIn > 0 {
		return nil
	}
	return k.stores.turns
}

// allLed reports whether every replica here follows a leader, or is one and has its store.
func (k *Keeper) allLed() bool {
	for _, r := range k.o.Table.All {
		if r.Leadership().Leader == 0 {
			return false
		}
	}
	return true
}

// openLateStores gives the replicas their turns until ctx ends.
func (k *Keeper) openLateStores(ctx context.Context) error {
	select {
	case <-k.o.Table.Placed:
	case <-ctx.Done():
		return nil
	}
	for began := time.Now(); !k.allLed() && time.Since(began) < leadersFirst && ctx.Err() == nil; {
		_ = wait.For(ctx, lookForLeaders)
	}
	pause := time.NewTicker(storeTurn)
	defer pause.Stop()
	for {
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil
		}
		if len(k.stores.opening) > 0 { // somebody needs that one
			continue
		}
		select {
		case k.stores.turns <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
	}
}
