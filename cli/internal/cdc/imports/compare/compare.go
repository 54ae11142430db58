// Package compare finds the keys that differ between a Redis server and a namespace, through the Redis protocol.
// A key that changes meanwhile may be reported as different.
//
// It compares types, contents and expiries. Of a stream's groups it compares the last delivered ids, and which
// consumer has which pending entry. Redis doesn't replicate the rest: delivery counts, and idle consumers.
package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Connections is the number of pages that a Pair compares at once. The target reads each one key after the
// other, perhaps from its disk.
const Connections = 8

const (
	// pageKeys and pageBytes bound the keys that are fetched at once.
	pageKeys  = 250
	pageBytes = 1 << 20
	// largeBytes is the source's memory for a collection that is read in parts.
	largeBytes = 2 << 20
	// slack allows for the clocks of both sides. What expires within it may be missing on one side.
	slack = 2 * time.Second
)

// Pair is one database on both sides.
type Pair struct {
	Source, Target *redis.Client
	// RelativeExpiries says that the source replicates expiries as durations, as Redis 6.2 does. The target's may
	// then be later by any time.
	RelativeExpiries bool
	// Differs gets each difference. Several goroutines may call it at once.
	Differs func(key, why string) error
	*Counts
}

// Counts count the keys that were Compared, those that expire noticeably Late in the target, and those that were
// too Busy for a result.
type Counts struct{ Compared, Late, Busy atomic.Int64 }

// All compares each key of the source.
func (p *Pair) All(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(Connections)
	for cursor := uint64(0); ; {
		keys, next, err := p.Source.Scan(ctx, cursor, "", pageKeys).Result()
		if err != nil {
			return cmp.Or(group.Wait(), err)
		}
		group.Go(func() error { return p.page(ctx, keys) })
		if cursor = next; cursor == 0 {
			return group.Wait()
		}
	}
}

// Keys compares some keys. They may be missing on both sides.
func (p *Pair) Keys(ctx context.Context, keys []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(Connections)
	for page := range slices.Chunk(keys, pageKeys) {
		group.Go(func() error { return p.page(ctx, page) })
	}
	return group.Wait()
}

// page compares keys in groups whose dumps fit into memory.
func (p *Pair) page(ctx context.Context, keys []string) error {
	p.Compared.Add(int64(len(keys)))
	pipe, sizes := p.Source.Pipeline(), make([]*redis.IntCmd, len(keys))
	for i, key := range keys {
		sizes[i] = pipe.MemoryUsage(ctx, key)
	}
	if err := exec(ctx, pipe); err != nil {
		return err
	}
	var group []string
	size := int64(0)
	for i, key := range keys {
		var err error
		if sizes[i].Val() > largeBytes {
			err = p.large(ctx, key)
		} else if group, size = append(group, key), size+sizes[i].Val(); size > pageBytes {
			err = p.dumps(ctx, group)
			group, size = nil, 0
		}
		if err != nil {
			return err
		}
	}
	return p.dumps(ctx, group)
}

// exec runs a pipeline, and returns its first error other than a missing key.
func exec(ctx context.Context, pipe redis.Pipeliner) error {
	all, _ := pipe.Exec(ctx) // the commands have the errors
	for _, c := range all {
		if err := c.Err(); err != nil && !errors.Is(err, redis.Nil) {
			return fmt.Errorf("%s of %.100q: %w", c.FullName(), c.Args()[len(c.Args())-1], err)
		}
	}
	return nil
}

// side is a key as one server has it.
type side struct {
	dump   *redis.StringCmd // nil if the content isn't fetched
	expiry *redis.Cmd
	// base is added to a positive expiry, to give ms since 1970.
	base int64
}

// expireAt returns the key's expiry: 0 for none, and a negative number if the key is missing.
func (s side) expireAt() int64 {
	switch n, _ := s.expiry.Int64(); {
	case n == -1:
		return 0
	case n < 0:
		return n
	default:
		return s.base + n
	}
}

// fetch reads keys on both sides at once.
func (p *Pair) fetch(ctx context.Context, keys []string, content bool) (both [2][]side, err error) {
	var group errgroup.Group
	for n, c := range []*redis.Client{p.Source, p.Target} {
		group.Go(func() error {
			ask, base, pipe := "pexpiretime", int64(0), c.Pipeline()
			if p.RelativeExpiries && c == p.Source {
				ask, base = "pttl", time.Now().UnixMilli()
			}
			both[n] = make([]side, len(keys))
			for i, key := range keys {
				if content {
					both[n][i].dump = pipe.Dump(ctx, key)
				}
				both[n][i].expiry, both[n][i].base = pipe.Do(ctx, ask, key), base
			}
			return exec(ctx, pipe)
		})
	}
	err = group.Wait()
	return both, err
}

// dumps compares keys by DUMP.
func (p *Pair) dumps(ctx context.Context, keys []string) error {
	both, err := p.fetch(ctx, keys, true)
	horizon := time.Now().Add(slack).UnixMilli()
	for i := 0; i < len(keys) && err == nil; i++ {
		if why := p.judge(both[0][i], both[1][i], horizon); why != "" {
			err = p.Differs(keys[i], why)
		}
	}
	return err
}

// judge describes the difference between two sides of a key, or returns "".
func (p *Pair) judge(source, target side, horizon int64) string {
	var values [2]*rdb.Value
	for i, s := range []side{source, target} {
		if payload, err := s.dump.Bytes(); err == nil && s.expireAt() >= 0 {
			v, err := rdb.Decode(payload, limits.MaxEvent)
			if err != nil {
				return "its dump can't be read: " + err.Error()
			}
			values[i] = withoutExpired(&v, horizon)
		}
	}
	expires := func(s side) bool { return s.expireAt() > 0 && s.expireAt() <= horizon }
	switch {
	case values[0] == nil && (values[1] == nil || expires(target)), values[1] == nil && expires(source):
		return ""
	case values[0] == nil:
		return "it is missing in the source"
	case values[1] == nil:
		return "it is missing in the target"
	case !equal(values[0], values[1]):
		return contentsDiffer
	}
	return p.judgeExpiries(source.expireAt(), target.expireAt())
}

const contentsDiffer = "the contents differ"

func (p *Pair) judgeExpiries(source, target int64) string {
	later := time.Duration(target-source) * time.Millisecond
	if source == target || p.RelativeExpiries && min(source, target) > 0 && later > -slack {
		if later > slack {
			p.Late.Add(1)
		}
		return ""
	}
	return fmt.Sprintf("its expiry is %d in the source, and %d in the target", source, target)
}

// Libraries reports whether both sides have the same function libraries.
func Libraries(ctx context.Context, source, target *redis.Client) (same bool, err error) {
	var codes [2]map[string]string
	for i, c := range []*redis.Client{source, target} {
		all, err := c.FunctionList(ctx, redis.FunctionListQuery{WithCode: true}).Result()
		if err != nil {
			return false, fmt.Errorf("FUNCTION LIST: %w", err)
		}
		codes[i] = map[string]string{}
		for _, l := range all {
			codes[i][l.Name] = l.Code
		}
	}
	return maps.Equal(codes[0], codes[1]), nil
}
