package changefeed

import (
	"bytes"
	"context"
	"io"

	"github.com/zankv/zankv/cdc/event"
)

// PrefixOpener is OpenPrefix for one partition.
type PrefixOpener func(prefix string) (Rows, error)

// OpenPrefix opens a snapshot of the keys that begin with a prefix. It sets want.AfterKey.
func OpenPrefix(ctx context.Context, s Source, namespace string, partition uint32, prefix string, want Want,
) (Rows, error) {
	if n := len(prefix) - 1; n >= 0 { // just below the prefix, which may be a key itself
		if want.AfterKey = []byte(prefix[:n]); prefix[n] > 0 {
			want.AfterKey = append(want.AfterKey, prefix[n]-1, 0xff)
		}
	}
	rows, err := s.Snapshot(ctx, namespace, partition, want)
	if err != nil {
		return nil, err
	}
	return &prefixRows{Rows: rows, prefix: []byte(prefix)}, nil
}

type prefixRows struct {
	Rows
	prefix []byte
	passed bool // a key after the last one with the prefix was read
}

func (r *prefixRows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	if r.passed {
		return nil, nil, io.EOF
	}
	ev, names, err := r.Rows.Next(ctx)
	if err != nil {
		return nil, nil, err
	}
	rows := ev.Mutations
	for len(rows) > 0 && bytes.Compare(rows[0].Key, r.prefix) < 0 {
		rows = rows[1:]
	}
	for len(rows) > 0 && !bytes.HasPrefix(rows[len(rows)-1].Key, r.prefix) {
		rows, r.passed = rows[:len(rows)-1], true
	}
	part := *ev
	part.Mutations = rows
	return &part, names, nil
}
