package intake

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// replaying decides mutations from other clusters into the open batch, one after the other: it
// reads the stored state, decides, and writes. Its memory is reused.
type replaying struct {
	r        *Receiver
	b        *Batch
	env      conflict.Env
	source   conflict.Place // of the current event
	key      []byte         // of the current mutation
	limit    int            // bytes of content that a record shows for each side of a conflict
	d        conflict.Decision
	st       conflict.Stored
	meta     []byte // memory of st's value
	row      []byte
	parts    copies // memory of st's elements
	elements []conflict.Element
	all      []conflict.Element

	group    uint32 // of the current mutation in the source's event
	grouped  bool   // the batch has a mutation of that group
	counted  outcomes
	replayed Replayed
	taken    []uint64 // the relayed mutations that were decided, as recentChanges hashes them
}

// begin resets the state for a sender's mutations, which are decided into the batch.
func (p *replaying) begin(r *Receiver, b *Batch, id store.SenderID) {
	p.r, p.b, p.limit = r, b, r.opts.Replication.ContentLimit
	p.counted, p.replayed, p.taken = outcomes{}, Replayed{}, p.taken[:0]
	p.source = conflict.Place{Cluster: id.Cluster, Partition: id.Partition}
	p.env = conflict.Env{
		Self: r.clusters.Self, Policy: r.opts.Replication.Policy, Watermark: r.core.Store().Watermark(), Reached: p.reached,
		Origin: event.Origin{Cluster: r.clusters.names.Number([]byte(id.Cluster)), Partition: id.Partition},
		Has:    p.has, Gap: r.gapOf, Time: b.Event.Time,
	}
	p.grouped = false
}

// at sets the event to which the next mutations belong.
func (p *replaying) at(position event.Position) {
	p.source.Position, p.env.Origin.Position = position, position
	p.grouped = false
}

// decideMutation decides a mutation, whose versions must have this partition's cluster numbers.
func (p *replaying) decideMutation(m *event.Mutation) error {
	if err := p.read(m); err != nil {
		return fmt.Errorf("key %q: %w", clipKey(m.Key), err)
	}
	p.decide(m)
	return nil
}

// read reads the stored state, as far as the decision needs it.
func (p *replaying) read(m *event.Mutation) error {
	p.env.Names, p.key = p.r.clusters.names, m.Key
	p.parts.reuse()
	p.st = conflict.Stored{}
	meta, ok, err := p.r.core.Meta(m.Key)
	if err != nil {
		return err
	}
	p.meta = append(p.meta[:0], meta.Value...)
	meta.Value = p.meta
	p.st.Meta, p.st.Exists = meta, ok && meta.Type != event.TypeNone
	p.st.MadeAt = int64(meta.Generation) // it is a time, and unique
	if p.st.Diverged, err = p.r.divergedUpTo(&p.env, m.Key); err != nil {
		return err
	}
	if err := p.readNamed(m); err != nil {
		return err
	}
	return p.readAll(m)
}

// readNamed reads the elements that a mutation names. A list or a stream is one register, so its
// elements aren't needed.
func (p *replaying) readNamed(m *event.Mutation) error {
	if !m.Op.OnElements() || m.Type.Undivided() || p.st.Exists && p.st.Type.Undivided() {
		return nil
	}
	p.elements = p.elements[:0]
	rows := p.r.core.Rows(m.Key)
	lives := p.st.Exists && !p.st.Type.OneValue()
	for i := range m.Elements {
		out := conflict.Element{Sub: m.Elements[i].Sub}
		var e command.Element
		var err error
		if lives {
			e, out.Exists, err = p.r.core.Element(m.Key, &p.st.Meta, out.Sub)
		} else {
			e.Version, p.row, err = rows.ElementTombstone(p.row[:0], m.Key, out.Sub)
		}
		if err != nil {
			return err
		}
		out.Version, out.Score = e.Version, e.Score
		if out.Exists {
			out.Value = p.parts.copy(e.Value)
		}
		p.elements = append(p.elements, out)
	}
	p.st.Elements = p.elements
	return nil
}

// readAll reads all elements if the decision needs them. For elements that are only lost, it reads
// as many as a record shows.
func (p *replaying) readAll(m *event.Mutation) error {
	want := conflict.Wants(&p.env, &p.st.Meta, p.st.Exists, m)
	if want == conflict.WantNone || want == conflict.WantLost && p.limit == 0 {
		return nil
	}
	p.all = p.all[:0]
	size := 0
	err := p.r.core.Rows(m.Key).Elements(m.Key, &p.st.Meta, command.Range{}, func(sub []byte, e *command.Element) bool {
		if size += len(sub) + len(e.Value) + partOverhead; want == conflict.WantLost && size > p.limit {
			return false
		}
		p.all = append(p.all, conflict.Element{Sub: p.parts.copy(sub), Value: p.parts.copy(e.Value), Score: e.Score, Version: e.Version, Exists: true})
		return true
	})
	p.st.All = p.all
	return err
}

// decide decides the mutation for which read was called.
func (p *replaying) decide(m *event.Mutation) {
	p.env.Generation = uint64(p.b.Event.Time) + uint64(len(p.b.Event.Mutations))
	conflict.Decide(&p.d, &p.env, &p.st, m)
}

// write emits the decided changes, and records the conflicts.
func (p *replaying) write(m *event.Mutation) error {
	r, b := p.r, p.b
	logged := false
	for i := range p.d.Outcomes {
		o := &p.d.Outcomes[i]
		p.counted.count(o)
		if o.Logged() {
			logged = true
			if err := p.record(m, o); err != nil {
				return err
			}
		}
	}
	for i := range p.d.Emit {
		p.emit(&p.d.Emit[i])
	}
	if p.d.Heals {
		r.heal(b, b.Event.Mutations[len(b.Event.Mutations)-1].Key)
	}
	switch {
	case logged:
		p.replayed.Conflicts++
	case len(p.d.Emit) == 0:
		p.replayed.Skipped++
	}
	if len(p.d.Emit) > 0 {
		p.replayed.Applied++
	}
	return nil
}

// emit adds a change to the batch and keeps its version. Changes share a group in the batch only if
// they come from the same group of the source's event.
func (p *replaying) emit(m *event.Mutation) {
	p.r.core.Emit(m, !p.grouped || p.group != m.Group)
	p.grouped, p.group = true, m.Group
}

// record adds an outcome to the conflict log.
func (p *replaying) record(m *event.Mutation, o *conflict.Outcome) error {
	r, b := p.r, p.b
	rec := conflict.NewRecord(&p.env, &p.st, m, o, p.source, b.Event.Time, p.limit)
	id := rec.RowID()
	row, err := r.conflictRow(id)
	if err != nil {
		return err
	}
	before := 0
	if row != nil {
		before = len(id) + len(row)
	}
	r.putRow(b, id, rec.Append(nil), before, nil)
	if retractable(&rec) {
		r.retraction.found, r.retraction.done = true, false
	}
	if o.Action != conflict.Diverge {
		return nil
	}
	return r.diverge(b, &rec)
}

// partOverhead is the approximate size of an element in a record, without its bytes.
const partOverhead = 36

// copies holds copies of bytes.
type copies []byte

// keptCopies is the most memory that is kept for reuse.
const keptCopies = 1 << 20

func (c *copies) copy(p []byte) []byte {
	if len(p) == 0 {
		return nil
	}
	n := len(*c)
	*c = append(*c, p...)
	return (*c)[n:len(*c):len(*c)]
}

// reuse overwrites the copied bytes. The caller must know that they aren't needed any more.
func (c *copies) reuse() {
	if cap(*c) > keptCopies {
		*c = nil
	}
	*c = (*c)[:0]
}
