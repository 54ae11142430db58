package message

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
)

// TableLimiter is an Appender of state records whose limit depends on the key's table.
type TableLimiter interface {
	// TableBytes is MaxBytes for one table, and doesn't exceed that. nil stands for keys without a table. An Append
	// may be running. After an error, the stream must be opened again.
	TableBytes(ctx context.Context, table []byte) (int, error)
}

// limitOf returns the maximum length of a key's state record.
func (s *stateWriter) limitOf(ctx context.Context, key []byte) (int, error) {
	if s.tables == nil {
		return s.out.maxBytes, nil
	}
	table, ok := event.Table(key)
	if !ok {
		table = nil
	}
	return s.tables.TableBytes(ctx, table)
}
