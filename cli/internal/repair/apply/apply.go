// Package apply carries out a plan: it gives keys a saved content, or the same content in two clusters.
//
// Model. All writes go into one cluster, as the commands of a client, and the syncer carries them to the other
// one. So a key has one version in both. Each write is a script, which the partition's leader runs atomically.
// To *keep* a key, it restores the key's own dump, which needs no condition. Any other change runs only if the
// key still has the content that was read. A patch has that condition for each of its registers, and writes those that
// meet it. Write is the only code of zankv-repair that writes keys.
//
// Invariants:
//
//  1. No client's write is lost in the cluster that gets the writes.
//  2. The undo file has the content that a write gives up before it is written.
//  3. The undo file says which lines of the plan are done. So a second run continues.
//  4. A key counts as written only when both clusters were compared afterwards, unless Options.Unconfirmed is set.
//
// Cost: three round trips for a batch of 1,000 keys or 16 MiB, and a few more for a group of 5,000 keys.
// Options.Since adds its own to each batch.
package apply

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

const (
	// GroupKeys is how many keys are written before they are compared. groupBytes bounds their lines.
	GroupKeys  = 5000
	groupBytes = 16 << 20
	// passes is how often a key is written. If the other cluster's clock is ahead, it may hold back the first write.
	// Its own writes have arrived by the time that is known, so the next version is above them.
	passes = 3
	// attempts is how often a line is decided, if clients create or empty its key between the read and the write.
	attempts = 20
)

// Options say what to carry out, and where.
type Options struct {
	// Next returns the plan's lines, and then io.EOF.
	Next func() (*plan.Entry, error)
	// Databases has the plan's namespace as number 0, and those of its databases that the plan names.
	Databases map[int]Sides
	// Through is the index of the cluster that gets the writes: 0 for A, 1 for B.
	Through int
	Undo    *Undo
	// Rewrite writes keys that are equal, too. Force ignores the versions in the plan. Unconfirmed doesn't wait
	// for the other cluster. DryRun only reads and decides.
	Rewrite, Force, Unconfirmed, DryRun bool
	// Since returns the changes of some keys in cluster A after the plan was made. Since may be nil.
	Since func(ctx context.Context, database int, in *contents.Live, keys [][]byte) ([]*Since, error)
	// Report gets the outcomes of each group of lines. They belong to one database.
	Report func([]*Outcome) error
}

// Outcome is what became of a line.
type Outcome struct {
	Entry *plan.Entry
	// Left is the reason why the line wasn't carried out, or "". Equal means that there was nothing to do.
	Left  string
	Equal bool
	// Commands describe the write. Same means that both clusters had the same content before it.
	Commands []*Command
	Same     bool

	written bool
	yielded yielded
}

// Result counts the keys of a plan, in all its runs.
type Result struct {
	Written, Equal, Left uint64
}

type run struct {
	Options
	result Result
	// ahead is an entry that was read, and belongs to the next group.
	ahead *plan.Entry
	// The other fields belong to the database of the present group.
	sides Sides
	keys  *diff.Keys // nil if the other cluster isn't waited for
	// busy has the keys of the last comparison that clients wrote all the time.
	busy map[string]bool
}

// Run carries out the rest of a plan.
func Run(ctx context.Context, o Options) (*Result, error) {
	r := &run{Options: o, busy: map[string]bool{}}
	if o.Undo != nil {
		r.result = o.Undo.earlier
	}
	for {
		group, err := r.next()
		if err != nil && !errors.Is(err, io.EOF) {
			return &r.result, err
		}
		if len(group) > 0 {
			if err := r.carryOut(ctx, group); err != nil {
				return &r.result, err
			}
		}
		if err != nil {
			return &r.result, o.Undo.end()
		}
	}
}

// Lines returns an Options.Next for some entries.
func Lines(entries []*plan.Entry) func() (*plan.Entry, error) {
	return func() (e *plan.Entry, _ error) {
		if len(entries) == 0 {
			return nil, io.EOF
		}
		e, entries = entries[0], entries[1:]
		return e, nil
	}
}

// use makes a database the present one.
func (r *run) use(ctx context.Context, number int) (err error) {
	s, ok := r.Databases[number]
	switch {
	case !ok:
		return fmt.Errorf("the plan was edited meanwhile: it didn't name database %d", number)
	case s.A == r.sides.A:
		return nil
	}
	if r.sides = s; r.Undo != nil {
		r.Undo.Database = number
	}
	if s.B != nil && !r.Unconfirmed && !r.DryRun {
		r.keys, err = diff.NewKeys(ctx, diff.Options{A: s.A, B: s.B, Busy: func(key []byte) error {
			r.busy[string(key)] = true
			return nil
		}})
	}
	return err
}

// next returns the next lines that aren't done. They belong to one database, and name each key once.
func (r *run) next() (group []*Outcome, err error) {
	named := map[string]bool{}
	for size := 0; len(group) < GroupKeys && size < groupBytes; {
		e := r.ahead
		if r.ahead = nil; e == nil {
			if e, err = r.Next(); err != nil {
				return group, err
			}
		}
		if r.Undo.covers(e.Line) || e.Choice == plan.Leave {
			continue
		}
		if len(group) > 0 && e.Database != group[0].Entry.Database || named[string(e.Key)] {
			r.ahead = e
			break
		}
		group, named[string(e.Key)] = append(group, &Outcome{Entry: e}), true
		size += len(e.Key) + len(e.Dump) + e.Patch.Size()
	}
	return group, nil
}

// carryOut writes a group, and waits until both clusters have it.
func (r *run) carryOut(ctx context.Context, group []*Outcome) (err error) {
	if err := r.use(ctx, group[0].Entry.Database); err != nil {
		return err
	}
	due := group
	if !r.Rewrite && r.keys != nil {
		if due, err = r.unequal(ctx, group); err != nil {
			return err
		}
	}
	for pass := 0; len(due) > 0 && pass < passes; pass++ {
		if err := r.write(ctx, due); err != nil {
			return err
		}
		if due, err = r.heldBack(ctx, due); err != nil {
			return err
		}
	}
	for _, o := range due {
		o.Left = fmt.Sprintf("it still differs after %d writes", passes)
	}
	for _, o := range group {
		switch {
		case o.Left != "":
			r.result.Left++
		case o.Equal && !r.Undo.has(o.Entry.Key): // otherwise an interrupted run has written it
			r.result.Equal++
		default:
			r.result.Written++
		}
	}
	if err := r.Report(group); err != nil {
		return err
	}
	return r.Undo.through(group, r.result)
}

// unequal returns the lines whose keys aren't known to be equal, and those that don't depend on that.
func (r *run) unequal(ctx context.Context, group []*Outcome) ([]*Outcome, error) {
	differ, err := r.compare(ctx, group)
	return slices.DeleteFunc(slices.Clone(group), func(o *Outcome) bool {
		key := o.Entry.Key
		o.Equal = o.Entry.Choice != plan.Put && differ[string(key)] == nil && !r.busy[string(key)]
		return o.Equal
	}), err
}

// write carries out lines, batch by batch.
func (r *run) write(ctx context.Context, lines []*Outcome) error {
	for attempt := 0; len(lines) > 0 && attempt < attempts; attempt++ {
		var again []*Outcome
		err := Batches(ctx, keysOf(lines), r.sides.Redis[:], func(from, to int) error {
			more, err := r.writeBatch(ctx, lines[from:to])
			again = append(again, more...)
			return err
		})
		if err != nil {
			return err
		}
		lines = again
	}
	return nil
}

// writeBatch returns the lines that may succeed when they are decided again.
func (r *run) writeBatch(ctx context.Context, lines []*Outcome) (again []*Outcome, err error) {
	now, err := r.sides.look(ctx, keysOf(lines))
	if err == nil {
		err = r.recall(ctx, lines, now)
	}
	if err != nil {
		return nil, err
	}
	due := make([][]*Change, len(lines))
	for i, o := range lines {
		if due[i] = r.decide(o, &now[i]); len(due[i]) > 0 {
			o.Commands = shown(due[i][0].Commands)
		}
	}
	if !r.DryRun {
		err = r.makeChanges(ctx, lines, due)
	}
	for i, o := range lines {
		if len(due[i]) > 0 && errors.Is(due[i][0].Err, ErrChanged) && now[i].since != nil {
			again = append(again, o)
		}
		o.Left = cmp.Or(o.Left, o.yielded.String())
	}
	return again, err
}

// makeChanges makes the changes of each line, and removes them from due. A refused change stays first there, and
// ends its line. The changes of one line take a round trip each, so that no reply waits for all of them.
func (r *run) makeChanges(ctx context.Context, lines []*Outcome, due [][]*Change) error {
	for {
		var changes []*Change
		var owners []int
		for i, rest := range due {
			if len(rest) > 0 && rest[0].Err == nil {
				changes, owners = append(changes, rest[0]), append(owners, i)
			}
		}
		if len(changes) == 0 {
			return nil
		}
		if err := Write(ctx, r.sides.Redis[r.Through], r.Undo, changes...); Closed(err) {
			return failure.New(failure.Refused, "write to the open cluster. If none is open, zankv-repair status says "+
				"how to open one", "cluster %s is closed to clients", r.sides.live()[r.Through].Cluster())
		} else if err != nil {
			return err
		}
		for _, i := range owners {
			o, c := lines[i], due[i][0]
			if o.written = c.Err == nil; o.written {
				o.yielded.add(c.yielded)
				due[i] = due[i][1:]
			} else {
				o.Left = c.Err.Error()
			}
		}
	}
}

// heldBack waits until the written keys have arrived, and returns the lines of those that still differ.
func (r *run) heldBack(ctx context.Context, lines []*Outcome) ([]*Outcome, error) {
	if r.keys == nil {
		return nil, nil
	}
	lines = slices.DeleteFunc(slices.Clone(lines), func(o *Outcome) bool { return !o.written || o.Left != "" })
	differ, err := r.compare(ctx, lines)
	for _, d := range differ {
		if from, to := r.sides.live()[r.Through], r.sides.live()[1-r.Through]; d.Unsent[r.Through] {
			return nil, failure.New(failure.Unavailable,
				fmt.Sprintf("start it, and run the command again: zankv-cdc sync --source %s --target %s", from.Peer,
					to.Peer),
				"keys are written in %s, but no syncer carries them to %s", from.Cluster(), to.Cluster())
		}
	}
	return slices.DeleteFunc(lines, func(o *Outcome) bool { return differ[string(o.Entry.Key)] == nil }), err
}

// compare returns the differences of some lines' keys, and sets busy.
func (r *run) compare(ctx context.Context, lines []*Outcome) (map[string]*diff.Difference, error) {
	keys, differ := keysOf(lines), map[string]*diff.Difference{}
	slices.SortFunc(keys, bytes.Compare)
	clear(r.busy)
	return differ, r.keys.Compare(ctx, keys, func(d *diff.Difference) error {
		differ[string(d.Key)] = d
		return nil
	})
}

func keysOf(lines []*Outcome) [][]byte {
	keys := make([][]byte, len(lines))
	for i, o := range lines {
		keys[i] = o.Entry.Key
	}
	return keys
}
