package partition

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/preload"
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
	more  bool   // the last round left expired keys or fields
	seen  uint64 // the store's count of expiries at the last round
	limit int    // of the current round
	keys  [][]byte
	// hashes are those with fields that have expired.
	hashes  []expiredHash
	expired expired
	pages   pages

	keyRound, fieldRound expiryRound
}

// expiryRound is a round that may wait for rows. It keeps its cutoff meanwhile: otherwise each attempt would find
// further keys, and miss again.
type expiryRound struct {
	backgroundReads
	cutoff int64
}

// attempt calls step with the round's cutoff, unless rows are being loaded.
func (r *expiryRound) attempt(a *applier, cutoff int64, step func(cutoff int64) error) error {
	if !r.waits || cutoff < r.cutoff {
		r.cutoff = cutoff
	}
	_, err := r.try(a, func() error { return step(r.cutoff) })
	return err
}

// expiredHash names fields of a hash that have expired.
type expiredHash struct {
	key        []byte
	generation uint64
	fields     [][]byte
}

// expireMore runs the next round if the last one left expired keys or fields.
func (e *expirer) expireMore() error {
	loaded := e.keyRound.loaded() || e.fieldRound.loaded()
	if !e.more || !(loaded && e.lead.hasRoom()) && !e.due(time.Now()) {
		return nil
	}
	return e.expire(e.Now())
}

// expire runs a round. Keys that are in flight are left to a later one.
func (e *expirer) expire(now time.Time) error {
	if e.more = e.servingNow(); !e.more {
		e.keyRound.idle()
		e.fieldRound.idle()
		return nil
	}
	// During an import the source removes its expired keys. A command that prolongs one may be on its way.
	mark, err := e.applier.store.ImportMark()
	if err != nil {
		return fmt.Errorf("partition %s: expiry: %w", e.name, err)
	}
	if e.more = !mark.Active(); e.more && e.lead.hasRoom() && e.group.Space() != multiraft.SpaceNone {
		if err := e.removeExpired(now); err != nil {
			return fmt.Errorf("partition %s: expiry: %w", e.name, err)
		}
	}
	e.pause(expirePause, e.more)
	return nil
}

// removeExpired proposes the removal of keys, and then that of fields.
func (e *expirer) removeExpired(now time.Time) (err error) {
	until := e.expiredUntil(now)
	if written := e.applier.store.Expiries(); !e.keyRound.waits {
		e.limit, e.seen = int(min(expireKeys+written-e.seen, expireMost)), written
	}
	if e.inPages() {
		wall := e.proposer.clock.Wall(now.UnixMilli())
		err = e.keyRound.attempt(e.applier, e.peers.ExpiryCutoff(wall), func(cutoff int64) error {
			return e.expirePage(cutoff, wall)
		})
	} else {
		err = e.keyRound.attempt(e.applier, e.peers.ExpiryCutoff(until), e.expireUpTo)
	}
	if err == nil {
		err = e.fieldRound.attempt(e.applier, until, e.expireFields)
	}
	e.more = e.more || e.keyRound.waits || e.fieldRound.waits
	return err
}

// expireEach calls expire for n keys, and returns the number of mutations. If rows are missing, it finds them all,
// and changes nothing.
func (eval *evaluator) expireEach(n int, expire func(i int) error) (emitted int, err error) {
	if n == 0 {
		return 0, nil
	}
	b := eval.openBatch()
	before, group := len(b.ev.Mutations), eval.proposer.nextGroup
	for i := range n {
		if err := expire(i); err != nil && !preload.IsMiss(err) {
			return 0, err
		}
	}
	if err = eval.applier.store.Miss(); err != nil {
		eval.rollback(b, before)
		eval.proposer.nextGroup = group
	}
	return len(b.ev.Mutations) - before, err
}

func (e *expirer) expireUpTo(cutoff int64) error {
	e.proposer.takeBackOffer()
	defer e.proposer.offerBatch()
	e.keys, e.more = e.keys[:0], false
	err := e.applier.store.Expired(cutoff, math.MaxInt, func(key []byte, _ int64) bool {
		if _, flying := e.flights.keys[string(key)]; flying {
			return true
		}
		if e.more = len(e.keys) == e.limit; e.more {
			return false
		}
		e.keys = append(e.keys, bytes.Clone(key))
		return true
	})
	if err != nil {
		return err
	}
	removed, err := e.evaluator.expireEach(len(e.keys), func(i int) error { return e.evaluator.expireKey(e.keys[i]) })
	e.figures.expired.Add(uint64(removed))
	return err
}

func (eval *evaluator) expireKey(key []byte) error {
	b := eval.openBatch()
	eval.tx.command, eval.tx.group = "", eval.proposer.nextGroup
	c := &eval.ctx
	c.Now, c.View, c.Tx = eval.peers.ExpiryCutoff(b.ev.Wall), &eval.view, &eval.tx
	eval.peers.Prepare(c)
	emitted, err := c.Expire(key)
	if emitted {
		eval.proposer.nextGroup++
	}
	return err
}

// expireFields removes fields that have expired at now.
func (e *expirer) expireFields(now int64) error {
	clear(e.hashes)
	e.hashes = e.hashes[:0]
	seen, size := 0, 0
	err := e.applier.store.ExpiredFields(now, e.limit, func(key []byte, generation uint64, field []byte) bool {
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
	e.more = e.more || seen == e.limit || size >= expireBytes
	e.proposer.takeBackOffer()
	defer e.proposer.offerBatch()
	_, err = e.evaluator.expireEach(len(e.hashes), func(i int) error { return e.evaluator.expireHash(&e.hashes[i]) })
	return err
}

func (eval *evaluator) expireHash(h *expiredHash) error {
	b := eval.openBatch()
	eval.tx.command, eval.tx.group = "", eval.proposer.nextGroup
	c := &eval.ctx
	c.Now, c.View, c.Tx = b.ev.Wall, &eval.view, &eval.tx
	eval.peers.Prepare(c)
	removed, err := c.ExpireFields(h.key, h.generation, h.fields)
	if preload.IsMiss(err) { // find the misses of its other fields
		m := event.Meta{Type: event.TypeHash, Generation: h.generation}
		for _, field := range h.fields {
			eval.view.applied().TouchElement(h.key, &m, field)
		}
	}
	if removed > 0 {
		eval.proposer.nextGroup++
	}
	return err
}
