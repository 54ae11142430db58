package conflicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/conflict"
)

// reader reads a cluster's keys.
type reader struct{ *redis.Client }

// guard returns a change without commands that is made only if the record's key stays as it is. Of a key that is
// too large to be read, only the register must stay.
func (r reader) guard(ctx context.Context, rec *conflict.Record) (*apply.Change, error) {
	now, err := apply.Read(ctx, r.Client, rec.Key)
	if err != nil {
		return nil, err
	}
	change := &apply.Change{Key: rec.Key, Old: now[0], Lost: &now[0]}
	if !change.Old.TooLarge {
		return change, nil
	}
	change.Probe = apply.NewCommand("PEXPIRETIME", rec.Key)
	if rec.Register == conflict.RegisterElement {
		name := map[event.Type]string{event.TypeSet: "SISMEMBER", event.TypeZSet: "ZSCORE"}[rec.There.Type]
		change.Probe = apply.NewCommand(cmp.Or(name, "HGET"), rec.Key, rec.Sub)
	}
	reply, err := r.Do(ctx, change.Probe.Args()...).Result()
	if errors.Is(err, redis.Nil) {
		return change, nil
	}
	change.Probed = fmt.Append(nil, reply)
	return change, err
}

// register reads the current content of a record's register.
func (r reader) register(ctx context.Context, rec *conflict.Record) (content, error) {
	switch {
	case rec.Register == conflict.RegisterExpiry:
		at, err := r.expiry(ctx, rec.Key)
		return content{exists: at >= 0, expireAt: max(at, 0)}, err
	case rec.Register == conflict.RegisterKey:
		return r.key(ctx, rec.Key)
	}
	switch rec.There.Type {
	case event.TypeHash:
		v, ok, err := r.bytes(ctx, "HGET", rec.Key, rec.Sub)
		if err != nil || !ok {
			return content{}, err
		}
		at, err := r.Do(ctx, "HPEXPIRETIME", rec.Key, "FIELDS", 1, rec.Sub).Int64Slice()
		switch {
		case err != nil && strings.Contains(err.Error(), "unknown command"): // an earlier release, without such expiries
			return content{exists: true, value: v}, nil
		case err != nil || len(at) != 1 || at[0] == fieldGone:
			return content{}, err
		}
		return content{exists: true, value: v, score: float64(max(at[0], 0))}, nil // -1: it has none
	case event.TypeSet:
		n, err := r.Do(ctx, "SISMEMBER", rec.Key, rec.Sub).Int64()
		return content{exists: n == 1}, err
	case event.TypeZSet:
		f, err := r.Do(ctx, "ZSCORE", rec.Key, rec.Sub).Float64()
		if errors.Is(err, redis.Nil) {
			return content{}, nil
		}
		return content{exists: err == nil, score: f}, err
	}
	return content{}, fmt.Errorf("an element of a %s can't be read separately", rec.There.Type)
}

// fieldGone is the reply of HPEXPIRETIME for a field that doesn't exist.
const fieldGone = -2

func (r reader) bytes(ctx context.Context, args ...any) (value []byte, ok bool, err error) {
	s, err := r.Do(ctx, args...).Text()
	if errors.Is(err, redis.Nil) {
		return nil, false, nil
	}
	return []byte(s), err == nil, err
}

// expiry returns a key's expiry in ms since 1970: 0 if it has none, negative if the key doesn't
// exist.
func (r reader) expiry(ctx context.Context, key []byte) (int64, error) {
	at, err := r.Do(ctx, "PEXPIRETIME", key).Int64()
	switch {
	case err != nil:
		return 0, err
	case at == -1:
		return 0, nil
	case at < 0:
		return -1, nil
	}
	return at, nil
}

// key reads a whole key.
func (r reader) key(ctx context.Context, key []byte) (content, error) {
	all, err := apply.Read(ctx, r.Client, key)
	if err == nil && all[0].TooLarge {
		err = errors.New(apply.Oversized)
	}
	if err != nil || all[0].Dump == nil {
		return content{}, err
	}
	whole := all[0]
	v, err := rdb.Decode(whole.Dump, apply.MaxPayload)
	if err != nil {
		return content{}, fmt.Errorf("DUMP of key %q: %w", clip(key), err)
	}
	return content{exists: true, kind: v.Type, value: v.String, items: v.Items, expireAt: whole.ExpireAt}, nil
}

func isWrongType(err error) bool { return err != nil && strings.HasPrefix(err.Error(), "WRONGTYPE") }
