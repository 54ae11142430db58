package disk

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

const (
	// A claim ends claimLasts after it was last repeated.
	claimLasts = 15 * time.Second
	// A claim is reported as refused when it has waited claimPatience for the log.
	claimPatience = 30 * time.Second
)

// ErrLogGivesWay is the error for space that the log is about to free.
var ErrLogGivesWay = errors.New("the log is giving up the rest")

// claims are the space that copies of partitions are about to take. The zero value has none.
type claims struct {
	mu  sync.Mutex
	all map[string]claim // by partition
}

type claim struct {
	bytes, available uint64 // the latter if the log gave up all that it can
	granted          bool
	began, renewed   time.Time
}

// counts is false for a claim that can't be met. The log would give up its entries for nothing.
func (c *claim) counts() bool { return c.granted || c.bytes <= c.available }

// Claim says that a copy of a partition still needs so many bytes, and returns nil if they are free. The log gives way
// to the claim. Repeat the call every few seconds; 0 bytes end the claim. A granted claim stays granted.
func (s *Space) Claim(partition string, bytes uint64) error {
	now := s.last.Load()
	return s.claims.make(partition, bytes, now.room(0), now.room(now.yieldable))
}

// make records a claim, for which room is free, and atBest can be.
func (cs *claims) make(partition string, bytes, room, atBest uint64) error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c, known := cs.all[partition]
	if delete(cs.all, partition); bytes == 0 {
		return nil
	}
	for _, other := range cs.all {
		if other.granted {
			room -= min(room, other.bytes)
		}
		if other.counts() {
			atBest -= min(atBest, other.bytes)
		}
	}
	if c.renewed = time.Now(); !known {
		c.began = c.renewed
	}
	c.bytes, c.available, c.granted = bytes, atBest, c.granted || bytes <= room
	if cs.all == nil {
		cs.all = map[string]claim{}
	}
	if cs.all[partition] = c; c.granted {
		return nil
	}
	err := fmt.Errorf("the copy needs %s, and the disk has room for %s", bytesize.Text(bytes), bytesize.Text(room))
	if c.counts() {
		return fmt.Errorf("%w: %w", err, ErrLogGivesWay)
	}
	return err
}

// besides returns the space that the claims of other partitions are about to take.
func (cs *claims) besides(partition string) (bytes uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for other, c := range cs.all {
		if other != partition && c.counts() {
			bytes += c.bytes
		}
	}
	return bytes
}

// review drops the claims that have ended. It returns the space for the others, and the first of the refused ones.
func (cs *claims) review() (claimed uint64, refused health.RefusedCopy) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	maps.DeleteFunc(cs.all, func(_ string, c claim) bool { return time.Since(c.renewed) > claimLasts })
	for _, partition := range slices.Backward(slices.Sorted(maps.Keys(cs.all))) {
		c := cs.all[partition]
		if c.counts() {
			claimed += c.bytes
		}
		if !c.counts() || !c.granted && time.Since(c.began) > claimPatience {
			refused = health.RefusedCopy{Partition: partition, Bytes: c.bytes}
		}
	}
	return claimed, refused
}
