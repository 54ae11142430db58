package loss

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Replay says how to send missing writes.
type Replay struct {
	Database *Database
	Password string
	// Bytes is the size of the missing writes, as Find reported them.
	Bytes int64
	// Left is called for each key whose writes aren't sent, with the reason.
	Left func(key []byte, why string) error

	client *redis.Client // of the survivor
}

// partBytes is the size of the writes that are held in memory at once.
const partBytes = 64 << 20

// Run sends the missing writes of the keys that nobody has written in the survivor since. A key's
// writes are applied in order to its content there, and the result is written by one command. It
// returns the number of keys. Keys that were sent before aren't sent again. It creates the database
// if the survivor lacks it.
func (r *Replay) Run(ctx context.Context) (sent uint64, err error) {
	d := r.Database
	if err := d.create(ctx, r.Password); err != nil {
		return 0, err
	}
	if r.client, err = d.peer.Redis(ctx, d.Name, r.Password); err != nil {
		return 0, err
	}
	defer r.client.Close()
	parts := uint64(1 + r.Bytes/partBytes)
	for part := range parts {
		keys := map[string][]*Write{}
		err := d.Find(ctx, func(w *Write) error {
			h := fnv.New64a()
			h.Write(w.Line.Mutation.Key)
			if h.Sum64()%parts == part {
				key := string(w.Line.Mutation.Key)
				keys[key] = append(keys[key], w)
			}
			return nil
		})
		if err != nil {
			return sent, err
		}
		for key, writes := range keys {
			why, err := r.key(ctx, []byte(key), writes)
			if err != nil {
				return sent, fmt.Errorf("key %s: %w", clip([]byte(key)), err)
			}
			if why == "" {
				sent++
			} else if err := r.Left([]byte(key), why); err != nil {
				return sent, err
			}
		}
	}
	return sent, nil
}

// key sends the writes of one key, or returns why not.
func (r *Replay) key(ctx context.Context, key []byte, writes []*Write) (why string, err error) {
	if slices.ContainsFunc(writes, func(w *Write) bool { return !w.Replays }) {
		return "a range of keys was removed at once", nil
	}
	err = apply.One(ctx, r.client, nil, key, func(ctx context.Context, tx *redis.Tx) (*apply.Change, error) {
		states, err := r.Database.survivor.States(ctx, contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().UnixMilli()}, [][]byte{key}, 0)
		if err != nil {
			return nil, err
		}
		if newest := states[0].Newest(); newest.Later(writes[0].Version) {
			why = fmt.Sprintf("%s has a later write, of %s by %s", r.Database.survivor.Cluster(), time.Unix(0, newest.Time).UTC().Format(time.RFC3339Nano), newest.Cluster)
			return nil, nil
		}
		now, err := apply.Read(ctx, tx, key)
		if err != nil {
			return nil, err
		}
		next, err := after(key, &now, writes)
		if err != nil {
			why = err.Error()
			return nil, nil
		}
		return next.Replace(key, now), nil
	})
	if errors.Is(err, redis.TxFailedErr) {
		return "somebody wrote it at this moment", nil
	}
	return why, err
}

// maxPayload bounds a dumped value.
const maxPayload = 64 << 20

// after returns the content of a key after some writes.
func after(key []byte, now *apply.Content, writes []*Write) (next apply.Content, err error) {
	if slices.ContainsFunc(writes, func(w *Write) bool { return w.Line.Mutation.Type == event.TypeStream }) {
		return next, errors.New("it is a stream: add its missing entries with XADD")
	}
	var fold event.Fold
	if now.Dump != nil {
		v, err := rdb.Decode(now.Dump, maxPayload)
		if err != nil {
			return next, err
		}
		fold.Apply(row(key, &v, now.ExpireAt, writes[0].Line.Mutation.Type))
	}
	for _, w := range writes {
		fold.Line(w.Line)
	}
	if err := fold.Err(); err != nil {
		return next, fmt.Errorf("its writes don't fit its content: %w", err)
	}
	meta, ok := fold.Get(key)
	if !ok || meta.Expired(time.Now().UnixMilli()) {
		return next, nil
	}
	return apply.Content{Dump: dump(&fold, key, &meta), ExpireAt: meta.ExpireAt}, nil
}

// row returns a mutation that writes a value. A string becomes a bitmap if the first missing write
// is one of a bitmap.
func row(key []byte, v *rdb.Value, expireAt int64, first event.Type) *event.Mutation {
	m := &event.Mutation{Op: event.OpSet, Type: v.Type, Key: key, Value: v.String, ExpireAt: expireAt, Whole: true}
	if v.Type.OneValue() {
		if first == event.TypeBitmap {
			m.Op, m.Type, m.Value, m.Count = event.OpBits, event.TypeBitmap, nil, uint64(len(v.String))
			for at := 0; at < len(v.String); at += event.SegmentBytes {
				if segment := bytes.TrimRight(v.String[at:min(at+event.SegmentBytes, len(v.String))], "\x00"); len(segment) > 0 {
					m.Elements = append(m.Elements, event.Element{Sub: binary.BigEndian.AppendUint32(nil, uint32(at/event.SegmentBytes)), Value: segment})
				}
			}
		}
		return m
	}
	m.Op = v.Type.WriteOp()
	for _, item := range v.Items {
		if v.Type == event.TypeList {
			m.Elements = append(m.Elements, event.Element{Value: item.Name})
		} else {
			m.Elements = append(m.Elements, event.Element{Sub: item.Name, Value: item.Value, Score: item.Score})
		}
	}
	return m
}

// dump returns a folded key in Redis's serialised form.
func dump(fold *event.Fold, key []byte, meta *event.Meta) []byte {
	var all []event.Folded
	for e := range fold.Elements(key) {
		all = append(all, e)
	}
	switch meta.Type {
	case event.TypeString, event.TypeJSON:
		w := rdb.Begin(nil, meta.Type, 0)
		w.Value(meta.Type, meta.Value)
		return w.End()
	case event.TypeBitmap:
		value := make([]byte, meta.Count)
		for _, e := range all {
			copy(value[int(binary.BigEndian.Uint32(e.Sub))*event.SegmentBytes:], e.Value)
		}
		w := rdb.Begin(nil, event.TypeString, 0)
		w.String(value)
		return w.End()
	}
	w := rdb.Begin(nil, meta.Type, uint64(len(all)))
	if meta.Type == event.TypeHash && slices.ContainsFunc(all, func(e event.Folded) bool { return e.Score != 0 }) {
		w = rdb.BeginFields(nil, uint64(len(all)))
	}
	for _, e := range all {
		if meta.Type == event.TypeList {
			w.String(e.Value)
			continue
		}
		w.Item(meta.Type, e.Sub, e.Value, e.Score)
	}
	return w.End()
}
