// Package apply carries out a plan: it gives keys the same content in two clusters again.
//
// Model. All writes go into one cluster, as the commands of a client (RESTORE, DEL), and the syncer
// carries them to the other one. So a key has one version in both. Before a group of keys is
// written, the content that will be lost is on disk in an undo file, which is a plan too. After it
// the keys are compared, and a key that the other cluster held back is written once more.
//
// Invariants:
//
//  1. A key that was written after the plan was made is left alone. WATCH covers the time from the
//     check to the write.
//  2. The undo file has what a write replaces before it is written.
//  3. The undo file says which lines of the plan are done. So a second run continues, and writes no
//     key again that it already wrote.
package apply

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

const (
	// atOnce is how many keys are written at the same time.
	atOnce = 8
	// group is how many keys are written before they are compared.
	group = 128
	// passes is how often a key is written. The other cluster may hold back the first write of a key
	// that differs, and accepts a later one.
	passes = 3
)

// Options say what to carry out, and where.
type Options struct {
	Plan *plan.Reader
	// A and B are the clusters of the plan, and Redis their clients. Run closes neither.
	A, B  *contents.Live
	Redis [2]*redis.Client
	// Through is the index of the cluster that gets the writes: 0 for A, 1 for B.
	Through int
	Undo    *Undo
	// Left is called for each line that isn't carried out, with the reason.
	Left func(e *plan.Entry, why string)
}

// Result counts the keys of a plan.
type Result struct {
	Written, Equal, Left uint64
}

type run struct {
	Options
	result Result
	sides  [2]*contents.Live
	keys   *diff.Keys
}

// Run carries out the rest of a plan.
func Run(ctx context.Context, o Options) (*Result, error) {
	keys, err := diff.NewKeys(ctx, diff.Options{A: o.A, B: o.B})
	if err != nil {
		return &Result{}, err
	}
	r := &run{Options: o, sides: [2]*contents.Live{o.A, o.B}, keys: keys}
	for {
		entries, err := r.next()
		if err != nil && !errors.Is(err, io.EOF) {
			return &r.result, err
		}
		if len(entries) > 0 {
			if err := r.group(ctx, entries); err != nil {
				return &r.result, err
			}
		}
		if err != nil {
			return &r.result, o.Undo.End()
		}
	}
}

// next returns the next entries that aren't done.
func (r *run) next() (entries []*plan.Entry, err error) {
	size := 0
	for len(entries) < group && size < 16<<20 {
		e, err := r.Plan.Next()
		if err != nil {
			return entries, err
		}
		if e.Line <= r.Undo.Done || e.Choice == plan.Leave {
			continue
		}
		entries = append(entries, e)
		size += len(e.Dump)
	}
	return entries, nil
}

// group carries out some entries, and waits until both clusters have them.
func (r *run) group(ctx context.Context, entries []*plan.Entry) error {
	last := entries[len(entries)-1].Line
	entries, err := r.differing(ctx, entries)
	if err != nil {
		return err
	}
	var written []*plan.Entry
	for some := range slices.Chunk(entries, atOnce) {
		done, err := r.write(ctx, some)
		if err != nil {
			return err
		}
		written = append(written, done...)
	}
	if err := r.settle(ctx, written); err != nil {
		return err
	}
	return r.Undo.Through(last)
}

// differing returns the entries whose keys still differ, and those that don't depend on that.
func (r *run) differing(ctx context.Context, entries []*plan.Entry) ([]*plan.Entry, error) {
	differ := map[string]bool{}
	err := r.keys.Compare(ctx, keysOf(entries), func(d *diff.Difference) error {
		differ[string(d.Key)] = true
		return nil
	})
	left := slices.DeleteFunc(slices.Clone(entries), func(e *plan.Entry) bool { return e.Choice != plan.Put && !differ[string(e.Key)] })
	r.result.Equal += uint64(len(entries) - len(left))
	return left, err
}

func keysOf(entries []*plan.Entry) [][]byte {
	keys := make([][]byte, len(entries))
	for i, e := range entries {
		keys[i] = e.Key
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// settle compares the written keys, and writes those again that the other cluster held back.
func (r *run) settle(ctx context.Context, written []*plan.Entry) error {
	keys := keysOf(written)
	for pass := 1; len(keys) > 0; pass++ {
		var differ [][]byte
		err := r.keys.Compare(ctx, keys, func(d *diff.Difference) error {
			if d.Unsent[r.Through] {
				return r.stuck()
			}
			differ = append(differ, d.Key)
			return nil
		})
		if err != nil || len(differ) == 0 {
			return err
		}
		if pass == passes {
			return failure.New(failure.Error, "look at them with conflicts list --diverged, and run diff again",
				"%d keys still differ after %d writes, the first is %.80q", len(differ), passes, differ[0])
		}
		for _, key := range differ {
			if err := r.again(ctx, key); err != nil {
				return err
			}
		}
		keys = differ
	}
	return nil
}

func (r *run) stuck() error {
	from, to := r.sides[r.Through], r.sides[1-r.Through]
	return failure.New(failure.Unavailable, fmt.Sprintf("start it, and run apply again: zankv-cdc sync --source %s --target %s", from.Peer, to.Peer),
		"keys are written in %s, but no syncer carries them to %s", from.Cluster(), to.Cluster())
}

// again writes a key as it is, with a new version.
func (r *run) again(ctx context.Context, key []byte) error {
	return r.Redis[r.Through].Watch(ctx, func(tx *redis.Tx) error {
		now, err := Read(ctx, tx, key)
		if err != nil {
			return err
		}
		return ignoreFailed(now.Write(ctx, tx, key, now.Dump != nil))
	}, string(key))
}

// ignoreFailed ignores that a client wrote the key at the same moment: that write is as good.
func ignoreFailed(err error) error {
	if errors.Is(err, redis.TxFailedErr) {
		return nil
	}
	return err
}

// Content is the content of a key in Redis's serialised form; Dump is nil if the key is absent.
type Content struct {
	Dump     []byte
	ExpireAt int64 // ms
}

// doer is a client, or its connection within WATCH.
type doer interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
}

// Read reads a key. If it expires or is removed between the two commands, it counts as absent.
func Read(ctx context.Context, c doer, key []byte) (Content, error) {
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

// Write writes the content in a transaction, with a new version. DEL of a missing key would change
// nothing, and the other cluster would keep its key. So a key that isn't there is made first.
func (c *Content) Write(ctx context.Context, tx *redis.Tx, key []byte, there bool) error {
	_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
		if c.Dump == nil {
			if !there {
				p.Do(ctx, "SET", key, "")
			}
			return p.Do(ctx, "DEL", key).Err()
		}
		return p.Do(ctx, "RESTORE", key, c.ExpireAt, c.Dump, "REPLACE", "ABSTTL").Err()
	})
	return err
}

// explain adds what to do to the error of a write.
func (r *run) explain(key []byte, err error) error {
	if err != nil && strings.Contains(err.Error(), "only allowing syncer write") {
		return failure.New(failure.Refused, "clients must be able to write there: POST /synceronly?enable=false, or name the other cluster with --through",
			"cluster %s is closed to clients", r.sides[r.Through].Cluster())
	}
	return fmt.Errorf("write key %.80q: %w", key, err)
}
