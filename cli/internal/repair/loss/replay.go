package loss

import (
	"cmp"
	"context"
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
	sent   uint64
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
		if err == nil {
			err = r.send(ctx, keys)
		}
		if err != nil {
			return r.sent, err
		}
	}
	return r.sent, nil
}

// errExpired means that a key's writes build on content that has expired in the survivor, which never got
// the write that prolonged it. The rows are still there, but no command reads them.
var errExpired = errors.New("the key has expired")

// send sends the writes of some keys.
func (r *Replay) send(ctx context.Context, keys map[string][]*Write) error {
	one := func(key []byte, stored *apply.Content) error {
		why, err := r.key(ctx, key, keys[string(key)], stored)
		switch {
		case err != nil:
			return fmt.Errorf("key %s: %w", clip(key), err)
		case why != "":
			return r.Left(key, why)
		}
		r.sent++
		return nil
	}
	var expired [][]byte
	for key := range keys {
		if err := one([]byte(key), nil); errors.Is(err, errExpired) {
			expired = append(expired, []byte(key))
		} else if err != nil {
			return err
		}
	}
	return r.Database.survivor.Rows(ctx, expired, func(key []byte, rows *event.Fold) error {
		var stored apply.Content
		if meta, ok := rows.Get(key); ok && meta.Type != event.TypeStream {
			stored = apply.Content{Dump: dump(rows, key, &meta), ExpireAt: meta.ExpireAt}
		}
		return one(key, &stored)
	})
}

// key sends the writes of one key, or returns why not. stored is nil, or the key's content after errExpired.
func (r *Replay) key(ctx context.Context, key []byte, writes []*Write, stored *apply.Content) (why string, err error) {
	if slices.ContainsFunc(writes, func(w *Write) bool { return !w.Replays }) {
		return "a range of keys was removed at once", nil
	}
	survivor := r.Database.survivor
	err = apply.One(ctx, r.client, nil, key, func(ctx context.Context, tx *redis.Tx) (*apply.Change, error) {
		// Without a wall clock no row counts as expired. A later write that has expired still supersedes ours.
		states, err := survivor.States(ctx, contents.Scope{Watermark: math.MaxInt64}, [][]byte{key}, 0)
		if err != nil {
			return nil, err
		}
		if why = obstacle(survivor.Cluster(), states[0].Newest(), writes); why != "" {
			return nil, nil
		}
		now, err := apply.Read(ctx, tx, key)
		if err != nil {
			return nil, err
		}
		if _, partial := decisive(writes); partial && stored == nil && now.Dump == nil && states[0].Exists() {
			return nil, errExpired
		}
		next, err := after(key, cmp.Or(stored, &now), writes)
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

// obstacle returns why a key's writes can't be sent, or "". newest is its latest version in the survivor.
func obstacle(survivor string, newest contents.Version, writes []*Write) string {
	switch {
	case newest.Later(writes[0].Version):
		at := time.Unix(0, newest.Time).UTC().Format(time.RFC3339Nano)
		return fmt.Sprintf("%s has a later write, of %s by %s", survivor, at, newest.Cluster)
	case newest == writes[0].Version:
		return "a syncer is delivering its writes"
	case slices.ContainsFunc(writes, func(w *Write) bool { return w.Line.Mutation.Type == event.TypeStream }):
		return "it is a stream: add its missing entries with XADD"
	}
	return ""
}
