package partition

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/zankv/zankv/cluster/multiraft"
)

// The leader proposes the removal of expired keys in rounds between other work. A round removes
// expireKeys keys, and as many more as got an expiry since the last round, up to expireMost in all. So
// the backlog doesn't grow, however fast clients write, and many keys with one deadline leave most
// of the time to clients. Then it removes as many fields of hashes, with names of up to expireBytes.
const (
	expireKeys  = 800
	expireMost  = 4000
	expireBytes = 1 << 20
	expirePause = 25 * time.Millisecond
)

// expirer proposes the removal of expired keys and fields.
type expirer struct {
	*wiring
	applier   *applier
	flights   *flights
	proposer  *proposer
	evaluator *evaluator
	lead      *leader

	pacer
	more bool   // the last round left expired keys or fields
	seen uint64 // the store's count of expiries at the last round
	keys [][]byte
	// hashes are those with fields that have expired.
	hashes  []expiredHash
	expired expired
	pages   pages
}

// expiredHash names fields of a hash that have expired.
type expiredHash struct {
	key        []byte
	generation uint64
	fields     [][]byte
}

// expireMore runs the next round if the last one left expired keys or fields.
func (e *expirer) expireMore() error {
	if !e.more || !e.due(time.Now()) {
		return nil
	}
	return e.expire(e.Now())
}

// expire runs a round. Keys that are in flight are left to a later one.
func (e *expirer) expire(now time.Time) error {
	if e.more = e.servingNow(); !e.more {
		return nil
	}
	// During an import the source removes its expired keys. A command that prolongs one may be on its way.
	mark, err := e.applier.store.ImportMark()
	if err != nil {
		return fmt.Errorf("partition %s: expiry: %w", e.name, err)
	}
	if e.more = !mark.Active(); e.more && e.lead.hasRoom() && e.group.Space() != multiraft.SpaceNone {
		written := e.applier.store.Expiries()
		limit := min(expireKeys+written-e.seen, expireMost)
		e.seen = written
		until := e.expiredUntil(now)
		if e.inPages() {
			err = e.expirePage(e.proposer.clock.Wall(now.UnixMilli()))
		} else {
			err = e.expireUpTo(int(limit), e.peers.ExpiryCutoff(until))
		}
		if err == nil {
			err = e.expireFields(int(limit), until)
		}
		if err != nil {
			return fmt.Errorf("partition %s: expiry: %w", e.name, err)
		}
	}
	e.pause(expirePause, e.more)
	return nil
}

func (e *expirer) expireUpTo(limit int, cutoff int64) error {
	e.proposer.takeBackOffer()
	defer e.proposer.offerBatch()
	e.keys, e.more = e.keys[:0], false
	err := e.applier.store.Expired(cutoff, math.MaxInt, func(key []byte, _ int64) bool {
		if _, flying := e.flights.keys[string(key)]; flying {
			return true
		}
		if e.more = len(e.keys) == limit; e.more {
			return false
		}
		e.keys = append(e.keys, bytes.Clone(key))
		return true
	})
	if err != nil {
		return err
	}
	for _, key := range e.keys {
		if err := e.evaluator.expireKey(key); err != nil {
			return err
		}
	}
	return nil
}

func (eval *evaluator) expireKey(key []byte) error {
	b := eval.openBatch()
	eval.tx.command, eval.tx.group = "", eval.proposer.nextGroup
	c := &eval.ctx
	c.Now, c.View, c.Tx = eval.peers.ExpiryCutoff(b.ev.Wall), &eval.view, &eval.tx
	eval.peers.Prepare(c)
	emitted, err := c.Expire(key)
	if emitted {
		eval.figures.expired.Add(1)
		eval.proposer.nextGroup++
	}
	return err
}

// expireFields removes at most limit fields that have expired at now.
func (e *expirer) expireFields(limit int, now int64) error {
	clear(e.hashes)
	e.hashes = e.hashes[:0]
	seen, size := 0, 0
	err := e.applier.store.ExpiredFields(now, limit, func(key []byte, generation uint64, field []byte) bool {
		seen++
		if _, flying := e.flights.keys[string(key)]; flying {
			return true
		}
		if n := len(e.hashes); n == 0 || e.hashes[n-1].generation != generation || !bytes.Equal(e.hashes[n-1].key, key) {
			e.hashes = append(e.hashes, expiredHash{key: bytes.Clone(key), generation: generation})
		}
		h := &e.hashes[len(e.hashes)-1]
		h.fields = append(h.fields, bytes.Clone(field))
		size += len(field)
		return size < expireBytes
	})
	if err != nil || seen == 0 {
		return err
	}
	e.more = e.more || seen == limit || size >= expireBytes
	e.proposer.takeBackOffer()
	defer e.proposer.offerBatch()
	for i := range e.hashes {
		if err := e.evaluator.expireHash(&e.hashes[i]); err != nil {
			return err
		}
	}
	return nil
}

func (eval *evaluator) expireHash(h *expiredHash) error {
	b := eval.openBatch()
	eval.tx.command, eval.tx.group = "", eval.proposer.nextGroup
	c := &eval.ctx
	c.Now, c.View, c.Tx = b.ev.Wall, &eval.view, &eval.tx
	eval.peers.Prepare(c)
	removed, err := c.ExpireFields(h.key, h.generation, h.fields)
	if removed > 0 {
		eval.proposer.nextGroup++
	}
	return err
}
