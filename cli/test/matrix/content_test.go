package matrix

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/testkit"
)

// item is a key of a database, a library, or an index.
type item struct {
	db      int
	key     string
	library bool
	index   bool
}

// content has all that users can see of each item, as a text.
type content map[item]string

// value is the content of a key. Its parts are sorted unless the key is a list.
type value struct {
	kind     string
	parts    []string
	expireAt int64 // 0 if it doesn't expire
}

func (v *value) add(words ...any) {
	v.parts = append(v.parts, fmt.Sprintf("%q", short(fmt.Sprintln(words...))))
}

// short replaces a long text by its digest.
func short(text string) string {
	if len(text) <= 500 {
		return text
	}
	return fmt.Sprintf("%d bytes, SHA-256 %x", len(text), sha256.Sum256([]byte(text)))
}

func (v *value) String() string {
	if v.kind != "list" {
		slices.Sort(v.parts)
	}
	return fmt.Sprintf("%s %s, expires at %d", v.kind, short(strings.Join(v.parts, " ")), v.expireAt)
}

// differences describes how the items of a kind differ.
func (c content) differences(k *kind, want content) (all []string) {
	items := content{}
	maps.Copy(items, want)
	maps.Copy(items, c)
	for i := range items {
		if k.owns(i) && c[i] != want[i] {
			all = append(all, fmt.Sprintf("database %d, %.40q: got [%s], want [%s]", i.db, i.key, c[i], want[i]))
		}
	}
	slices.Sort(all)
	return all
}

func connect(address string, db int) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: address, DB: db, Protocol: 2, DisableIdentity: true, MaxRetries: -1, ReadTimeout: testkit.Patience,
	})
}

// read returns the content of a ZanKV or a Redis.
func read(ctx context.Context, address string) (content, error) {
	all := content{}
	for db := range database.Count {
		r := reader{ctx: ctx, c: connect(address, db)}
		for _, key := range r.strings("KEYS", "*") {
			all[item{db: db, key: key}] = r.value(key).String()
		}
		if db == 0 {
			r.libraries(all)
			r.indexes(all)
		}
		if err := errors.Join(r.err, r.c.Close()); err != nil {
			return nil, fmt.Errorf("database %d: %w", db, err)
		}
	}
	return all, nil
}

// reader reads a database, and keeps the first error.
type reader struct {
	ctx context.Context
	c   *redis.Client
	err error
}

// got returns the result of a command.
func got[T any](r *reader, cmd interface{ Result() (T, error) }) T {
	result, err := cmd.Result()
	if r.err == nil && err != nil {
		r.err = fmt.Errorf("%.80s: %w", cmd, err)
	}
	return result
}

func (r *reader) strings(args ...any) []string {
	cmd := redis.NewStringSliceCmd(r.ctx, args...)
	_ = r.c.Process(r.ctx, cmd) // got has the error
	return got(r, cmd)
}

func (r *reader) value(key string) *value {
	ctx, c := r.ctx, r.c
	v := &value{kind: got(r, c.Type(ctx, key))}
	at, _ := got(r, c.Do(ctx, "PEXPIRETIME", key)).(int64)
	v.expireAt = max(at, 0)
	switch v.kind {
	case "string":
		v.add(got(r, c.Get(ctx, key)))
	case "ReJSON-RL":
		v.kind = "json"
		v.add(got(r, c.Do(ctx, "JSON.GET", key)))
	case "hash":
		for field, text := range got(r, c.HGetAll(ctx, key)) {
			v.add(field, text, r.fieldExpiry(key, field))
		}
	case "list":
		for _, text := range r.strings("LRANGE", key, 0, -1) {
			v.add(text)
		}
	case "set":
		for _, member := range r.strings("SMEMBERS", key) {
			v.add(member)
		}
	case "zset":
		for _, z := range got(r, c.ZRangeWithScores(ctx, key, 0, -1)) {
			v.add(z.Member, z.Score)
		}
	case "stream":
		r.stream(key, v)
	default:
		r.err = errors.Join(r.err, fmt.Errorf("%q has the type %q", key, v.kind))
	}
	return v
}

func (r *reader) fieldExpiry(key, field string) int64 {
	cmd := r.c.HPExpireTime(r.ctx, key, field)
	if redis.HasErrorPrefix(cmd.Err(), "unknown command") { // Redis 7.0
		return 0
	}
	return max(slices.Max(append(got(r, cmd), 0)), 0)
}

func (r *reader) stream(key string, v *value) {
	ctx, c := r.ctx, r.c
	for _, entry := range got(r, c.XRange(ctx, key, "-", "+")) {
		for field, text := range entry.Values {
			v.add("entry", entry.ID, field, text)
		}
	}
	for _, g := range got(r, c.XInfoGroups(ctx, key)) {
		v.add("group", g.Name, g.LastDeliveredID)
		for _, consumer := range got(r, c.XInfoConsumers(ctx, key, g.Name)) {
			v.add("consumer", g.Name, consumer.Name)
		}
		for _, p := range got(r, c.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: key, Group: g.Name, Start: "-", End: "+", Count: 100})) {
			v.add("pending", g.Name, p.ID, p.Consumer, p.RetryCount)
		}
	}
}

// libraries adds the libraries. Each partition has its own copy, so their functions are called with
// keys of all partitions.
func (r *reader) libraries(all content) {
	for _, l := range got(r, r.c.FunctionList(r.ctx, redis.FunctionListQuery{WithCode: true})) {
		all[item{key: l.Name, library: true}] = l.Code
		for _, key := range []string{"a", "b", "c"} {
			result := got(r, r.c.FCallRo(r.ctx, l.Name, []string{key}))
			if !strings.Contains(l.Code, fmt.Sprintf("return %d ", result)) && r.err == nil {
				r.err = fmt.Errorf("FCALL %s with the key %s gives %v", l.Name, key, result)
			}
		}
	}
}

// indexes adds each index with its definition, and with the answer to a query of all partitions.
func (r *reader) indexes(all content) {
	list := r.c.FT_List(r.ctx)
	if redis.HasErrorPrefix(list.Err(), "unknown command") { // Redis 7.0
		return
	}
	for _, name := range got(r, list) {
		info, _ := got(r, r.c.Do(r.ctx, "FT.INFO", name)).([]any)
		definition := info[:max(slices.Index(info, any("num_docs")), 0)]
		found := got(r, r.c.Do(r.ctx, "FT.SEARCH", name, "@n:[1 5]", "NOCONTENT", "SORTBY", "n"))
		all[item{key: name, index: true}] = fmt.Sprint(definition, found)
	}
}
