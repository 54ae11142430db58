package intake

import (
	"bytes"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// Limits of one event that takes over a chunk.
const (
	// An event ends after syncBytes were written, or syncVisits keys and elements were read.
	syncBytes  = 1 << 20
	syncVisits = 1 << 14
	// spanElements is the number of stored elements that are decided together.
	spanElements = 1 << 10
)

// chunkProgress is the progress through a chunk.
type chunkProgress struct {
	after []byte // the last completed key, which may be empty; nil if there is none
	row   int    // index of the next row
	gone  int    // number of keys in chunkCall.absent that are done

	// inside: the cursor is within key. Then row is the key's next row, and elem the next element
	// of that row.
	inside bool
	key    []byte
	elem   int
	found  conflict.Found
	length bitmapLength
	// goesOn: the key was begun in an earlier chunk.
	goesOn bool
	// changed and noted: the key got a change, and a record in the conflict log.
	changed, noted bool
	// swept: stored content of another type has been decided. From then on sub is the last row
	// element that is in; before, it is the last element that was swept. hasSub says whether there
	// is one.
	swept  bool
	sub    []byte
	hasSub bool
	// rested: the stored elements after those of all rows have been decided, too.
	rested bool
}

// evaluate takes over as much of the chunk as fits into one event.
func (c *chunkCall) evaluate(b *Batch, at *store.Sender) (Ending, error) {
	r := c.r
	start := savepoint{mutations: len(b.Event.Mutations), own: len(b.Event.Own)}
	// Nothing is applied during an evaluation. A real snapshot would also make RocksDB rewrite the
	// files that it ingests meanwhile.
	c.snap = r.core.Store().Live(nil)
	err := c.open(b, at)
	if err == nil {
		err = c.steps(b, at)
	}
	c.close()
	if err != nil {
		r.rollbackTo(b, &start)
		return 0, err
	}
	c.move(b, at, len(b.Event.Mutations) > start.mutations)
	return Written, nil
}

// open prepares an event.
func (c *chunkCall) open(b *Batch, at *store.Sender) (err error) {
	r := c.r
	c.p = &r.replaying
	c.p.begin(r, b, c.chunk.Sender)
	c.translate()
	c.p.at(c.chunk.Base)
	c.p.env.Names = r.clusters.names
	c.p.replayed.Skipped, c.passed = c.passed, 0
	c.take.Env, c.take.Base = &c.p.env, event.Version{Time: at.Sync.Time, Cluster: c.p.env.Origin.Cluster}
	c.take.Horizons, c.take.Known = c.take.Horizons[:0], c.take.Known[:0]
	c.take.ExpiredUntil = r.sinking.highestCutoff
	if err := c.openGaps(at); err != nil {
		return err
	}
	for _, id := range r.clusters.names {
		known := int64(0)
		if id == c.chunk.Sender.Cluster {
			known = at.Time
		} else if r.sends(id) {
			known = r.reachedOf(id)
		}
		c.take.Horizons, c.take.Known = append(c.take.Horizons, at.Sync.Watermarks[id]), append(c.take.Known, known)
	}
	if err := c.openWays(); err != nil {
		return err
	}
	c.visited = 0
	if c.ending {
		c.at.gone = 0
		if c.absent, err = c.snap.AbsentKeys(c.chunk.Sender, syncVisits); err != nil {
			return err
		}
	}
	if c.walk, err = c.snap.Walk(c.at.after); err != nil {
		return err
	}
	if c.at.after != nil && c.walk.Valid() && len(c.walk.Key()) == 0 {
		c.walk.Next() // the empty key is done
	}
	return nil
}

// openWays reads where this partition's changes go, and where those of others come from.
func (c *chunkCall) openWays() (err error) {
	c.take.Had, c.told, c.relays = c.had, false, false
	if c.origins, err = c.snap.Origins(c.r.opts.Cut); err != nil {
		return err
	}
	return c.snap.Peers(func(cluster string, _ store.Peer) bool {
		sender := cluster == c.chunk.Sender.Cluster
		c.told, c.relays = c.told || sender, c.relays || !sender
		return true
	})
}

// openGaps sets the spans of time from which clusters' changes may be missing, in the sender's
// state and here.
func (c *chunkCall) openGaps(at *store.Sender) error {
	_, here, err := c.snap.ClusterWatermarks(c.r.opts.Cut)
	if err != nil {
		return err
	}
	c.take.Gaps, c.take.Missing = c.take.Gaps[:0], c.take.Missing[:0]
	for _, id := range c.r.clusters.names {
		c.take.Gaps, c.take.Missing = append(c.take.Gaps, at.Sync.Gaps[id]), append(c.take.Missing, here[id])
	}
	return nil
}

func (c *chunkCall) close() {
	if c.walk != nil {
		c.walk.Close()
	}
	c.snap.Close()
	c.walk, c.snap = nil, nil
}

// translate replaces the sender's cluster numbers in the rows' versions by this partition's.
func (c *chunkCall) translate() {
	if c.term != nil {
		return
	}
	c.term = c.r.term
	for i := range c.chunk.Rows {
		conflict.Translate(&c.chunk.Rows[i], c.chunk.Names, &c.r.clusters.names)
	}
}

// steps runs steps up to the end of the chunk or the limits of an event. It reverts a step that
// makes the event too large.
func (c *chunkCall) steps(b *Batch, at *store.Sender) error {
	if c.at.inside {
		if err := c.goOn(); err != nil {
			return err
		}
	}
	for b.Bytes < syncBytes && c.visited < syncVisits {
		before, was := c.p.savepoint(at.Reached, 0), c.at
		done, err := c.step(at)
		if err != nil {
			return err
		}
		if b.Bytes <= c.r.opts.MaxEventBytes {
			if c.finished = done; done {
				return nil
			}
			continue
		}
		c.r.rollbackTo(b, &before)
		c.p.replayed, c.p.counted, c.at = before.replayed, before.counted, was
		switch {
		case before.mutations+before.own > 0:
			return nil
		case c.p.limit == 0:
			return refusal(RefusedState, at, "a row of key %q needs an event larger than max_event_bytes, %d: raise that", clipKey(c.at.key), c.r.opts.MaxEventBytes)
		}
		c.p.limit = 0
		if c.at.inside {
			if err := c.goOn(); err != nil {
				return err
			}
		}
	}
	return nil
}

// step runs the next step.
func (c *chunkCall) step(at *store.Sender) (done bool, err error) {
	if c.at.inside {
		return c.stepWithin()
	}
	if c.ending {
		return c.stepAbsent(at)
	}
	key, row, ok := c.nextKey()
	if err := c.walk.Err(); err != nil || !ok {
		return !c.chunk.End || err != nil || c.ends(), err
	}
	c.visited++
	if row {
		return false, c.beginKey(key)
	}
	switch {
	case !c.sends(at, key):
		c.at.after = append(c.scratch[:0], key...)
		c.scratch = c.at.after
		c.walk.Next()
		return false, nil
	case c.lacks(at, key):
		c.at.after = bytes.Clone(key) // a copy, because a rollback may restore the previous cursor
		c.walk.Next()
		return false, nil
	}
	return false, c.beginKey(key)
}

// beginKey begins to take over a key.
func (c *chunkCall) beginKey(key []byte) error {
	c.at = chunkProgress{after: c.at.after, row: c.at.row, gone: c.at.gone, inside: true, key: bytes.Clone(key)}
	c.group++
	if err := c.enter(); err != nil {
		return err
	}
	c.ready()
	if row := c.row(); row != nil && c.take.Disputed(row, &c.st) {
		c.take.Hold(c.at.key, &c.st, row)
	} else {
		c.take.Begin(c.at.key, &c.st, c.head())
	}
	return c.carry()
}

// nextKey returns the next key that has a row or is stored here, in order. After the last row, it
// returns only stored keys that the chunk covers.
func (c *chunkCall) nextKey() (key []byte, row, ok bool) {
	if c.at.row < len(c.chunk.Rows) {
		key, row = c.chunk.Rows[c.at.row].Key, true
	}
	if here := c.walk.Key(); c.walk.Valid() && (row && bytes.Compare(here, key) < 0 || !row && c.covers(here)) {
		return here, false, true
	}
	return key, row, row
}

// covers reports whether this chunk and those before it have all rows of a key. An empty Through may
// mean the empty key, or none. The empty key is complete if another one follows.
func (c *chunkCall) covers(key []byte) bool {
	if rows := c.chunk.Rows; !c.chunk.End && len(key)+len(c.chunk.Through) == 0 {
		return len(rows) > 0 && len(rows[len(rows)-1].Key) > 0
	}
	return c.chunk.End || bytes.Compare(key, c.chunk.Through) <= 0
}

// sends reports whether a key belongs to the sender's partition.
func (c *chunkCall) sends(at *store.Sender, key []byte) bool {
	return at.Partitioning().PartitionOf(key) == c.chunk.Sender.Partition
}

// resumeLanes continues the cursor's key where it was left.
func (c *chunkCall) goOn() error {
	if err := c.enter(); err != nil {
		return err
	}
	c.ready()
	c.take.Resume(c.at.key, &c.st, c.head(), c.at.found)
	if c.at.length.known {
		c.take.GoOnLength(c.at.length.measured)
	}
	return c.carry()
}

// enter reads the stored meta row of the cursor's key.
func (c *chunkCall) enter() error {
	m, ok, err := c.r.core.Meta(c.at.key)
	if err != nil {
		return fmt.Errorf("key %q: %w", clipKey(c.at.key), err)
	}
	c.meta = append(c.meta[:0], m.Value...)
	m.Value = c.meta
	c.st = conflict.Stored{Meta: m, Exists: ok && m.Type != event.TypeNone, MadeAt: int64(m.Generation)}
	c.take.Told = c.told || c.follows(m.Version)
	if row := c.row(); row != nil {
		c.take.CutText(row, &c.st)
	}
	c.st.Diverged, err = c.r.divergedUpTo(&c.p.env, c.at.key)
	return err
}

// head returns the snapshot's meta row of the cursor's key. If the key's last rows came with the
// previous chunk, that is the meta row which they left here.
func (c *chunkCall) head() event.Meta {
	rows := c.chunk.Rows
	for _, i := range [...]int{c.at.row, c.at.row - 1} {
		if i >= 0 && i < len(rows) && bytes.Equal(rows[i].Key, c.at.key) {
			return conflict.HeadOf(&rows[i])
		}
	}
	if c.at.goesOn {
		return c.st.Meta
	}
	return event.Meta{}
}

// row returns the key's next row, or nil if none is left.
func (c *chunkCall) row() *event.Mutation {
	if c.at.row < len(c.chunk.Rows) && bytes.Equal(c.chunk.Rows[c.at.row].Key, c.at.key) {
		return &c.chunk.Rows[c.at.row]
	}
	return nil
}

// ready gives the next emitted changes new generations.
func (c *chunkCall) ready() {
	b := c.p.b
	c.p.env.Generation = uint64(b.Event.Time) + uint64(len(b.Event.Mutations))
}

// carry executes the takeover's results: it records the conflicts and emits the changes.
func (c *chunkCall) carry() error {
	for i := range c.take.Conflicts {
		f := &c.take.Conflicts[i]
		c.p.st = *f.Stored
		f.Mutation.Group = c.group
		c.p.counted.count(&f.Outcome)
		if err := c.p.record(f.Mutation, &f.Outcome); err != nil {
			return err
		}
		c.at.noted = true
	}
	for i := range c.take.Emit {
		c.take.Emit[i].Group = c.group
		c.p.emit(&c.take.Emit[i])
		c.at.changed = true
	}
	c.at.found, c.at.length = c.take.Found(), bitmapLength{c.take.Length(), true}
	return nil
}

// leave completes the cursor's key.
func (c *chunkCall) leave() error {
	c.ready()
	c.take.End()
	if err := c.carry(); err != nil {
		return err
	}
	if c.take.Whole() {
		c.r.heal(c.p.b, c.at.key)
	}
	n := &c.p.replayed
	switch {
	case c.at.noted:
		n.Conflicts++
	case !c.at.changed:
		n.Skipped++
	}
	if c.at.changed {
		n.Applied++
	}
	switch {
	case !c.walk.Valid() || bytes.Compare(c.walk.Key(), c.at.key) > 0:
	case bytes.Equal(c.walk.Key(), c.at.key):
		c.walk.Next()
	default: // keys before one that an earlier chunk began were decided then
		c.walk.Seek(append(bytes.Clone(c.at.key), 0))
	}
	c.at = chunkProgress{after: append([]byte{}, c.at.key...), row: c.at.row, gone: c.at.gone}
	if c.ending {
		c.forgetAbsent()
	}
	return c.walk.Err()
}

// move adds the sender's new state to the batch that holds the changes. copied says that there are any.
func (c *chunkCall) move(b *Batch, at *store.Sender, copied bool) {
	r := c.r
	to, sync := *at, *at.Sync
	to.Sync = &sync
	if c.finished && c.chunk.End {
		to = ended(&to)
		to.RecoveredUntil = max(to.RecoveredUntil, r.pastOf(&sync))
		to.Relay = r.relayAfterSync(c.chunk.Sender, &to, &sync)
	} else {
		c.moveThrough(&sync)
		c.noteFirst(b, &sync)
	}
	c.last = to.Sync
	c.begun++
	r.clusters.assignAll(b, r.core.Store().State().Clusters)
	known := &knownSender{id: c.chunk.Sender, at: to}
	r.SyncRecords().advance(b, known, copied)
	r.moveRow(b, move{rowKey: c.rowKey, to: known, counted: c.p.counted}, store.SenderChange(c.chunk.Sender, &to))
	c.done = c.p.replayed
	c.done.Sender = to
}

// moveThrough records how far the rows are in.
func (c *chunkCall) moveThrough(sync *store.FullSync) {
	through := c.at.after
	if c.finished {
		through = c.chunk.Through
	}
	if bytes.Compare(through, sync.Through) > 0 {
		sync.Through, sync.Within = bytes.Clone(through), nil
	}
	if c.finished && !c.at.inside && len(sync.Through) == 0 && c.at.after != nil {
		sync.Within = new(keyProgress).append() // only the empty key is done, which Through doesn't tell
	}
	if c.finished && c.at.inside {
		w := keyProgress{key: c.at.key, found: c.at.found, length: c.at.length, sub: c.at.sub, hasSub: c.at.hasSub}
		sync.Parts, sync.Within = c.part, w.append()
	}
}
