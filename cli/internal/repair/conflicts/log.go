package conflicts

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// Log is the conflict log of one database.
type Log struct {
	Cluster   *client.Cluster
	Namespace string
	// Database is the number that Namespace has in the namespace which the user named.
	Database   int
	Partitions []uint32 // those to read
}

// OpenLog returns the log of all partitions of a database.
func OpenLog(ctx context.Context, cluster *client.Cluster, namespace string, database int) (*Log, error) {
	cut, err := links.CutOf(ctx, cluster, namespace)
	l := &Log{Cluster: cluster, Namespace: namespace, Database: database}
	for number := range cut.Partitions {
		l.Partitions = append(l.Partitions, number)
	}
	return l, err
}

// inParallel calls do for 0 to n-1, so that the round trips don't add up. It returns the first error.
func inParallel(ctx context.Context, n int, do func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(64)
	for i := range n {
		group.Go(func() error { return do(ctx, i) })
	}
	return group.Wait()
}

// Groups calls f with the rows that pass the filter, up to apply.GroupKeys at a time, and sorted by key within
// each call. It reads all partitions at once.
func (l *Log) Groups(ctx context.Context, filter *replaypb.Filter, f func([]*client.Row) error) error {
	var mu sync.Mutex
	var rows []*client.Row
	flush := func() error {
		group := rows
		rows = nil
		slices.SortFunc(group, func(a, b *client.Row) int { return bytes.Compare(a.Key(), b.Key()) })
		return f(group)
	}
	err := inParallel(ctx, len(l.Partitions), func(ctx context.Context, i int) error {
		return l.Cluster.Conflicts(ctx, l.Namespace, l.Partitions[i], filter, 0, func(r *client.Row) error {
			mu.Lock()
			defer mu.Unlock()
			if rows = append(rows, r); len(rows) < apply.GroupKeys {
				return ctx.Err()
			}
			return flush()
		})
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	return flush()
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
func (l *Log) Purge(ctx context.Context, rows []*client.Row) (uint64, error) {
	ids := map[uint32][][]byte{}
	for _, r := range rows {
		ids[r.Partition] = append(ids[r.Partition], r.RowID)
	}
	var removed atomic.Uint64
	numbers := slices.Collect(maps.Keys(ids))
	err := inParallel(ctx, len(numbers), func(ctx context.Context, i int) error {
		n, err := l.Cluster.Purge(ctx, l.Namespace, numbers[i], ids[numbers[i]])
		removed.Add(n)
		return err
	})
	return removed.Load(), err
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
