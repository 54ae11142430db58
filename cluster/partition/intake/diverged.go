package intake

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// noteDiverged remembers that a key has diverged. The key is forgotten only after its healing is
// applied, so callers that find a key here check its rows.
func (r *Receiver) noteDiverged(key []byte, source string) {
	r.conflicts.keys[hashKey(key)] = struct{}{}
	if _, known := r.conflicts.sources[source]; !known {
		r.conflicts.sources[source] = struct{}{}
	}
}

// heal removes a key's records of having diverged, in the event that heals it: a local write of the
// whole key.
func (r *Receiver) heal(b *Batch, key []byte) {
	err := r.eachDiverged(key, func(id, row []byte) error {
		r.putRow(b, id, nil, len(id)+len(row), key)
		return nil
	})
	if err != nil {
		r.opts.Fatal(err)
	}
}

// eachDiverged visits the open records of a diverged key. The row is valid only during the visit.
func (r *Receiver) eachDiverged(key []byte, visit func(id, row []byte) error) error {
	if len(r.conflicts.keys) == 0 {
		return nil
	}
	if _, maybe := r.conflicts.keys[hashKey(key)]; !maybe {
		return nil
	}
	for source := range r.conflicts.sources {
		d := conflict.Diverged{ID: conflict.DivergedID(key, source)}
		id := d.RowID()
		row, err := r.conflictRow(id)
		if err == nil && row != nil {
			err = visit(id, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// forgetHealed forgets the keys that have no open record left.
func (r *Receiver) forgetHealed(w *rowsOfLog) {
	for i := range w.undo {
		key := w.undo[i].healed
		if key == nil {
			continue
		}
		open := false
		err := r.eachDiverged(key, func(_, _ []byte) error {
			open = true
			return nil
		})
		if err != nil {
			r.opts.Fatal(err)
			return
		}
		if !open {
			delete(r.conflicts.keys, hashKey(key))
		}
	}
}

// divergedUpTo returns the latest version in the open records of a key, or zero if none is open.
func (r *Receiver) divergedUpTo(env *conflict.Env, key []byte) (latest event.Version, err error) {
	err = r.eachDiverged(key, func(id, row []byte) error {
		_, d, err := conflict.Row(id, row)
		if err != nil {
			return err
		}
		v := event.Version{Time: d.Latest.Time, Cluster: r.clusters.names.Number([]byte(d.Latest.Cluster))}
		if env.Names = r.clusters.names; env.Compare(v, latest) > 0 {
			latest = v
		}
		return nil
	})
	return latest, err
}

// diverge adds a conflict's record to the open record of its diverged key, and creates that if
// needed.
func (r *Receiver) diverge(b *Batch, rec *conflict.Record) error {
	d := conflict.Diverged{ID: conflict.DivergedID(rec.Key, rec.Source.Cluster)}
	id := d.RowID()
	row, err := r.conflictRow(id)
	if err != nil {
		return err
	}
	d, before := conflict.Diverged{}, 0
	if row != nil {
		_, there, err := conflict.Row(id, row)
		if err != nil {
			return err
		}
		d, before = *there, len(id)+len(row)
	}
	d.Add(rec)
	r.putRow(b, id, d.Append(nil), before, nil)
	r.noteDiverged(rec.Key, rec.Source.Cluster)
	return nil
}
