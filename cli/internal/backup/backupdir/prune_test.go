package backupdir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// finish sets the time at which a backup was finished.
func finish(t *testing.T, dir, manifest string, at time.Time) {
	t.Helper()
	m, err := readManifest(dir, manifest)
	if err != nil {
		t.Fatal(err)
	}
	m.Finished = at
	data, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	put(t, dir, manifest, data)
}

func TestPrune(t *testing.T) {
	dir, now := t.TempDir(), time.Date(2026, 12, 23, 2, 0, 0, 0, time.UTC)
	for _, b := range []struct{ date, table string }{
		{"2026-12-20", "a"}, {"2026-12-21", "a"}, {"2026-12-22", "a"}, {"2026-12-19", "b"}, {"2026-12-18", "b"}, {"2026-12-01", "c"},
	} {
		at, err := time.Parse(time.DateOnly, b.date)
		if err != nil {
			t.Fatal(err)
		}
		manifest, _, _ := backup(t, dir, b.date, b.table)
		finish(t, dir, manifest, at)
	}
	put(t, dir, "all:2026-12-01:default:d.json", []byte("{"))
	old, err := Old(dir, now.Add(-36*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for i := range old {
		got = append(got, old[i].Name)
	}
	if !slices.Equal(got, []string{"all:2026-12-18:default:b.json", "all:2026-12-20:default:a.json"}) {
		t.Errorf("%q", got)
	}
	// A removal that broke off is completed by the next one.
	if err := os.Remove(filepath.Join(dir, "kv:2026-12-18:default:b.db")); err != nil {
		t.Fatal(err)
	}
	for i := range old {
		if err := Remove(dir, &old[i]); err != nil {
			t.Fatal(err)
		}
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 4*3+1 {
		t.Errorf("%v, %v", left, err)
	}
	if all, err := List(dir); err != nil || len(all) != 5 || all[0].Err != nil || all[1].Err == nil {
		t.Errorf("%+v, %v", all, err)
	}
}
