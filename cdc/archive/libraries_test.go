package archive

import (
	"bytes"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
)

func TestLibrariesAt(t *testing.T) {
	code := func(version string) []byte { return []byte("#!lua name=l\n" + version) }
	// record has one change, to a version. The library is at the version end afterwards.
	record := func(from, at, until int64, version, end string) libraryRecord {
		sum := library.SetOf([][]byte{code(end)}).Sum()
		change := libraryChange{Name: "l", Time: at, After: uint64(at), Code: code(version)}
		return libraryRecord{From: from, Until: until, Sum: sum[:], Changes: []libraryChange{change}}
	}
	whole := []libraryRecord{record(0, 5, 15, "base", "base"), record(15, 20, 25, "b", "b"), record(25, 30, 35, "c", "c")}
	for name, c := range map[string]struct {
		records       []libraryRecord
		time          int64
		index, epoch  uint64
		want, unknown string
	}{
		"before a change":   {records: whole, time: 19, want: "base"},
		"at a change":       {records: whole, time: 20, want: "b"},
		"end":               {records: whole, want: "c"},
		"entry before":      {records: whole, index: 30, want: "b"},
		"entry of a change": {records: whole, index: 31, want: "c"},
		"no records":        {want: "base", unknown: "an earlier release wrote the archive"},
		"later owner":       {records: whole, epoch: 2, want: "c", unknown: "an earlier release wrote the archive's end"},
		"before that owner": {records: whole, epoch: 2, time: 31, want: "c"},
		"blind end":         {records: []libraryRecord{whole[0], {Blind: true}}, want: "base", unknown: "no leader"},
		"blind for a while": {records: []libraryRecord{whole[0], {Blind: true}, whole[1]}, want: "b"},
		"dropped":           {records: []libraryRecord{whole[0], whole[2]}, time: 22, want: "base", unknown: "dropped"},
		"older leader": {
			records: []libraryRecord{record(0, 20, 25, "b", "other")}, time: 22, want: "b", unknown: "changed them",
		},
	} {
		r := &Reader{folder: folder{fs: osFiles{}, path: t.TempDir()}, parts: make([]part, 1)}
		r.parts[0].epoch = max(c.epoch, 1)
		files, err := librariesIn(t.Context(), r.folder.path)
		if err != nil {
			t.Fatal(err)
		}
		for i, rec := range c.records {
			rec.Format = librariesFormat
			if err := files.writeJSON(t.Context(), libraryFileName(1, i+1), &rec); err != nil {
				t.Fatal(err)
			}
		}
		got, err := r.LibrariesAt(t.Context(), [][]byte{code("base")}, 10, c.time, event.Position{Index: c.index})
		if err != nil || len(got.Codes) != 1 || !bytes.Equal(got.Codes[0], code(c.want)) ||
			!strings.Contains(got.Unknown, c.unknown) || c.unknown == "" && got.Unknown != "" {
			t.Errorf("%s: %q, unknown %q, %v; want %s, %q", name, got.Codes, got.Unknown, err, c.want, c.unknown)
		}
	}
}
