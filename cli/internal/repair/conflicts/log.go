package conflicts

import (
	"context"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Log is the conflict log of one database.
type Log struct {
	Cluster   *client.Cluster
	Namespace string
	// Database is the number that Namespace has in the namespace which the user named.
	Database   int
	Partitions []uint32 // those to read
}

// Each calls f with the rows that pass the filter, partition by partition. limit bounds their total
// number; 0 means no limit.
func (l *Log) Each(ctx context.Context, filter *replaypb.Filter, limit int, f func(*client.Row) error) error {
	given := 0
	for _, number := range l.Partitions {
		left := 0
		if limit > 0 {
			if left = limit - given; left == 0 {
				return nil
			}
		}
		err := l.Cluster.Conflicts(ctx, l.Namespace, number, filter, left, func(r *client.Row) error {
			given++
			return f(r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

const (
	idDigits = 32
	// fewestDigits is the length of the shortest prefix accepted for an id.
	fewestDigits = 6
)

// CheckID returns an error if id is neither an id nor a long enough prefix of one.
func CheckID(id string) error {
	if len(id) < fewestDigits || len(id) > idDigits || strings.Trim(id, "0123456789abcdef") != "" {
		return fmt.Errorf("%.40q is no id: want %d hexadecimal digits, or the first %d or more of them", id, idDigits, fewestDigits)
	}
	return nil
}

// Find returns the rows with the given ids or prefixes of ids, in their order. It fails with
// failure.NotFound if no row matches one of them, and with failure.Invalid if several do.
func (l Logs) Find(ctx context.Context, ids []string) ([]*client.Row, error) {
	found := make([][]*client.Row, len(ids))
	err := l.Each(ctx, &replaypb.Filter{Ids: ids}, 0, func(r *client.Row) error {
		for i, id := range ids {
			if strings.HasPrefix(r.ID().String(), id) {
				found[i] = append(found[i], r)
			}
			if len(found[i]) > maxNamed {
				return l.ambiguous(id, found[i])
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	rows := make([]*client.Row, len(ids))
	for i, id := range ids {
		switch len(found[i]) {
		case 0:
			return nil, failure.New(failure.NotFound, "it was resolved, was purged or has expired; see conflicts "+
				"list, or conflicts list --diverged",
				"no row of the conflict log of namespace %s has the id %s", l[0].Namespace, id)
		case 1:
			rows[i] = found[i][0]
		default:
			return nil, l.ambiguous(id, found[i])
		}
	}
	return rows, nil
}

// maxNamed bounds the rows that are collected for one prefix.
const maxNamed = 8

func (l Logs) ambiguous(id string, rows []*client.Row) error {
	if first, second := rows[0], rows[1]; first.ID() == second.ID() { // the same key has diverged twice
		return failure.New(failure.Invalid, "name one of them with --database",
			"%s is in database %d and in database %d", id, l.Of(first).Database, l.Of(second).Database)
	}
	var all []string
	for _, r := range rows {
		all = append(all, r.ID().String())
	}
	return failure.New(failure.Invalid, "give more of its digits",
		"%s matches several ids: %s", id, strings.Join(all, ", "))
}

// Purge removes rows and returns how many of them still existed.
func (l *Log) Purge(ctx context.Context, rows []*client.Row) (removed uint64, err error) {
	ids := map[uint32][][]byte{}
	for _, r := range rows {
		ids[r.Partition] = append(ids[r.Partition], r.RowID)
	}
	for _, number := range l.Partitions {
		n, err := l.Cluster.Purge(ctx, l.Namespace, number, ids[number])
		removed += n
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// PurgeAll removes the rows that pass the filter, and returns their number. Its memory is bounded.
func (l *Log) PurgeAll(ctx context.Context, filter *replaypb.Filter) (removed uint64, err error) {
	const batch = 1024
	for _, number := range l.Partitions {
		for {
			var ids [][]byte
			err := l.Cluster.Conflicts(ctx, l.Namespace, number, filter, batch, func(r *client.Row) error {
				ids = append(ids, r.RowID)
				return nil
			})
			if err != nil {
				return removed, err
			}
			n, err := l.Cluster.Purge(ctx, l.Namespace, number, ids)
			if removed += n; err != nil {
				return removed, err
			}
			if len(ids) < batch {
				break
			}
		}
	}
	return removed, nil
}

// OfKeys calls f with all rows about the given keys that were decided up to a time (ns).
func (l *Log) OfKeys(ctx context.Context, keys [][]byte, until int64, f func(*client.Row) error) error {
	wanted, patterns := make(map[string]bool, len(keys)), make([]string, 0, len(keys))
	for _, key := range keys {
		wanted[string(key)] = true
		patterns = append(patterns, pattern(key))
	}
	for _, diverged := range []bool{false, true} {
		err := l.Each(ctx, &replaypb.Filter{Keys: patterns, Until: until, Diverged: diverged}, 0, func(r *client.Row) error {
			if !wanted[string(r.Key())] {
				return nil
			}
			return f(r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// pattern returns a glob-style pattern that matches a key. Patterns are text, so it has a question
// mark for any other byte, and may match more.
func pattern(key []byte) string {
	var b strings.Builder
	for _, c := range key {
		switch {
		case c < ' ' || c > '~':
			c = '?'
		case strings.IndexByte(`*?[]\`, c) >= 0:
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	return b.String()
}

// PurgeKeys removes all rows about the given keys that were decided up to a time (ns), and returns
// their number.
func (l *Log) PurgeKeys(ctx context.Context, keys [][]byte, until int64) (removed uint64, err error) {
	var rows []*client.Row
	err = l.OfKeys(ctx, keys, until, func(r *client.Row) error {
		rows = append(rows, &client.Row{Partition: r.Partition, RowID: r.RowID}) // without the content
		return nil
	})
	if err != nil {
		return 0, err
	}
	return l.Purge(ctx, rows)
}
