//zankv:test system
package conflicts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/conflict"
)

// here and there are clients of two real clusters.
var here, there *redis.Client

func TestMain(m *testing.M) {
	os.Exit(func() int {
		for name, client := range map[string]**redis.Client{"dc-b": &here, "dc-a": &there} {
			c, stop, err := start(name)
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				return 1
			}
			defer stop()
			*client = c
		}
		return m.Run()
	}())
}

func start(id string) (*redis.Client, func(), error) {
	dir, err := os.MkdirTemp("", "amend")
	if err != nil {
		return nil, nil, err
	}
	c, err := local.Start(context.Background(), local.Options{
		ClusterID: id, DataDir: dir, Nodes: 1, Partitions: 2, Replicas: 1, FreePorts: true, Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true,
	})
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	client := redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Redis, Username: local.Namespace, Password: "none", Protocol: 2, DisableIdentity: true, ReadTimeout: time.Minute})
	return client, func() {
		client.Close()
		c.Close()
		os.RemoveAll(dir)
	}, nil
}

// do runs a command, given as words separated by spaces.
func do(t *testing.T, c *redis.Client, command string) string {
	t.Helper()
	var args []any
	for _, w := range strings.Fields(command) {
		args = append(args, w)
	}
	v, err := c.Do(t.Context(), args...).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		t.Fatalf("%s: %v", command, err)
	}
	return fmt.Sprint(v)
}

func str(value string) conflict.Side {
	return conflict.Side{Exists: true, Type: event.TypeString, Value: []byte(value)}
}

func field(value string) conflict.Side {
	return conflict.Side{Exists: true, Type: event.TypeHash, Value: []byte(value)}
}

func row(rec conflict.Record) *client.Row {
	if rec.DecidedAt == 0 {
		rec.DecidedAt = time.Now().UnixNano()
	}
	return &client.Row{Namespace: local.Namespace, Record: &rec}
}

func settle(t *testing.T, o Options) *apply.Command {
	t.Helper()
	o.Here = here
	r, err := Apply(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func refused(t *testing.T, o Options, code failure.Code, words string) {
	t.Helper()
	o.Here = here
	_, err := Apply(t.Context(), o)
	if err == nil {
		t.Fatalf("want %s with %q, got nil", code, words)
	}
	if f := failure.Of(err); f.Code != code || !strings.Contains(f.Message+f.Action, words) {
		t.Fatalf("want %s with %q, got %+v", code, words, f)
	}
}

func fromThere(context.Context) (*redis.Client, error) { return there, nil }

// Each register is settled by its own command, for both sides. If it already has the chosen
// content, nothing is written.
func TestRegisters(t *testing.T) {
	const far = 4102444800000
	element, key, expiry := conflict.RegisterElement, conflict.RegisterKey, conflict.RegisterExpiry
	absent := func(t event.Type) conflict.Side { return conflict.Side{Type: t} }
	member := conflict.Side{Exists: true, Type: event.TypeSet}
	scored := func(f float64) conflict.Side { return conflict.Side{Exists: true, Type: event.TypeZSet, Score: f} }
	expires := func(ms int64) conflict.Side {
		return conflict.Side{Exists: true, Type: event.TypeHash, ExpireAt: ms}
	}
	withTTL := str("new")
	withTTL.ExpireAt = far
	hash := conflict.Side{Exists: true, Type: event.TypeHash, Count: 2, Parts: []conflict.Part{{Sub: []byte("a"), Value: []byte("1")}, {Sub: []byte("b"), Value: []byte("2")}}}
	for _, c := range []struct {
		name  string
		setup string // the key's content here
		rec   conflict.Record
		side  Side
		wrote string // "" for nothing
		look  string
		want  string
	}{
		{"string lost", "set k new", conflict.Record{Register: key, Op: event.OpSet, Action: conflict.Overwrite, Here: str("old"), There: str("new")}, Here, "SET k old", "get k", "old"},
		{"string stands", "set k new", conflict.Record{Register: key, Op: event.OpSet, Action: conflict.Overwrite, Here: str("old"), There: str("new")}, There, "", "get k", "new"},
		{"string ignored", "set k old", conflict.Record{Register: key, Op: event.OpSet, Action: conflict.Ignore, Here: str("old"), There: withTTL}, There, "SET k new PXAT 4102444800000", "pexpiretime k", "4102444800000"},
		{"string's value", "set k old pxat 4102444800000", conflict.Record{Register: key, Op: event.OpValue, Action: conflict.Ignore, Here: str("old"), There: str("new")}, There, "SET k new KEEPTTL", "pexpiretime k", "4102444800000"},
		{"string was deleted", "del k", conflict.Record{Register: key, Op: event.OpDel, Action: conflict.Overwrite, Here: str("old"), There: absent(0)}, Here, "SET k old", "get k", "old"},
		{"string to be deleted", "set k old", conflict.Record{Register: key, Op: event.OpDel, Action: conflict.Ignore, Here: str("old"), There: absent(0)}, There, "DEL k", "exists k", "0"},
		{"hash was deleted", "del k", conflict.Record{Register: key, Op: event.OpDel, Action: conflict.Overwrite, Here: hash, There: absent(0)}, Here, "RESTORE k 0 <20 bytes of DUMP> REPLACE ABSTTL", "hget k b", "2"},
		{"field lost", "hset k f new", conflict.Record{Register: element, Sub: []byte("f"), Op: event.OpHSet, Action: conflict.Overwrite, Here: field("old"), There: field("new")}, Here, "HSET k f old", "hget k f", "old"},
		{"field to be deleted", "hset k f old g 1", conflict.Record{Register: element, Sub: []byte("f"), Op: event.OpHDel, Action: conflict.Ignore, Here: field("old"), There: absent(event.TypeHash)}, There, "HDEL k f", "hexists k f", "0"},
		{"field too old", "hset k g 1", conflict.Record{Register: element, Sub: []byte("f"), Op: event.OpHSet, Rule: conflict.RuleTimestamp, Action: conflict.Diverge, Here: absent(event.TypeHash), There: field("new")}, There, "HSET k f new", "hget k f", "new"},
		{"member lost", "sadd k m", conflict.Record{Register: element, Sub: []byte("n"), Op: event.OpSRem, Action: conflict.Overwrite, Here: member, There: absent(event.TypeSet)}, Here, "SADD k n", "sismember k n", "1"},
		{"member to go", "sadd k n", conflict.Record{Register: element, Sub: []byte("n"), Op: event.OpSRem, Action: conflict.Ignore, Here: member, There: absent(event.TypeSet)}, There, "SREM k n", "exists k", "0"},
		{"score lost", "zadd k 2 m", conflict.Record{Register: element, Sub: []byte("m"), Op: event.OpZAdd, Action: conflict.Overwrite, Here: scored(1.5), There: scored(2)}, Here, "ZADD k 1.5 m", "zscore k m", "1.5"},
		{"scored member to go", "zadd k 2 m", conflict.Record{Register: element, Sub: []byte("m"), Op: event.OpZRem, Action: conflict.Ignore, Here: scored(2), There: absent(event.TypeZSet)}, There, "ZREM k m", "exists k", "0"},
		{"expiry lost", "hset k f 1", conflict.Record{Register: expiry, Op: event.OpPersist, Action: conflict.Overwrite, Here: expires(far), There: expires(0)}, Here, "PEXPIREAT k 4102444800000", "pexpiretime k", "4102444800000"},
		{"no expiry", "set k 1 pxat 4102444800000", conflict.Record{Register: expiry, Op: event.OpPersist, Action: conflict.Ignore, Here: expires(far), There: expires(0)}, There, "PERSIST k", "pexpiretime k", "-1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			do(t, here, "del k")
			do(t, here, c.setup)
			c.rec.Key, c.rec.Rule = []byte("k"), conflict.RuleTimestamp
			o := Options{Row: row(c.rec), Side: c.side}
			o.DryRun = true
			before := do(t, here, "dump k") + do(t, here, "pexpiretime k")
			if said(settle(t, o)) != c.wrote || do(t, here, "dump k")+do(t, here, "pexpiretime k") != before {
				t.Error("a dry run has written")
			}
			o.DryRun = false
			r := settle(t, o)
			if got := said(r); got != c.wrote {
				t.Errorf("wrote %q, want %q", got, c.wrote)
			}
			if got := do(t, here, c.look); got != c.want {
				t.Errorf("%s: %s, want %s", c.look, got, c.want)
			}
			if r := settle(t, o); r != nil {
				t.Errorf("written again: %s", said(r))
			}
		})
	}
}

func said(r *apply.Command) string {
	if r == nil {
		return ""
	}
	return r.String()
}

// A key that has changed since the conflict is overwritten only with Force. One that changes during
// Apply never is.
func TestChanged(t *testing.T) {
	rec := conflict.Record{
		Register: conflict.RegisterKey, Op: event.OpSet, Rule: conflict.RuleTimestamp, Action: conflict.Overwrite, Key: []byte("c"), Here: str("old"), There: str("new"),
	}
	do(t, here, "set c newer")
	refused(t, Options{Row: row(rec), Side: Here}, failure.Refused, "--force")
	refused(t, Options{Row: row(rec), Side: There}, failure.Refused, `"newer"`)
	do(t, here, "del c")
	do(t, here, "sadd c m")
	refused(t, Options{Row: row(rec), Side: Here}, failure.Refused, "a set of 1")
	if r := settle(t, Options{Row: row(rec), Side: Here, Force: true}); said(r) != "SET c old" || do(t, here, "get c") != "old" {
		t.Errorf("forced: %s", said(r))
	}

	rec.Register, rec.Op, rec.Sub, rec.Here, rec.There = conflict.RegisterElement, event.OpHSet, []byte("f"), field("old"), field("new")
	refused(t, Options{Row: row(rec), Side: Here}, failure.Refused, "another type")
	do(t, here, "del c")
	do(t, here, "hset c f newer")
	refused(t, Options{Row: row(rec), Side: Here}, failure.Refused, `"newer"`)

	rec.Register, rec.Op, rec.Here, rec.There = conflict.RegisterExpiry, event.OpExpireAt, conflict.Side{Exists: true}, conflict.Side{Exists: true, ExpireAt: 1}
	rec.Action = conflict.Ignore
	refused(t, Options{Row: row(rec), Side: There}, failure.Refused, "expired at")
	do(t, here, "del c")
	refused(t, Options{Row: row(rec), Side: There}, failure.Refused, "doesn't exist")
}

// If the row has only a digest, the content comes from the other cluster, if it still matches the
// digest.
func TestDigest(t *testing.T) {
	long := strings.Repeat("x", 100)
	thereSide := conflict.Side{Exists: true, Type: event.TypeHash, Size: 100, Digest: digest([]byte(long))}
	rec := conflict.Record{Register: conflict.RegisterElement, Sub: []byte("f"), Op: event.OpHSet, Rule: conflict.RuleTimestamp, Action: conflict.Ignore, Key: []byte("d"), Here: field("old"), There: thereSide}
	do(t, here, "hset d f old")
	do(t, there, "hset d f another")
	refused(t, Options{Row: row(rec), Side: There}, failure.Refused, "--other")
	refused(t, Options{Row: row(rec), Side: There, Other: fromThere}, failure.Refused, `"another"`)
	do(t, there, "hset d f "+long)
	if settle(t, Options{Row: row(rec), Side: There, Other: fromThere}); do(t, here, "hget d f") != long {
		t.Error("not written")
	}

	big := str("")
	big.Value, big.Digest, big.Size = nil, digest([]byte(long)), 100
	rec = conflict.Record{Register: conflict.RegisterKey, Op: event.OpSet, Rule: conflict.RuleTimestamp, Action: conflict.Overwrite, Key: []byte("e"), Here: str("old"), There: big}
	do(t, here, "set e "+long)
	if r := settle(t, Options{Row: row(rec), Side: There}); r != nil {
		t.Errorf("it stands there: %s", said(r))
	}
	if settle(t, Options{Row: row(rec), Side: Here}); do(t, here, "get e") != "old" {
		t.Error("not written")
	}
}

// A write between the read and the write of Apply isn't overwritten.
func TestMeanwhile(t *testing.T) {
	long := strings.Repeat("x", 100)
	rec := conflict.Record{
		Register: conflict.RegisterElement, Sub: []byte("f"), Op: event.OpHSet, Rule: conflict.RuleTimestamp,
		Action: conflict.Ignore, Key: []byte("v"),
		Here: field("old"), There: conflict.Side{Exists: true, Type: event.TypeHash, Size: 100,
			Digest: digest([]byte(long))},
	}
	do(t, here, "hset v f old")
	do(t, there, "hset v f "+long)
	refused(t, Options{Row: row(rec), Side: There, Other: func(context.Context) (*redis.Client, error) {
		do(t, here, "hset v f meanwhile")
		return there, nil
	}}, failure.Conflict, "a client wrote key")
	if got := do(t, here, "hget v f"); got != "meanwhile" {
		t.Errorf("the field is %s", got)
	}
}
