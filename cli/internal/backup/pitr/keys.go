package pitr

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
)

// maxTables is the number of tables up to which a new one gets files of its own.
const maxTables = 1000

// file reads a file of the base. Keys that changed later go to their buckets, and others to the new
// backup.
func (r *run) file(ctx context.Context, f *backupdir.File) error {
	in, err := r.Base.Open(f)
	if err != nil {
		return err
	}
	defer in.Close()
	h := in.Header()
	if h.Table != "" {
		r.tables[h.Table] = true
	}
	var key []byte
	names := append(event.Names{""}, r.Base.Manifest.Clusters...)
	var bucket int // of the current key, unless it is copied
	changed := false
	var partition uint32
	wanted := false
	rows := rowMaker{kind: h.Type}
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if rec.Begins {
			key = h.LogicalKey(key[:0], rec.Key)
			if wanted = r.wants(key); !wanted {
				continue
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			partition = r.cut.PartitionOf(key)
			if changed = r.touched.Has(partition, key); changed {
				bucket = int(hash(key) % buckets)
			} else if err := r.copy(h, key, rec); err != nil {
				return err
			}
		}
		switch {
		case !wanted:
		case changed:
			err = r.spill.add(bucket, ofBase, partition, rows.next(key, rec), names)
		case h.Type == backupfmt.KV:
			err = r.maker.String(rec.Value)
		default:
			err = r.maker.Elements(rec.Elements)
		}
		if err != nil {
			return err
		}
	}
}

// copy begins a key that didn't change.
func (r *run) copy(h *backupfmt.Header, key []byte, rec *backupfmt.Record) error {
	r.keys[r.cut.PartitionOf(key)]++
	r.Only.note(key, r.result.Selected)
	table, rest := h.Table, rec.Key
	if r.Only.some() {
		table, rest = split(key) // the base may have it in the file for keys without a table
	}
	return r.maker.Key(table, h.Type, rest, &rec.Facts)
}

// rowMaker turns the records of a file into mutations.
type rowMaker struct {
	kind  backupfmt.Type
	state []byte // of the present stream; only its first record has it
}

func (r *rowMaker) next(key []byte, rec *backupfmt.Record) *event.Mutation {
	if r.kind == backupfmt.Stream && rec.Begins {
		first, _ := rec.StreamRows()
		r.state = append(r.state[:0], first...)
	}
	return row(r.kind, key, rec, r.state)
}

// row returns a record as a mutation that writes it. state is that of a stream.
func row(t backupfmt.Type, key []byte, rec *backupfmt.Record, state []byte) *event.Mutation {
	m := &event.Mutation{Op: event.OpSet, Type: t.StoredWith(&rec.Facts), Key: key, Value: rec.Value, ExpireAt: rec.Facts.ExpireAt, Whole: rec.Begins,
		Version: event.Version{Time: rec.Facts.Version, Cluster: event.ClusterNumber(rec.Facts.Cluster)}}
	if rec.Facts.Bitmap {
		m.Op, m.Type, m.Value, m.Count = event.OpBits, event.TypeBitmap, nil, uint64(len(rec.Value))
		for at := 0; at < len(rec.Value); at += event.SegmentBytes {
			segment := rec.Value[at:min(at+event.SegmentBytes, len(rec.Value))]
			for len(segment) > 0 && segment[len(segment)-1] == 0 {
				segment = segment[:len(segment)-1]
			}
			if len(segment) > 0 {
				m.Elements = append(m.Elements, event.Element{Sub: binary.BigEndian.AppendUint32(nil, uint32(at/event.SegmentBytes)), Value: segment})
			}
		}
		return m
	}
	if t == backupfmt.KV {
		if rec.Facts.JSON {
			m.Type = event.TypeJSON
		}
		return m
	}
	m.Op = m.Type.WriteOp()
	elements := rec.Elements
	if t == backupfmt.Stream {
		_, elements = rec.StreamRows()
		m.Value = state
	}
	for _, e := range elements {
		if t == backupfmt.List {
			m.Elements = append(m.Elements, event.Element{Value: e.Name})
		} else {
			m.Elements = append(m.Elements, event.Element{Sub: e.Name, Value: e.Value, Score: e.Score})
		}
	}
	return m
}

// emit writes the folded keys of a partition.
func (r *run) emit(number uint32, fold *event.Fold, names event.Names) error {
	for _, name := range fold.Keys() {
		key := []byte(name)
		meta, _ := fold.Get(key)
		kind, ok := backupfmt.TypeOf(meta.Type)
		if !ok {
			return fmt.Errorf("key %.60q is of type %s: a newer program is needed", key, meta.Type)
		}
		if !slices.Contains(r.types, kind.String()) {
			if kind == backupfmt.Stream {
				r.result.Streams++
			}
			continue
		}
		table, rest := split(key)
		if table != "" && !r.Only.some() && !r.own(table) {
			table, rest = "", key
		}
		facts := backupfmt.Facts{ExpireAt: meta.ExpireAt, Bitmap: meta.Type == event.TypeBitmap, JSON: meta.Type == event.TypeJSON}
		if !meta.Version.IsZero() {
			facts.Version, facts.Cluster = meta.Version.Time, r.cluster(names.ID(meta.Version.Cluster))
		}
		r.keys[number]++
		r.Only.note(key, r.result.Selected)
		if err := r.maker.Key(table, kind, rest, &facts); err != nil {
			return err
		}
		if err := r.content(fold, key, &meta); err != nil {
			return fmt.Errorf("key %.60q: %w", key, err)
		}
	}
	return nil
}

func (r *run) content(fold *event.Fold, key []byte, meta *event.Meta) error {
	switch meta.Type {
	case event.TypeString, event.TypeJSON:
		return r.maker.String(meta.Value)
	case event.TypeBitmap:
		return r.maker.String(Bitmap(fold, key, meta.Count))
	}
	var all []backupfmt.Element
	if meta.Type == event.TypeStream {
		all = append(all, backupfmt.Element{Value: meta.Value})
	}
	for e := range fold.Elements(key) {
		if meta.Type == event.TypeList {
			all = append(all, backupfmt.Element{Name: e.Value})
		} else {
			all = append(all, backupfmt.Element{Name: e.Sub, Value: e.Value, Score: e.Score})
		}
	}
	return r.maker.Elements(all)
}

// Bitmap returns a folded bitmap of some length as a string.
func Bitmap(fold *event.Fold, key []byte, length uint64) []byte {
	value := make([]byte, length)
	for e := range fold.Elements(key) {
		copy(value[int(binary.BigEndian.Uint32(e.Sub))*event.SegmentBytes:], e.Value)
	}
	return value
}

// own reports whether a table has files of its own. So do the tables in the base, and new ones as
// long as there are few.
func (r *run) own(table string) bool {
	if !r.tables[table] && len(r.tables) < maxTables {
		r.tables[table] = true
	}
	return r.tables[table]
}

// cluster returns the number of a cluster's id in the manifest.
func (r *run) cluster(id string) uint16 {
	m := r.maker.Manifest()
	i := slices.Index(m.Clusters, id)
	if i < 0 {
		i = len(m.Clusters)
		m.Clusters = append(m.Clusters, id)
	}
	return uint16(i + 1)
}
