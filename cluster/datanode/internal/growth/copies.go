package growth

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
)

// repeatAfter is the pause before a copy that has failed begins again.
const repeatAfter = time.Minute

// copies keeps the copies that the metadata asks for, and deletes all others.
type copies struct {
	o *Options
	// changing is held while copies are begun or deleted, and while they are finished. A finished copy may be
	// committed, so nothing touches it until the metadata shows the end of the attempt. The first
	// takes its whole weight. It is held during calls of the disk, where a mutex would stop the clock of a test.
	changing *semaphore.Weighted
	mu       sync.Mutex
	failed   map[string]failure // by partition
}

type failure struct {
	at  time.Time
	err error
}

var errNoRoom = errors.New("the disk has no room for it")

// tend reads the view itself, because the one that has caused the call may be older than a finished copy.
func (c *copies) tend(*meta.View) (again time.Duration) {
	_ = c.changing.Acquire(context.Background(), meta.MaxGrownPartitions) // fails only with its context
	defer c.changing.Release(meta.MaxGrownPartitions)
	view := c.o.Meta.View()
	if view.Saved {
		return 0
	}
	for name, ns := range view.Namespaces {
		if order := ns.Growing; order.Partitions != 0 {
			again = lookEvery
			for _, h := range c.o.held(name) {
				if !order.Sealing && h.Namespace.Meta.Partitions < order.Partitions {
					c.keep(h, uint32(order.Partitions))
				}
			}
		}
	}
	left, err := c.deleteUnwanted(view)
	if err != nil {
		c.o.Logger.Error("the copies for a growth can't be deleted; retrying", "err", err)
	}
	if left {
		return lookEvery
	}
	return again
}

// keep makes sure that a replica is being copied.
func (c *copies) keep(h replicas.Held, partitions uint32) {
	state := h.Growth().Copies()
	left := uint64(float64(storedBytes(h)) * (1 - state.Progress))
	if state.Complete {
		left = 0
	}
	switch claim, begun := c.o.Space.ClaimSpare(h.Name(), left), state.Partitions != 0; {
	case errors.Is(claim, disk.ErrHeld) && !begun:
		c.note(h, failure{time.Now(), claim})
		return
	case errors.Is(claim, disk.ErrLogGivesWay) && !begun:
		return
	case errors.Is(claim, disk.ErrHeld):
		state.Err = claim
	case begun && !c.o.Space.HasRoom():
		state.Err = errNoRoom
	}
	if state.Err == nil && state.Partitions != partitions && time.Since(c.failure(h).at) > repeatAfter {
		state.Err = h.Growth().BeginCopy(partitions, c.folders(h))
		c.note(h, failure{})
	}
	if state.Err == nil || errors.Is(state.Err, partition.ErrClosed) {
		return
	}
	c.o.Logger.Warn("the copy of a partition for a growth has failed, and will begin again",
		"partition", h.Name(), "err", errors.Join(state.Err, c.delete(h, partitions)))
	c.note(h, failure{time.Now(), state.Err})
}

// storedBytes returns the size of a replica's store, or 0 if it is closed.
func storedBytes(h replicas.Held) uint64 {
	m, _ := h.EngineMetrics()
	return m.DiskBytes + m.MemtableBytes
}

func (c *copies) folders(h replicas.Held) func(uint32) string {
	return func(n uint32) string { return datadir.CopyDir(c.o.DataDir, h.Namespace.Meta.MagicCode, int(n)) }
}

func (c *copies) delete(h replicas.Held, partitions uint32) error {
	err := h.Growth().EndCopy()
	for n := range h.Growth().Children(partitions).All() {
		err = errors.Join(err, durable.Remove(c.folders(h)(n)))
	}
	return err
}

func (c *copies) note(h replicas.Held, f failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed[h.Name()] = f; f.err == nil {
		delete(c.failed, h.Name())
	}
}

func (c *copies) failure(h replicas.Held) failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed[h.Name()]
}

// deleteUnwanted deletes the copies of growths that were aborted, or whose partitions are open. left says that it has
// to look again.
func (c *copies) deleteUnwanted(view *meta.View) (left bool, err error) {
	magics, err := datadir.Copied(c.o.DataDir)
	for _, magic := range magics {
		if wanted, soon := c.wanted(view, magic); wanted {
			left = left || soon
			continue
		}
		for ns, r := range c.o.Table.All {
			if ns.Meta.MagicCode == magic {
				err = errors.Join(err, r.Growth().EndCopy())
				c.note(replicas.Held{Replica: r}, failure{})
			}
		}
		err = errors.Join(err, datadir.DeleteCopies(c.o.DataDir, magic))
	}
	return left || err != nil, err
}

// wanted reports whether the copies of the namespace with a magic code have to stay. soon says that the node is about
// to open them.
func (c *copies) wanted(view *meta.View, magic int64) (wanted, soon bool) {
	for name, ns := range view.Namespaces {
		if ns.MagicCode == magic {
			return view.Growing(&ns.Namespace).Partitions != 0, false
		}
		if last := ns.LastGrowth(); last == nil || last.MagicCode != magic {
			continue
		}
		served := c.o.Table.Lookup(name)
		soon = served == nil || served.Meta.MagicCode != ns.MagicCode
		for i := 0; i < len(ns.Partitions) && !soon; i++ {
			soon = ns.Partitions[i].Placement.Has(c.o.ID) && served.Replicas[i].Load() == nil
		}
		return soon, soon
	}
	return false, false
}
