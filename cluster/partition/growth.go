package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// Growth is a replica's part when its namespace multiplies its partitions. The replica copies its rows for the
// partitions that will replace it (growth_copy.go), and the leader seals the partition. A replica of a new partition
// opens such a copy (growth_found.go). cluster/placedriver/growth/DESIGN.md has the whole design.
//
// Any goroutine may call its methods.
type Growth struct{ r *Replica }

// Growth returns the replica's part in a growth.
func (r *Replica) Growth() Growth { return Growth{r} }

// The reasons why a partition can't be sealed.
var (
	ErrSwitching = errors.New("a switch to another cluster is unfinished")
	ErrImporting = errors.New("an import from Redis is under way")
	ErrSyncing   = errors.New("a full sync from another cluster is under way")
)

// Obstacle returns the reason why the partition can't be sealed at present, or nil.
func (g Growth) Obstacle() error { return g.r.read(sealObstacle) }

func sealObstacle(s *store.Store) error {
	order, orderErr := s.OrderMark()
	imported, importErr := s.ImportMark()
	row, rowErr := s.SwitchRecord()
	record, recordErr := primacy.DecodeRecord(row)
	syncing := false
	err := errors.Join(orderErr, importErr, rowErr, recordErr, s.Senders(func(_ store.SenderID, at store.Sender) bool {
		syncing = at.Sync != nil
		return !syncing
	}))
	switch {
	case err != nil:
		return err
	case order.Leaving, record.Switch != nil && record.Switch.Grant != nil: // a grant names the ends of these logs
		return ErrSwitching
	case imported.Active():
		return ErrImporting
	case syncing:
		return ErrSyncing
	}
	return nil
}

// HasGroups reports whether consumer groups read the partition's events.
func (g Growth) HasGroups() (has bool) {
	_ = g.r.read(func(s *store.Store) error { // a replica that can't be read can't be copied either
		return s.Own(event.OwnGroup, func(_, _ []byte) bool { has = true; return false })
	})
	return has
}

// Peers returns the clusters that take the partition's changes.
func (g Growth) Peers() (all []string) {
	_ = g.r.read(func(s *store.Store) error { // see HasGroups
		return s.Peers(func(cluster string, _ store.Peer) bool { all = append(all, cluster); return true })
	})
	return all
}

// Seal logs a barrier after which no leader serves: nothing is read, written, expired or taken from other clusters.
// Only the feed stays readable. The errors are those of Obstacle, ErrNotLeader, ErrUnknownOutcome and ErrClosed.
func (g Growth) Seal(ctx context.Context, attempt uint64) error {
	r := g.r
	err := r.runTask(ctx, &task{spec: switchRole, run: func(l *queuedLane, req *command.Request) {
		if err := sealObstacle(r.store); err != nil {
			r.lead.refuseTask(l, req, err)
			return
		}
		r.proposer.answerWithBatch(l, req, r.sealBatch(attempt))
	}})
	if err != nil {
		return fmt.Errorf("partition %s: %w", r.name, err)
	}
	return nil
}

func (r *Replica) sealBatch(attempt uint64) *batch {
	b := r.evaluator.openBatch()
	b.Put(store.SealChange(attempt))
	b.ev.Format = event.GrowthFormat
	return b
}

// Sealed returns the attempt for which the partition is sealed in applied state, or 0. It never waits.
func (g Growth) Sealed() uint64 {
	if s := g.r.lastStore.Load(); s != nil {
		return s.State().Seal
	}
	return 0
}

// unseal proposes the end of a seal whose attempt was withdrawn. A dropped proposal is repeated.
func (r *Replica) unseal(attempt uint64) {
	if attempt <= r.settings.Load().Withdrawn && r.flights.birth == nil {
		r.flights.birth = r.sealBatch(0)
		r.proposer.closeBatch()
	}
}

// do runs f on the replica's goroutine.
func (g Growth) do(f func() error) error {
	done := make(chan error, 1)
	g.r.box.call(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-g.r.done:
		return ErrClosed
	}
}
