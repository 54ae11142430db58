package kafka

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Each table's values are measured against its own topic's limit, whether that is set or learned.
func TestEachTableHasItsLimit(t *testing.T) {
	b, topic, ctx := shared(t), topicOf(t), within(t, testkit.Patience)
	const limit = "topic-config.max.message.bytes="
	tables := []struct {
		name, query string
		size        int
		fits        bool
	}{
		{"a", limit + "20000", 30_000, false},
		{"b", limit + "4000000&topic-config.segment.bytes=1048576", 1_500_000, false},
		{"c", limit + "4000000", 2_000_000, true},
		{"d", "", 500_000, true},
	}
	var rows event.Event
	for _, table := range tables {
		if err := newSink(t, b, topic+table.name, table.query).Check(ctx, "dc-a", "default", 2); err != nil {
			t.Fatal(err)
		}
		rows.Mutations = append(rows.Mutations, event.Mutation{Op: event.OpSet, Type: event.TypeString,
			Key: []byte(table.name + ":1"), Value: bytes.Repeat([]byte("v"), table.size)})
	}
	owner := spreadOwner(t, b.uri(topic+"{table}", "compression=none"), 0, 1, nil)
	snapshot := func() error {
		w, err := owner.sink.Open(ctx, owner.target)
		if err != nil {
			return err
		}
		defer w.Close()
		base := changefeed.Base{Stamp: event.Stamp{Position: event.Position{Term: 2, Index: 7}}}
		err = cmp.Or(w.BeginSnapshot(ctx, &base), w.Rows(ctx, &rows, nil), w.EndSnapshot(ctx), w.Flush(ctx))
		if err != nil {
			return err
		}
		testkit.Eventually(t, "the snapshot", func() bool { return w.Err() != nil || !w.Durable().Position.IsZero() })
		return w.Err()
	}
	owner.target.States = func(context.Context, [][]byte, event.Position) (changefeed.Rows, error) {
		return &storedRows{&rows}, nil
	}
	const reopenings = 3 // one for the larger limit, and two that halve the limit of b
	err := snapshot()
	for n := 0; n < reopenings && err != nil && !trouble(t, err).Final; n++ {
		err = snapshot()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables {
		all := contents(t, b, topic+table.name, "")
		if last := all[len(all)-1].Value; last == nil || bytes.Contains(last, []byte("too_large")) == table.fits {
			t.Errorf("table %s has %.100s", table.name, last)
		}
	}
}

// storedRows is a state with the rows of one event.
type storedRows struct{ rows *event.Event }

func (*storedRows) Base() *changefeed.Base { return &changefeed.Base{} }
func (*storedRows) Close() error           { return nil }

func (r *storedRows) Next(context.Context) (rows *event.Event, _ event.Names, err error) {
	if rows, r.rows = r.rows, nil; rows == nil {
		err = io.EOF
	}
	return rows, nil, err
}

func TestCheckOfTables(t *testing.T) {
	b, topic, ctx := shared(t), topicOf(t), within(t, testkit.Patience)
	appendStates(t, spreadOwner(t, b.uri(topic+"{table}", ""), 0, 1, nil), "users:1")
	unrelated, _ := open(t, newSink(t, b, topic+"changes", ""), 1)
	appendTo(t, unrelated, changes(1, 3)...)
	for _, c := range []struct {
		cluster, query, tables string
		partitions             uint32
		want                   string
	}{
		{"dc-a", "", "", 2, "<nil>"},
		{"dc-a", "", "users carts", 2, "<nil>"},
		{"dc-a", "", "changes", 1, "another kind of records"},
		{"dc-a", "", "", 3, "has 2 partitions"},
		{"dc-a", "", "users", 3, "has 2 partitions"},
		{"dc-b", "", "", 2, "another cluster"},
		{"dc-b", "", "users", 2, "another cluster"},
		{"dc-a", "create=false", "orders", 2, "doesn't exist"},
		{"dc-a", "replication=3", "", 2, "eplication"},
	} {
		spec := target(1).Spec
		spec.SinkURI, spec.Records = b.uri(topic+"{table}", c.query), changefeed.States
		spec.Filter.Tables = strings.Fields(c.tables)
		s, err := OpenSpec(spec, nil)
		if err == nil {
			err = errors.Join(s.Check(ctx, c.cluster, "default", c.partitions), s.Close())
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
