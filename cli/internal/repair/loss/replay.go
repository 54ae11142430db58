package loss

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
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
	// Unproven is called for each list that was replaced since, if none of its items shows whether a replay did that.
	Unproven func(key []byte)

	// Sent counts the keys whose writes Run has sent, and Present those that the survivor had already.
	Sent, Present uint64

	client *redis.Client // of the survivor
}

// partBytes is the size of the writes that are held in memory at once.
const partBytes = 64 << 20

// Run sends the missing writes of the keys that nobody has written in the survivor since. A key's
// writes are applied in order to its content there, and the result is written by one command. Keys
// that were sent before aren't sent again. It creates the database if the survivor lacks it.
func (r *Replay) Run(ctx context.Context) (err error) {
	d := r.Database
	if d.survivor == nil {
		if d.survivor, err = Create(ctx, d.peer, d.Database, r.Password); err != nil {
			return err
		}
	}
	if r.client, err = d.peer.Redis(ctx, d.Name, r.Password); err != nil {
		return err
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
			return err
		}
	}
	return nil
}

// send sends the writes of some keys, in a few round trips for each batch.
func (r *Replay) send(ctx context.Context, writes map[string][]*Write) error {
	var keys [][]byte
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		keys = append(keys, []byte(key))
	}
	for some := range slices.Chunk(keys, apply.GroupKeys) {
		err := apply.Batches(ctx, some, []*redis.Client{r.client}, func(from, to int) error {
			return r.sendBatch(ctx, some[from:to], writes)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Replay) sendBatch(ctx context.Context, keys [][]byte, writes map[string][]*Write) error {
	survivor := r.Database.survivor
	now, err := apply.Read(ctx, r.client, keys...)
	if err != nil {
		return err
	}
	// Without a wall clock no row counts as expired. A later write that has expired still supersedes ours.
	states, err := survivor.States(ctx, contents.Scope{Watermark: math.MaxInt64}, keys, 0)
	if err != nil {
		return err
	}
	var expired [][]byte
	for i, key := range keys {
		if _, partial := decisive(writes[string(key)]); partial && now[i].Dump == nil && !now[i].TooLarge &&
			states[i].Exists() {
			expired = append(expired, key)
		}
	}
	stored, err := r.expiredContents(ctx, expired)
	if err != nil {
		return err
	}
	var changes []*apply.Change
	for i, key := range keys {
		change, why := r.decide(key, writes[string(key)], &states[i], now[i], stored[string(key)])
		if change != nil {
			changes = append(changes, change)
		} else if why == "" {
			continue
		} else if err := r.Left(key, why); err != nil {
			return err
		}
	}
	if err := apply.Write(ctx, r.client, nil, changes...); err != nil {
		return err
	}
	for _, c := range changes {
		if c.Err == nil {
			r.Sent++
		} else if err := r.Left(c.Key, c.Err.Error()); err != nil {
			return err
		}
	}
	return nil
}

// expiredContents reads keys that have expired in the survivor, which never got the write that prolonged them. Their
// rows are still there, but no command reads them.
func (r *Replay) expiredContents(ctx context.Context, keys [][]byte) (map[string]*apply.Content, error) {
	all := map[string]*apply.Content{}
	return all, r.Database.survivor.Rows(ctx, keys, func(k *contents.KeyRows) error {
		key, rows := k.Key, new(event.Fold)
		rows.Event(&event.Event{Mutations: k.Rows})
		meta, ok := rows.Get(key)
		if !ok || meta.Type == event.TypeStream { // no write of a stream is sent on top of old content
			return nil
		}
		dump, err := apply.Dump(rows, key)
		all[string(key)] = &apply.Content{Dump: dump, ExpireAt: meta.ExpireAt}
		return err
	})
}

// decide returns the change that sends the writes of one key, or the reason why they can't be sent. It returns
// neither if the key may have them already. expired is nil, or the content that they build on in place of now.
func (r *Replay) decide(key []byte, writes []*Write, is *contents.State, now apply.Content, expired *apply.Content,
) (_ *apply.Change, why string) {
	switch {
	case slices.ContainsFunc(writes, func(w *Write) bool { return !w.Replays }):
		return nil, "a range of keys was removed at once"
	case now.TooLarge:
		return nil, apply.Oversized
	case is.Newest().Later(writes[len(writes)-1].Version):
		if fits, proven := replayed(key, is, &now, writes); fits {
			if !proven {
				r.Unproven(key)
			} else {
				r.Present++
			}
			return nil, ""
		}
	}
	if why := obstacle(r.Database.survivor.Cluster(), is.Newest(), writes); why != "" {
		return nil, why
	}
	next, err := after(key, cmp.Or(expired, &now), writes)
	if err != nil {
		return nil, err.Error()
	}
	// An outbox's entries count although their stream is gone, and no content would bring them to a changefeed.
	writesRows := func(w *Write) bool { return w.Line.Mutation.Op == event.OpXSet }
	if next.Dump == nil && slices.ContainsFunc(writes, writesRows) {
		return nil, "it is a stream that has expired or was removed: if you need its missing entries, add them with XADD"
	}
	return next.Replace(key, now), ""
}

// obstacle returns why a key's writes can't be sent, or "". newest is its latest version in the survivor.
func obstacle(survivor string, newest contents.Version, writes []*Write) string {
	switch {
	case newest.Later(writes[0].Version):
		at := time.Unix(0, newest.Time).UTC().Format(time.RFC3339Nano)
		return fmt.Sprintf("%s has a later write, of %s by %s", survivor, at, newest.Cluster)
	case newest == writes[0].Version:
		return "a syncer is delivering its writes"
	}
	return ""
}
