package intake

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// BeginSync begins or continues a full sync of an open sender. If the sync continues at another
// base, the keys that have arrived stay, and a region records their base. BeginSync returns the
// sender's new state: the caller sends the rows of the keys after Sync.Through. Errors are
// Replay's.
func (r *Receiver) BeginSync(ctx context.Context, begin *Begin) (store.Sender, error) {
	var to store.Sender
	if begin.Base.IsZero() {
		return to, r.senderError(begin.Sender, fmt.Errorf("%w: a full sync without a base", ErrMalformed))
	}
	rowKey := senderRowKey(begin.Sender)
	err := r.core.Run(ctx, r.task(Barrier, rowKey, func() (Ending, error) {
		held := r.senders[rowKey]
		if held == nil {
			return 0, refusal(RefusedState, nil, "the sender isn't known here: open it first")
		}
		if err := cmp.Or(r.SyncRecords().refuse(held), r.refuseAhead(&held.at, begin.Time)); err != nil {
			return 0, err
		}
		r.SyncRecords().begin(r.core.Open(), held, begin.Life)
		to = r.begun(&held.at, begin)
		r.moveRow(r.core.Open(), move{rowKey: rowKey, to: &knownSender{id: begin.Sender, at: to}}, store.SenderChange(begin.Sender, &to))
		return Written, nil
	}))
	if err != nil {
		return store.Sender{}, r.senderError(begin.Sender, err)
	}
	return to, nil
}

// begun returns the sender's state after a full sync has begun.
func (r *Receiver) begun(was *store.Sender, begin *Begin) store.Sender {
	to := asOfHistory(was, begin.Life, begin.Gaps[begin.Sender.Cluster])
	at := to
	to.Stream = r.core.Store().State().Applied.Index
	to.Sync = &store.FullSync{Base: begin.Base, Time: begin.Time}
	to.Sync.Watermarks, to.Sync.Gaps = r.knownTo(begin, &to)
	if at.Sync == nil || begin.Anew {
		to.Regions = nil // an earlier sync's regions cover rows that are sent again
		return to
	}
	to.Sync.Through, to.Sync.Parts = at.ResumeAfter(), at.Sync.Parts+otherParts
	if at.Sync.Base != begin.Base && len(to.Sync.Through) > 0 {
		to.Regions = endRegion(&at, to.Sync.Through)
	}
	return to
}

// knownTo returns the time up to which the sender's state has each cluster's changes, and the gaps
// in that. It corrects the sender's claims where this partition knows more.
func (r *Receiver) knownTo(begin *Begin, at *store.Sender) (map[string]int64, map[string]event.Gap) {
	horizons, gaps := maps.Clone(begin.Horizons), maps.Clone(begin.Gaps)
	// A sender that hasn't heard of this cluster's current history has only writes of an earlier
	// one, even if its time is after the current history's birth.
	if born := r.core.Store().State().Born; gaps[r.opts.Cluster].Before < born && horizons[r.opts.Cluster] >= born {
		horizons[r.opts.Cluster] = born - 1
	}
	if own, ok := gaps[begin.Sender.Cluster]; ok && !own.Empty() {
		own.Before = max(own.Before, at.Gap.Before)
		gaps[begin.Sender.Cluster] = own
	}
	return horizons, gaps
}

// pastOf returns the time up to which the sender's state had the writes of this cluster's earlier
// histories. The full sync has brought them back.
func (r *Receiver) pastOf(sync *store.FullSync) int64 {
	past := min(sync.Watermarks[r.opts.Cluster], r.core.Store().State().Born-1)
	if gap := sync.Gaps[r.opts.Cluster]; !gap.Empty() {
		past = min(past, gap.After)
	}
	return max(past, 0)
}

// otherParts is the number of part numbers to skip where a chunk of another writer may follow. Two
// writers that carry the same state may split a key's rows at different points, so a part from one
// must not pass for the successor of a part from the other. The new number is above the one that
// the previous writer sends next, or repeats.
const otherParts = 2

// endRegion ends the full sync's current region with key through. A region without keys is omitted.
func endRegion(at *store.Sender, through []byte) []store.Region {
	regions := at.Regions[:len(at.Regions):len(at.Regions)]
	if n := len(regions); n > 0 && bytes.Equal(regions[n-1].Through, through) {
		return regions
	}
	return append(regions, store.Region{Through: through, Base: at.Sync.Base, Time: at.Sync.Time})
}

// ended returns the sender's state after its full sync. All changes up to the earliest base of its
// regions are here.
func ended(at *store.Sender) store.Sender {
	to := *at
	to.Regions = endRegion(at, nil)
	to.Sync = nil
	to.Reached, to.Time = store.MutationPosition{Position: at.Sync.Base, Done: store.AllDone}, at.Sync.Time
	for i := range to.Regions {
		if g := &to.Regions[i]; g.Base.Compare(to.Reached.Position) < 0 {
			to.Reached.Position, to.Time = g.Base, g.Time
		}
	}
	ahead := false
	for i := range to.Regions {
		ahead = ahead || to.Regions[i].Base != to.Reached.Position
	}
	if !ahead {
		to.Regions = nil
	}
	return to
}

// ReplayChunk takes over a chunk of a sender's state. conflict.SnapshotMerger decides its rows. It also
// decides the sender's keys that are stored here, lie in the chunk's interval and have no row: the
// sender must have deleted them.
//
// The chunk is evaluated in its turn and as a barrier, in events of bounded work, with other
// requests between them. A nil error means that the whole chunk is in. Parts that were in already
// are left out. The chunk is used up, as a Range is. Errors are Replay's.
func (r *Receiver) ReplayChunk(ctx context.Context, chunk *Chunk) (Replayed, error) {
	highest, err := checkChunk(chunk)
	if err != nil {
		return Replayed{}, r.senderError(chunk.Sender, err)
	}
	c := &chunkCall{r: r, chunk: chunk, rowKey: senderRowKey(chunk.Sender), highest: highest}
	var all Replayed
	for {
		if err := r.runLoaded(ctx, r.task(Barrier, c.rowKey, c.run), r.core.Preload(c.touchRows)); err != nil {
			return all, r.senderError(chunk.Sender, err)
		}
		all.Sender = c.done.Sender
		all.Applied, all.Skipped, all.Conflicts = all.Applied+c.done.Applied, all.Skipped+c.done.Skipped, all.Conflicts+c.done.Conflicts
		if c.finished {
			return all, nil
		}
	}
}

// chunkCall is one call of ReplayChunk.
type chunkCall struct {
	r       *Receiver
	chunk   *Chunk
	rowKey  string
	highest int64 // highest version in the chunk
	// term is the term in which the rows' versions got this partition's cluster numbers; nil if
	// they haven't.
	term *term
	take conflict.SnapshotMerger
	st   conflict.Stored
	// at is the progress through the chunk. begun counts the events made so far, and last is the
	// sender's full sync after them.
	at       chunkProgress
	begun    int
	last     *store.FullSync
	part     uint32 // number of the next part, if the chunk ends within a key
	ending   bool   // all rows are in, and the keys without rows are being decided
	finished bool
	done     Replayed

	p       *replaying
	snap    *store.Snapshot
	walk    *store.KeyWalk
	absent  []store.AbsentKey // while ending: the next keys noted as absent
	visited int
	meta    []byte // memory of st's value
	parts   copies // memory of the stored elements
	stored  []conflict.Element
	graves  []conflict.Element
	merged  []conflict.Element
	scratch []byte
	group   uint32
	passed  uint64 // rows that were in before this call
	// told: the sender's cluster is a peer. relays: another one is.
	told, relays bool
	origins      []store.Origin // of this partition
}

// run evaluates the part of the chunk that isn't in yet.
func (c *chunkCall) run() (Ending, error) {
	r := c.r
	c.done = Replayed{}
	held := r.senders[c.rowKey]
	if err := c.refusal(held); err != nil {
		return 0, err
	}
	if c.term != nil && c.term != r.term { // the numbers may stand for other clusters in this term
		return Outdated, nil
	}
	if c.begun == 0 && !c.begin(held.at.Sync) {
		c.finished, c.done.Sender, c.done.Skipped = true, held.at, uint64(len(c.chunk.Rows))
		return Unchanged, nil
	}
	if !r.core.OpenAbove(max(c.highest, held.at.Sync.Time)) {
		return Again, nil
	}
	return c.evaluate(r.core.Open(), &held.at)
}

// refusal returns the reason why the chunk doesn't fit the sender's state here, or nil.
func (c *chunkCall) refusal(held *knownSender) error {
	r, chunk := c.r, c.chunk
	if held == nil {
		return refusal(RefusedState, nil, "the sender isn't known here: open it first")
	}
	at := &held.at
	if err := cmp.Or(r.SyncRecords().refuse(held), r.refuseTypes(at, chunk.Rows)); err != nil {
		return err
	}
	sync := at.Sync
	switch {
	case chunk.Life.follows(at):
		return refusal(RefusedSuperseded, at, "the full sync is of history %s; the chunk is of %s", at.History, chunk.Life.History)
	case sync == nil:
		return refusal(RefusedSuperseded, at, "no full sync is under way: it is done, or a position was adopted")
	case sync.Base != chunk.Base, c.begun > 0 && sync != c.last:
		return refusal(RefusedSuperseded, at, "the full sync continues with the state at %s; the chunk is of that "+
			"at %s", sync.Base, chunk.Base)
	case c.begun > 0:
		return nil
	case bytes.Compare(chunk.After, sync.Through) > 0,
		bytes.Equal(chunk.After, sync.Through) && chunk.Part > 0 && chunk.Part != sync.Parts && (chunk.Part+1 != sync.Parts || c.moves(sync)),
		chunk.Part > 0 && c.skipsKey(sync):
		return refusal(RefusedGap, at, "the chunk begins behind key %q, part %d; what is here ends with key %q, part %d",
			clipKey(chunk.After), chunk.Part, clipKey(sync.Through), sync.Parts)
	}
	if err := r.refuseAhead(at, c.highest); err != nil {
		return err
	}
	if err := r.clusters.admit(chunk.Names); err != nil {
		return refusal(RefusedState, at, "%s", err)
	}
	return nil
}

// skipsKey reports whether a chunk continues a key whose first rows aren't in.
func (c *chunkCall) skipsKey(sync *store.FullSync) bool {
	rows := c.chunk.Rows
	if len(rows) == 0 {
		return false
	}
	if bytes.Equal(c.chunk.After, sync.Through) {
		within, _ := parseWithin(sync.Within)
		return c.chunk.Part == sync.Parts && bytes.Compare(rows[0].Key, within.key) < 0
	}
	return bytes.Compare(rows[0].Key, sync.Through) > 0
}

// moves reports whether a chunk completes another key, or the state.
func (c *chunkCall) moves(sync *store.FullSync) bool {
	return c.chunk.End || bytes.Compare(c.chunk.Through, sync.Through) > 0
}

// begin finds the first row of the chunk that isn't in. It returns false if the whole chunk is in.
func (c *chunkCall) begin(sync *store.FullSync) bool {
	chunk := c.chunk
	fits := bytes.Equal(chunk.After, sync.Through)
	if !c.moves(sync) && (!fits || chunk.Part > 0 && chunk.Part < sync.Parts || len(chunk.Rows) == 0) {
		return false
	}
	if c.part = sync.Parts + 1; len(sync.Within) > 0 && !(fits && chunk.Part == sync.Parts) {
		c.part += otherParts
	}
	c.at = chunkProgress{after: sync.Through}
	if within, err := parseWithin(sync.Within); err == nil && len(sync.Through)+len(within.key) == 0 {
		c.at.after = []byte{}
	} else if len(sync.Through) == 0 {
		c.at.after = nil
	}
	if fits && chunk.Part > 0 && chunk.Part == sync.Parts {
		within, err := parseWithin(sync.Within)
		if err == nil && len(sync.Within) > 0 {
			c.at.inside, c.at.goesOn, c.at.key, c.at.found, c.at.length = true, true, within.key, within.found, within.length
			c.at.sub, c.at.hasSub, c.at.swept = within.sub, within.hasSub, true
		}
	}
	for c.at.row < len(chunk.Rows) && len(sync.Through) > 0 && bytes.Compare(chunk.Rows[c.at.row].Key, sync.Through) <= 0 {
		c.at.row++
	}
	c.passed = uint64(c.at.row)
	return true
}

// keyProgress records how much of a key is in, when the key's rows come in several chunks.
// FullSync.Within stores it:
//
//	uvarint  length of the key
//	         key
//	1        conflict.Found, 80 if an element follows, 40 if SnapshotMerger.Length is known, 20 for its
//	         lowest bit, 10 if the other bits follow. They are 0 unless the key is a bitmap
//	         the last element that is in
//	8        the other bits of SnapshotMerger.Length, big-endian
//
// Earlier releases know no length. They take it for the end of the element's name, which is then a
// name between that element and the next one of the bitmap.
type keyProgress struct {
	key    []byte
	found  conflict.Found
	length bitmapLength
	// sub is the last element that is in, if hasSub.
	sub    []byte
	hasSub bool
}

// CutKey returns the key of which a full sync has brought only a part, or nothing.
func CutKey(sync *store.FullSync) []byte {
	within, _ := parseWithin(sync.Within)
	return within.key
}

// bitmapLength is a result of SnapshotMerger.Length.
type bitmapLength struct {
	measured uint64
	known    bool
}

const (
	withinElement = 0x80
	withinKnown   = 0x40
	withinLowest  = 0x20
	withinLength  = 0x10
)

func (w *keyProgress) append() []byte {
	b := append(binary.AppendUvarint(nil, uint64(len(w.key))), w.key...)
	flags := byte(w.found)
	if w.hasSub {
		flags |= withinElement
	}
	if w.length.known {
		flags |= withinKnown
	}
	if w.length.measured&1 != 0 {
		flags |= withinLowest
	}
	if w.length.measured <= 1 {
		return append(append(b, flags), w.sub...)
	}
	return binary.BigEndian.AppendUint64(append(append(b, flags|withinLength), w.sub...), w.length.measured>>1)
}

func parseWithin(b []byte) (w keyProgress, err error) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n >= uint64(len(b)-size) {
		return w, fmt.Errorf("place within a key: % x", clipKey(b))
	}
	b = b[size:]
	flags, rest := b[n], b[n+1:]
	const ours = withinElement | withinKnown | withinLowest | withinLength
	w = keyProgress{key: b[:n], found: conflict.Found(flags &^ ours), sub: rest, hasSub: flags&withinElement != 0}
	w.length.known = flags&withinKnown != 0
	if flags&withinLowest != 0 {
		w.length.measured = 1
	}
	if flags&withinLength == 0 {
		return w, nil
	}
	end := len(rest) - 8
	if end < 0 {
		return w, fmt.Errorf("place within a key: % x", clipKey(b))
	}
	w.sub = rest[:end]
	w.length.measured |= binary.BigEndian.Uint64(rest[end:]) << 1
	return w, nil
}
