package apply

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// Content is the content of a key in Redis's serialised form; Dump is nil if the key is absent.
type Content struct {
	Dump     []byte
	ExpireAt int64 // ms
}

// Doer is a client, or its connection within WATCH.
type Doer interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
}

// Read reads a key. If it expires or is removed between the two commands, it counts as absent.
func Read(ctx context.Context, c Doer, key []byte) (Content, error) {
	dump, err := c.Do(ctx, "DUMP", key).Text()
	if errors.Is(err, redis.Nil) {
		return Content{}, nil
	}
	if err != nil {
		return Content{}, fmt.Errorf("read key %.80q: %w", key, err)
	}
	at, err := c.Do(ctx, "PEXPIRETIME", key).Int64()
	if err != nil || at < -1 {
		return Content{}, err
	}
	return Content{Dump: []byte(dump), ExpireAt: max(at, 0)}, nil
}

// sum returns a digest of the content, for undo files.
func (c *Content) sum() string {
	if c.Dump == nil {
		return "absent"
	}
	h := sha256.New()
	h.Write(strconv.AppendInt(nil, c.ExpireAt, 10))
	h.Write([]byte{0})
	h.Write(c.Dump)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// Equal reports whether both have the same value and expiry.
func (c *Content) Equal(other *Content) bool {
	return bytes.Equal(c.Dump, other.Dump) && c.ExpireAt == other.ExpireAt
}

// Restore returns the command that writes the content, which must not be absent.
func (c *Content) Restore(key []byte) *Command {
	cmd := NewCommand("RESTORE", key, strconv.FormatInt(c.ExpireAt, 10), c.Dump, "REPLACE", "ABSTTL")
	cmd.payload = 3
	return cmd
}

// Replace returns the change that gives a key this content, with a new version. old is the key's
// content in the cluster that gets the write. DEL of a missing key would change nothing, and the other
// cluster would keep its key. So a key that isn't there is made first.
func (c *Content) Replace(key []byte, old Content) *Change {
	change := &Change{Lost: old, whole: c}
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
