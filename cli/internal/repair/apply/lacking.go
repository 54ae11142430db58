package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// MaxPayload bounds a decoded value. It is the highest max_event_bytes.
const MaxPayload = 256 << 20

// Lacking calls found with a command for each list or stream entry in the put lines of a plan that the key lacks in
// a cluster. client returns a client of a database, or nil if the cluster doesn't have it.
func Lacking(ctx context.Context, next func() (*plan.Entry, error), client func(database int) (*redis.Client, error),
	found func(database int, cmd *Command) error,
) error {
	lines := &run{Options: Options{Next: next}}
	for {
		group, err := lines.next()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		group = slices.DeleteFunc(group, func(o *Outcome) bool { return o.Entry.Dump == nil })
		if len(group) > 0 {
			number := group[0].Entry.Database
			in, err := client(number)
			if err == nil {
				err = lackingIn(ctx, in, group, func(cmd *Command) error { return found(number, cmd) })
			}
			if err != nil {
				return err
			}
		}
		if err != nil {
			return nil
		}
	}
}

func lackingIn(ctx context.Context, client *redis.Client, lines []*Outcome, found func(*Command) error) error {
	keys := keysOf(lines)
	return Batches(ctx, keys, []*redis.Client{client}, func(from, to int) (err error) {
		has := make([]Content, to-from)
		if client != nil {
			if has, err = Read(ctx, client, keys[from:to]...); err != nil {
				return err
			}
		}
		for i, o := range lines[from:to] {
			all, err := lacking(o.Entry, &has[i])
			if err != nil {
				return fmt.Errorf("line %d, %s: %w", o.Entry.Line, o.Entry.Name(), err)
			}
			for _, cmd := range all {
				if err := found(cmd); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// lacking returns the commands that add the entries of a saved list or stream which the winner lacks.
func lacking(saved *plan.Entry, winner *Content) ([]*Command, error) {
	lost, err := rdb.Decode(saved.Dump, MaxPayload)
	if err != nil || !lost.Type.Undivided() {
		return nil, err
	}
	if winner.TooLarge {
		return nil, errors.New(Oversized)
	}
	var has rdb.Value
	if winner.Dump != nil {
		if has, err = rdb.Decode(winner.Dump, MaxPayload); err != nil {
			return nil, err
		}
	}
	if has.Type != lost.Type {
		has = rdb.Value{Stream: new(rdb.Stream)}
	}
	if lost.Type == event.TypeList {
		return lackingItems(saved.Key, lost.Items, has.Items), nil
	}
	return lackingEntries(saved.Key, lost.Stream.Entries, has.Stream.Entries), nil
}

// lackingItems counts equal items. Those before the first common item were pushed to the head, and go there again.
func lackingItems(key []byte, lost, has []rdb.Item) (all []*Command) {
	count := map[string]int{}
	for _, item := range has {
		count[string(item.Name)]++
	}
	head := max(0, slices.IndexFunc(lost, func(item rdb.Item) bool { return count[string(item.Name)] > 0 }))
	for _, item := range slices.Backward(lost[:head]) {
		all = append(all, NewCommand("LPUSH", key, item.Name))
	}
	for _, item := range lost[head:] {
		if count[string(item.Name)]--; count[string(item.Name)] < 0 {
			all = append(all, NewCommand("RPUSH", key, item.Name))
		}
	}
	return all
}

// lackingEntries compares the fields too, because both clusters may have given out the same id.
func lackingEntries(key []byte, lost, has []rdb.StreamEntry) (all []*Command) {
	fields := make(map[event.StreamID][][]byte, len(has))
	for _, e := range has {
		fields[e.ID] = e.Fields
	}
	for _, e := range lost {
		if !slices.EqualFunc(fields[e.ID], e.Fields, slices.Equal) {
			cmd := NewCommand("XADD", key, "*")
			cmd.words = append(cmd.words, e.Fields...)
			all = append(all, cmd)
		}
	}
	return all
}
