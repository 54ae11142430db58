package apply

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// Content is the content of a key in Redis's serialised form; Dump is nil if the key is absent.
type Content struct {
	Dump     []byte
	ExpireAt int64 // ms
	// TooLarge means that the key exists, and that its Dump would exceed max_event_bytes.
	TooLarge bool
}

// Oversized says why a key stays as it is if its Content is TooLarge.
const Oversized = "it is larger than max_event_bytes: raise that limit, or shrink the key"

// Read reads keys in one round trip. Use Batches to bound their size. A key that expires or is removed
// meanwhile counts as absent.
func Read(ctx context.Context, client *redis.Client, keys ...[]byte) ([]Content, error) {
	replies := pipeline(ctx, client, len(keys), func(i int) [][]any {
		return [][]any{{"DUMP", keys[i]}, {"PEXPIRETIME", keys[i]}}
	})
	all := make([]Content, len(keys))
	for i, key := range keys {
		dump, err := replies[2*i].Text()
		tooLarge := refused(err) && strings.Contains(err.Error(), "max_event_bytes")
		if errors.Is(err, redis.Nil) {
			continue
		}
		at := int64(0)
		if err == nil || tooLarge {
			at, err = replies[2*i+1].Int64()
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("read key %.80q: %w", key, err)
		case tooLarge:
			all[i] = Content{ExpireAt: max(at, 0), TooLarge: true}
		case at >= -1:
			all[i] = Content{Dump: []byte(dump), ExpireAt: max(at, 0)}
		}
	}
	return all, nil
}

// pipeline sends the commands of n items together, and returns their replies in order.
func pipeline(ctx context.Context, client *redis.Client, n int, commands func(int) [][]any) (replies []*redis.Cmd) {
	p := client.Pipeline()
	for i := range n {
		for _, args := range commands(i) {
			replies = append(replies, p.Do(ctx, args...))
		}
	}
	_, _ = p.Exec(ctx) // each reply has its own error
	return replies
}

// refused reports whether an error is a node's reply.
func refused(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok && !errors.Is(err, redis.Nil)
}

// A batch has at most batchKeys keys. Only its first key may take it beyond batchBytes.
const (
	batchKeys  = 1000
	batchBytes = 16 << 20
)

// Batches calls do for consecutive ranges [from, to) of keys, whose contents in all the clusters fit into memory
// together. It takes one round trip to find their sizes. A nil client is left out.
func Batches(ctx context.Context, keys [][]byte, clients []*redis.Client, do func(from, to int) error) error {
	replies := make([][]*redis.Cmd, len(clients))
	var group errgroup.Group
	for c, client := range clients {
		if client == nil || len(keys) < 2 {
			continue
		}
		group.Go(func() error {
			// Only STRLEN sees the size of a sparse bitmap.
			replies[c] = pipeline(ctx, client, len(keys), func(i int) [][]any {
				return [][]any{{"MEMORY", "USAGE", keys[i], "SAMPLES", 1000}, {"STRLEN", keys[i]}}
			})
			return nil
		})
	}
	_ = group.Wait() // Read reports a cluster that fails
	from, sum := 0, int64(0)
	for i := range keys {
		size := int64(0)
		for _, of := range replies {
			if of != nil {
				stored, _ := of[2*i].Int64()
				length, _ := of[2*i+1].Int64()
				size += max(stored, length)
			}
		}
		if i > from && (i-from == batchKeys || sum+size > batchBytes) {
			if err := do(from, i); err != nil {
				return err
			}
			from, sum = i, 0
		}
		sum += size
	}
	if from == len(keys) {
		return nil
	}
	return do(from, len(keys))
}

const absentSum = "absent"

// Sum returns a digest of the content, for put lines.
func (c *Content) Sum() string {
	if c.Dump == nil {
		return absentSum
	}
	h := sha256.New()
	h.Write(strconv.AppendInt(nil, c.ExpireAt, 10))
	h.Write([]byte{0})
	h.Write(c.Dump)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// Equal reports whether both are known to have the same value and expiry.
func (c *Content) Equal(other *Content) bool {
	return bytes.Equal(c.Dump, other.Dump) && c.ExpireAt == other.ExpireAt && !c.TooLarge && !other.TooLarge
}

// Restore returns the command that writes the content, which must not be absent.
func (c *Content) Restore(key []byte) *Command {
	cmd := NewCommand("RESTORE", key, strconv.FormatInt(c.ExpireAt, 10), c.Dump, "REPLACE", "ABSTTL")
	cmd.payload, cmd.size = 3, len(c.Dump)
	return cmd
}

// Replace returns the change that gives a key this content, with a new version. old is the key's
// content in the cluster that gets the write. DEL of a missing key would change nothing, and the other
// cluster would keep its key. So a key that isn't there is made first.
func (c *Content) Replace(key []byte, old Content) *Change {
	change := &Change{Key: key, Old: old, Lost: &old, whole: c}
	switch {
	case c.Dump != nil:
		change.Commands = []*Command{c.Restore(key)}
	case old.Dump != nil:
		change.Commands = []*Command{NewCommand("DEL", key)}
	default:
		change.Commands = []*Command{NewCommand("SET", key, ""), NewCommand("DEL", key)}
	}
	return change
}

// Keep returns the change that gives a key a new version, and leaves its content as it is at that moment.
// c is the content that was read last.
func (c *Content) Keep(key []byte) *Change {
	change := c.Replace(key, *c)
	change.keeps, change.Lost = true, nil
	return change
}
