package intake

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// This file decides stored keys of which the sender's state has no row. Either the sender deleted
// such a key, or it failed to read the rows: a scan may skip a part of the data without an error.
// So the key is first noted, and deleted only with the last chunk. Before a writer sends that, it
// compares the number of keys with the sender's own count (feed.SnapshotReader). A stream that
// breaks off was never compared, so its notes are void (store.Sender.GoesOn).

// lacks notes a key without rows as absent. It returns false if the takeover can't delete anything
// of the key, which is then decided at once.
func (c *chunkCall) lacks(at *store.Sender, key []byte) bool {
	m := c.walk.Meta()
	single := m.Type.OneValue() || m.Type.Undivided()
	if single && !c.take.Ancestor(m.Version) || !c.take.Reaches(m.Version.Time) || c.take.Expires(m) {
		return false
	}
	c.p.b.Put(store.AbsentChange(c.chunk.Sender, key, at.Stream, true))
	return true
}

// noteFirst records the first key that was noted as absent. All notes in the batch are this
// sender's.
func (c *chunkCall) noteFirst(b *Batch, sync *store.FullSync) {
	for i := range b.Event.Own {
		if o := &b.Event.Own[i]; !sync.HasAbsent && o.Kind == event.OwnAbsent && len(o.Value) > 0 {
			sync.Absent, sync.HasAbsent = o.ID[len(store.SenderKey(c.chunk.Sender)):], true
		}
	}
}

// ends begins to decide the absent keys, after all rows are in. It returns true if there are none.
// Otherwise it ends the current event, because notes can be read only when they are applied.
func (c *chunkCall) ends() (done bool) {
	if c.ending = c.noted(); c.ending {
		c.visited = syncVisits
	}
	return !c.ending
}

func (c *chunkCall) noted() bool {
	for i := range c.p.b.Event.Own {
		if c.p.b.Event.Own[i].Kind == event.OwnAbsent {
			return true
		}
	}
	before, err := c.snap.AbsentKeys(c.chunk.Sender, 1)
	return len(before) > 0 || err != nil // the next event meets the error again and reports it
}

// stepAbsent decides the next absent key. If the note is from an earlier stream, it only removes
// the note.
func (c *chunkCall) stepAbsent(at *store.Sender) (done bool, err error) {
	if c.at.gone == len(c.absent) {
		c.visited = syncVisits
		return len(c.absent) < syncVisits, nil
	}
	c.visited++
	one := &c.absent[c.at.gone]
	if one.Stream == at.Stream {
		return false, c.beginKey(one.Key)
	}
	c.forgetAbsent()
	return false, nil
}

// forgetAbsent removes the note of the current key, which is done.
func (c *chunkCall) forgetAbsent() {
	c.p.b.Put(store.AbsentChange(c.chunk.Sender, c.absent[c.at.gone].Key, 0, false))
	c.at.gone++
}
