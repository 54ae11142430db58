// Package apply carries out a plan: it gives keys the same content in two clusters again.
//
// Model. All writes go into one cluster, as the commands of a client (RESTORE, DEL), and the syncer
// carries them to the other one. So a key has one version in both. Before a group of keys is
// written, the content that will be lost is on disk in an undo file, which is a plan too. After it
// the keys are compared, and a key that the other cluster held back is written once more.
//
// One carries out a plan of one line that its caller makes while the key is watched. The conflict log
// is settled that way. It shares with Run the only code that writes keys: see rewrite.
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
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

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

// Sides is a database in the two clusters of a plan.
type Sides struct {
	// A and B are the clusters, and Redis their clients. Run closes neither. For a plan that has only
	// put lines, B may be nil. Then Run writes into A, and doesn't wait for the syncer.
	A, B  *contents.Live
	Redis [2]*redis.Client
}

// Options say what to carry out, and where.
type Options struct {
	Plan *plan.Reader
	// Sides has the plan's namespace, and Further those of its databases that the plan names.
	Sides
	Further map[int]Sides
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
	// ahead is an entry that was read, and belongs to the next group.
	ahead *plan.Entry
	// The other fields belong to the database of the present group.
	sides   [2]*contents.Live
	clients [2]*redis.Client
	keys    *diff.Keys // nil without B
	// busy has the keys of the last comparison that clients wrote all the time.
	busy map[string]bool
}

// Run carries out the rest of a plan.
func Run(ctx context.Context, o Options) (*Result, error) {
	r := &run{Options: o, busy: map[string]bool{}}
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

// use makes a database the present one.
func (r *run) use(ctx context.Context, number int) (err error) {
	s, ok := r.Sides, number == 0
	if !ok {
		s, ok = r.Further[number]
	}
	switch {
	case !ok:
		return fmt.Errorf("the plan was edited meanwhile: it didn't name database %d", number)
	case s.A == r.sides[0]:
		return nil
	}
	r.sides, r.clients, r.Undo.Database = [2]*contents.Live{s.A, s.B}, s.Redis, number
	if s.B != nil {
		r.keys, err = diff.NewKeys(ctx, diff.Options{A: s.A, B: s.B, Busy: func(key []byte) error {
			r.busy[string(key)] = true
			return nil
		}})
	}
	return err
}

// next returns the next entries that aren't done. They belong to one database.
func (r *run) next() (entries []*plan.Entry, err error) {
	size := 0
	for len(entries) < group && size < 16<<20 {
		e := r.ahead
		if r.ahead = nil; e == nil {
			if e, err = r.Plan.Next(); err != nil {
				return entries, err
			}
		}
		if e.Line <= r.Undo.Done || e.Choice == plan.Leave {
			continue
		}
		if len(entries) > 0 && e.Database != entries[0].Database {
			r.ahead = e
			break
		}
		entries = append(entries, e)
		size += len(e.Dump)
	}
	return entries, nil
}

// group carries out some entries, and waits until both clusters have them.
func (r *run) group(ctx context.Context, entries []*plan.Entry) error {
	if err := r.use(ctx, entries[0].Database); err != nil {
		return err
	}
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
	if r.keys == nil {
		return entries, nil
	}
	differ := map[string]bool{}
	clear(r.busy)
	err := r.keys.Compare(ctx, keysOf(entries), func(d *diff.Difference) error {
		differ[string(d.Key)] = true
		return nil
	})
	maps.Copy(differ, r.busy) // they aren't known to be equal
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
	for pass := 1; r.keys != nil && len(keys) > 0; pass++ {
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
			return failure.New(failure.Error, "check them with conflicts list --diverged, and run diff again",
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
	err := One(ctx, r.clients[r.Through], nil, key, func(ctx context.Context, tx *redis.Tx) (*Change, error) {
		now, err := Read(ctx, tx, key)
		return now.Replace(key, now), err
	})
	if errors.Is(err, redis.TxFailedErr) { // a client wrote the key at the same moment: that write is as good
		return nil
	}
	return err
}

// explain adds what to do to the error of a write.
func (r *run) explain(key []byte, err error) error {
	if Closed(err) {
		return failure.New(failure.Refused, "clients must be able to write there: POST /synceronly?enable=false, or name the other cluster with --through",
			"cluster %s is closed to clients", r.sides[r.Through].Cluster())
	}
	return fmt.Errorf("write key %.80q: %w", key, err)
}
