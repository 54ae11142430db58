package pitr

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
)

// Rows of the base come back from a spill, also those without a version.
func TestSpill(t *testing.T) {
	s := spill{lines: sorted.NewWriter(t.TempDir())}
	var rows []*event.Mutation
	for _, size := range []int{1, 128 << 10} {
		value := []byte("\xff" + strings.Repeat("v", size))
		elements := []backupfmt.Element{{Name: []byte("n"), Value: value}, {Name: value, Score: 1.5}}
		for _, kind := range backupfmt.Types {
			for _, facts := range []backupfmt.Facts{{}, {ExpireAt: 7, Version: 8, Cluster: 1}, {Bitmap: kind == backupfmt.KV}} {
				rec := backupfmt.Record{Value: value, Elements: elements, Begins: true, Facts: facts}
				if kind == backupfmt.Stream {
					rec.Elements = []backupfmt.Element{{Value: []byte("state")}, {Name: []byte("gn"), Value: event.AppendRowString(nil, value)}}
				}
				rows = append(rows, row(kind, []byte("t:"+kind.String()), &rec, []byte("state")))
			}
		}
	}
	names := event.Names{"", "dc-a"}
	line := func(m *event.Mutation, names event.Names) string {
		return string(event.AppendJSON(nil, &event.Stamp{}, &event.Event{Mutations: []event.Mutation{*m}}, 0, names))
	}
	for i, m := range rows {
		if err := s.add(7, ofBase, uint32(i), m, names); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		n := 0
		var parser event.Parser
		err := s.each(7, &parser, func(partition uint32, m *event.Mutation) error {
			if got, want := line(m, parser.Names), line(rows[n], names); int(partition) != n || got != want {
				t.Errorf("row %d: partition %d, %.300s, want %.300s", n, partition, got, want)
			}
			n++
			return nil
		})
		if err != nil || n != len(rows) {
			t.Errorf("%d of %d rows, %v", n, len(rows), err)
		}
	}
	if err := s.lines.Remove(); err != nil {
		t.Error(err)
	}
}
