package conflicts

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
)

// Logs are the conflict logs of a namespace's databases. Their methods do what those of Log do, in
// one database after the other.
type Logs []*Log

// Of returns the log that a row came from.
func (l Logs) Of(r *client.Row) *Log {
	return l[slices.IndexFunc(l, func(log *Log) bool { return log.Namespace == r.Namespace })]
}

// Each is Log.Each. limit bounds the rows of all logs together.
func (l Logs) Each(ctx context.Context, filter *replaypb.Filter, limit int, f func(*client.Row) error) error {
	left := limit
	for _, log := range l {
		given := 0
		err := log.Each(ctx, filter, left, func(r *client.Row) error {
			given++
			return f(r)
		})
		if err != nil || limit > 0 && given >= left {
			return err
		}
		left = max(left-given, 0)
	}
	return nil
}

// Purge is Log.Purge.
func (l Logs) Purge(ctx context.Context, rows []*client.Row) (uint64, error) {
	return l.sum(func(log *Log) (uint64, error) {
		return log.Purge(ctx, slices.DeleteFunc(slices.Clone(rows), func(r *client.Row) bool { return l.Of(r) != log }))
	})
}

// PurgeAll is Log.PurgeAll.
func (l Logs) PurgeAll(ctx context.Context, filter *replaypb.Filter) (uint64, error) {
	return l.sum(func(log *Log) (uint64, error) { return log.PurgeAll(ctx, filter) })
}

func (l Logs) sum(remove func(*Log) (uint64, error)) (removed uint64, err error) {
	for _, log := range l {
		n, err := remove(log)
		if removed += n; err != nil {
			return removed, err
		}
	}
	return removed, nil
}
