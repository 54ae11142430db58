package compare

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
)

// partItems is the number of a large collection's items that are fetched at once.
const partItems = 256

// errContents ends the comparison of a large key.
var errContents = errors.New(contentsDiffer)

// large compares a key in parts, because its DUMP would hold up the source.
func (p *Pair) large(ctx context.Context, key string) error {
	kind, err := p.Source.Type(ctx, key).Result()
	if err != nil {
		return err
	}
	k := largeKey{p, key}
	parts := map[string]func(context.Context) error{
		"list": k.list, "zset": k.sortedSet, "set": k.set, "hash": k.hash, "stream": k.stream,
	}[kind]
	if parts == nil {
		return p.dumps(ctx, []string{key})
	}
	err = parts(ctx)
	// A key that is replaced or removed meanwhile causes such replies.
	replaced := slices.ContainsFunc([]string{"WRONGTYPE", "NOGROUP", "no such key"}, func(prefix string) bool {
		return redis.HasErrorPrefix(err, prefix)
	})
	differ := replaced || errors.Is(err, errContents)
	if err != nil && !differ {
		return err
	}
	both, err := p.fetch(ctx, []string{key}, false)
	source, target := both[0][0].expireAt(), both[1][0].expireAt()
	switch {
	case err != nil || expiresSoon(source) && target < 0 || source < 0 && (target < 0 || expiresSoon(target)):
		return err
	case differ:
		return p.Differs(key, contentsDiffer)
	}
	if why := p.judgeExpiries(source, target); why != "" {
		return p.Differs(key, why)
	}
	return nil
}

func expiresSoon(at int64) bool { return at > 0 && at <= time.Now().Add(slack).UnixMilli() }

// largeKey compares one collection. Its methods return errContents for a difference.
type largeKey struct {
	*Pair
	key string
}

// same asks the source and then the target a question, and returns the answer if it is the same.
func same[T any](k largeKey, ask func(*redis.Client) (T, error)) (T, error) {
	source, err := ask(k.Source)
	if err != nil {
		return source, err
	}
	target, err := ask(k.Target)
	if err == nil && !reflect.DeepEqual(source, target) {
		err = errContents
	}
	return source, err
}

// byRank compares a collection whose items have numbers.
func byRank[T any](k largeKey, ask func(c *redis.Client, first, last int64) ([]T, error)) error {
	for first := int64(0); ; first += partItems {
		part, err := same(k, func(c *redis.Client) ([]T, error) { return ask(c, first, first+partItems-1) })
		if err != nil || len(part) < partItems {
			return err
		}
	}
}

func (k largeKey) list(ctx context.Context) error {
	return byRank(k, func(c *redis.Client, first, last int64) ([]string, error) {
		return c.LRange(ctx, k.key, first, last).Result()
	})
}

func (k largeKey) sortedSet(ctx context.Context) error {
	var ofSource []redis.Z
	return byRank(k, func(c *redis.Client, first, last int64) ([]redis.Z, error) {
		part, err := c.ZRangeWithScores(ctx, k.key, first, last).Result()
		if c == k.Source {
			ofSource = part
		}
		for i := range min(len(part), len(ofSource)) {
			if sameScore(event.TypeZSet, part[i].Score, ofSource[i].Score) {
				part[i].Score = ofSource[i].Score
			}
		}
		return part, err
	})
}

func (k largeKey) sameSize(ctx context.Context, command string) error {
	_, err := same(k, func(c *redis.Client) (int64, error) { return c.Do(ctx, command, k.key).Int64() })
	return err
}

// byScan passes the items of an unordered collection to part.
func (k largeKey) byScan(ctx context.Context,
	scan func(context.Context, string, uint64, string, int64) *redis.ScanCmd, part func([]string) error) (err error) {
	for cursor := uint64(0); err == nil; {
		var items []string
		if items, cursor, err = scan(ctx, k.key, cursor, "", partItems).Result(); len(items) > 0 {
			err = part(items)
		}
		if cursor == 0 {
			break
		}
	}
	return err
}

func (k largeKey) set(ctx context.Context) error {
	if err := k.sameSize(ctx, "scard"); err != nil {
		return err
	}
	return k.byScan(ctx, k.Source.SScan, func(members []string) error {
		there, err := k.Target.SMIsMember(ctx, k.key, members).Result()
		if slices.Contains(there, false) {
			return errContents
		}
		return err
	})
}

// hash compares the fields of the source. The sizes may differ by expired fields, so then it also compares those of
// the target.
func (k largeKey) hash(ctx context.Context) error {
	expiring := true // until the source turns out to lack such fields
	part := func(pairs []string) (err error) {
		var fields []string
		for pair := range slices.Chunk(pairs, 2) {
			fields = append(fields, pair[0])
		}
		var values [2][]any
		expiries := [2][]int64{make([]int64, len(fields)), make([]int64, len(fields))}
		for n, c := range []*redis.Client{k.Source, k.Target} {
			// The expiries come first, so a field that expires in between is known to.
			if expiring {
				at, err := c.HPExpireTime(ctx, k.key, fields...).Result()
				if expiring = !redis.HasErrorPrefix(err, "unknown command"); expiring && err != nil {
					return err
				}
				copy(expiries[n], at)
			}
			if values[n], err = c.HMGet(ctx, k.key, fields...).Result(); err != nil {
				return err
			}
		}
		for i := range fields {
			gone := func(n int) bool { return values[n][i] == nil || expiresSoon(expiries[n][i]) }
			if (values[0][i] != values[1][i] || expiries[0][i] != expiries[1][i]) && (!gone(0) || !gone(1)) {
				return errContents
			}
		}
		return nil
	}
	if err := k.byScan(ctx, k.Source.HScan, part); err != nil {
		return err
	}
	if err := k.sameSize(ctx, "hlen"); !errors.Is(err, errContents) {
		return err
	}
	return k.byScan(ctx, k.Target.HScan, part)
}

func (k largeKey) stream(ctx context.Context) error {
	err := k.byID(ctx, "xrange", k.key)
	if err != nil {
		return err
	}
	groups, err := same(k, func(c *redis.Client) (map[string]string, error) {
		all, err := c.XInfoGroups(ctx, k.key).Result()
		last := map[string]string{}
		for _, g := range all {
			last[g.Name] = g.LastDeliveredID
		}
		return last, err
	})
	for group := range groups {
		if err == nil {
			err = k.byID(ctx, "xpending", k.key, group)
		}
	}
	return err
}

// byID compares the entries or the pending entries of a stream: each one's id, and its fields or its consumer.
func (k largeKey) byID(ctx context.Context, args ...any) error {
	for from := "-"; ; {
		line := append(slices.Clone(args), from, "+")
		if args[0] == "xrange" {
			line = append(line, "count")
		}
		part, err := same(k, func(c *redis.Client) (part [][2]any, err error) {
			all, err := c.Do(ctx, append(line, partItems)...).Slice()
			for _, one := range all {
				if entry, _ := one.([]any); len(entry) >= 2 {
					part = append(part, [2]any(entry))
				}
			}
			return part, err
		})
		if err != nil || len(part) < partItems {
			return err
		}
		last, _ := part[len(part)-1][0].(string)
		from = "(" + last
	}
}
