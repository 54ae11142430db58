package forecast

import (
	"bufio"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// Log has the source's unsent mutations. They wait in a temporary file without a name, because the writes of an hour
// may exceed the memory.
type Log struct {
	link  *Link
	file  *os.File
	out   *bufio.Writer
	size  int64
	byKey map[string][]extent
}

// extent is a mutation's place in the file, and in the source's log.
type extent struct {
	offset, size int64
	partition    uint32
	position     event.Position
}

// OpenLog returns an empty Log. Close it after use.
func (l *Link) OpenLog() (*Log, error) {
	f, err := os.CreateTemp("", "zankv-unsent-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Log{link: l, file: f, out: bufio.NewWriter(f), byKey: map[string][]extent{}}, nil
}

// Close frees the file.
func (l *Log) Close() error { return l.file.Close() }

// Add appends a key's next mutation, whose cluster numbers it changes.
func (l *Log) Add(at *event.Stamp, m *event.Mutation, names event.Names) error {
	conflict.Translate(m, names, &l.link.names)
	one := event.Event{Format: m.Format(), Time: m.Version.Time, Term: 1, Mutations: []event.Mutation{*m}}
	one.Mutations[0].Before.Content = nil
	n, err := l.out.Write(event.Append(l.out.AvailableBuffer(), &one))
	l.byKey[string(m.Key)] = append(l.byKey[string(m.Key)], extent{l.size, int64(n), at.Partition, at.Position})
	l.size += int64(n)
	return err
}

// Effects returns the effects of delivering the mutations of some keys.
func (l *Log) Effects(ctx context.Context, keys [][]byte) ([]*Effect, error) {
	if err := l.out.Flush(); err != nil {
		return nil, err
	}
	var d conflict.Decision
	return l.link.each(ctx, keys, func(t *trial) error {
		for _, at := range l.byKey[string(t.effect.Key)] {
			var one event.Event
			data := make([]byte, at.size)
			if _, err := l.file.ReadAt(data, at.offset); err != nil {
				return err
			}
			if err := event.Decode(data, &one); err != nil {
				return err
			}
			m := &one.Mutations[0]
			w := Write{Op: m.Op, Partition: at.partition, Position: at.position, Time: m.Version.Time}
			w.Void = t.deliver(&d, m)
			t.effect.Writes = append(t.effect.Writes, w)
		}
		return nil
	})
}

// flushes are the commands that delete keys without naming them.
var flushes = []string{"flushdb", "flushall", "delprefix"}

// deliver applies a mutation to the copy, and returns Write.Void.
func (t *trial) deliver(d *conflict.Decision, m *event.Mutation) (void bool) {
	e := t.effect
	e.Last, e.Ordered = max(e.Last, m.Version.Time), e.Ordered || m.Type.Undivided()
	for again := true; again; again = d.Again {
		st := t.key.stored()
		if st.Elements = t.key.named(m); conflict.Wants(&t.env, &st.Meta, st.Exists, m) == conflict.WantAll {
			st.All = t.key.sorted(true, false)
		}
		conflict.Decide(d, &t.env, st, m)
		for i := range d.Outcomes {
			t.note(m, &d.Outcomes[i], m.Op == event.OpValue || strings.Contains(m.Command, "incr"))
			void = void || Voids(m.Op, d.Outcomes[i].Register, d.Outcomes[i].Action)
		}
		e.Flushes = e.Flushes || len(d.Emit) > 0 && slices.Contains(flushes, m.Command)
		t.apply(d.Emit)
	}
	return void
}
