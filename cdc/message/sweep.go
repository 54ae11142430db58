package message

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
)

// Lister is an Appender that can read its records of state back. The writer uses it to find the keys
// that are gone after FLUSHDB or a snapshot, which name none.
type Lister interface {
	// List returns the records of the partition that the sink has at present. No Append is running.
	List(ctx context.Context) (Listing, error)
}

// Listing calls visit for each message, those of one key in order, and stops at the first error. A
// message is valid during the call. visit may cause Appends. lacks says why the messages aren't all
// that readers got; "" if they are, apart from those that a later one of their key replaced.
type Listing func(ctx context.Context, visit func(*Message) error) (lacks string, err error)

// sweptAtOnce bounds the keys that a sweep holds, together with stateKeyBytes.
const sweptAtOnce = 20000

// listRecords waits until the sink has all messages so far, and returns their listing.
func (s *stateWriter) listRecords(ctx context.Context) (Listing, error) {
	if s.lister == nil {
		return func(context.Context, func(*Message) error) (string, error) {
			return "the sink can't be read", nil
		}, nil
	}
	if err := s.out.sync(ctx); err != nil {
		return nil, err
	}
	return s.lister.List(ctx)
}

// sweep appends a removal for each key that has a value in the listing and doesn't exist, or that the
// definition excludes. Other keys need nothing: the snapshot or a later change gives them a record.
//
// The writer's progress stays before the cause until the sweep is done, so the next owner repeats one
// that broke off. Keys are checked whenever too many are held. A key whose removal comes later in the
// listing may then get a second one.
func (s *stateWriter) sweep(ctx context.Context, records Listing, why string) error {
	live, size := map[string][]byte{}, 0 // Redis keys by the records' keys
	check := func() error {
		keys := slices.SortedFunc(maps.Values(live), bytes.Compare)
		clear(live)
		size = 0
		return s.readKeys(ctx, slices.CompactFunc(keys, bytes.Equal), false)
	}
	lacks, err := records(ctx, func(m *Message) error {
		key, known := live[string(m.Key)]
		switch {
		case known && m.Kind == StateGone:
			delete(live, string(m.Key))
			size -= len(m.Key) + len(key)
		case !known && m.Kind == State:
			key, _, err := StateHead(m.Value)
			if err != nil {
				return diverged(fmt.Sprintf("the sink's record of key %.80q can't be read", m.Key), err)
			}
			live[string(m.Key)] = key
			if size += len(m.Key) + len(key); len(live) >= sweptAtOnce || size >= stateKeyBytes {
				return check()
			}
		}
		return nil
	})
	if err == nil {
		err = check()
	}
	if err != nil || lacks == "" {
		return err
	}
	return s.leftovers(ctx, why+", and "+lacks)
}

// leftovers tells people that readers may keep keys that are gone.
func (s *stateWriter) leftovers(ctx context.Context, why string) error {
	if s.target.Leftovers == nil {
		return nil
	}
	return s.target.Leftovers(ctx, why)
}
