package partition

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A snapshot that was arriving when the process ended is kept for an hour, or until another is
// installed.
func TestRestOfASnapshot(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{inPrefix + "3", outPrefix + "4", storeDir} {
		must(t, os.Mkdir(filepath.Join(dir, name), 0o755))
		must(t, os.WriteFile(filepath.Join(dir, name, "file"), []byte(name), 0o600))
	}
	must(t, removeLeftovers(dir))
	must(t, removeLeftovers(dir)) // another start changes nothing
	if left, err := os.ReadFile(filepath.Join(restDir(dir), "file")); err != nil || string(left) != inPrefix+"3" {
		t.Errorf("%q is left (%v), want the file that arrived", left, err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 2 {
		t.Errorf("%v is left (%v), want the store and the rest", entries, err)
	}
	s, now := &snapshots{wiring: &wiring{opts: Options{Dir: dir}}}, time.Now()
	s.tidyRest(now)
	s.tasks.Wait()
	if _, err := os.Stat(restDir(dir)); err != nil {
		t.Error(err)
	}
	old := now.Add(-restIdle - time.Second)
	must(t, os.Chtimes(restDir(dir), old, old))
	s.tidyRest(now.Add(time.Minute))
	s.tasks.Wait()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("%v is left (%v), want the store", entries, err)
	}
}

// Only files that RocksDB never changes may get a second name.
func TestStoredFile(t *testing.T) {
	for name, want := range map[string]string{"000012.sst": "/d/p-0/store/000012.sst", "MANIFEST-000004": "", "CURRENT": "", "000013.log": ""} {
		if got := StoredFile("/d/p-0/in-1", name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
