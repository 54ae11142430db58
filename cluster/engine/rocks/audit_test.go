package rocks_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks"
)

func TestAuditFindsDamageInItsRangeBehindTheCache(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "db")
	e := open(t, dir, shared(t, rocks.SharedOptions{}))
	var b engine.Batch
	for i := range 2000 {
		b.Put(fmt.Appendf(nil, "%04d", i), fmt.Append(nil, i*7919))
	}
	if err := errors.Join(e.Write(&b), e.Flush(), e.Audit(nil, nil)); err != nil {
		t.Fatal(err)
	}
	get := func() {
		t.Helper()
		if _, ok, err := e.Get(nil, []byte("0000")); !ok || err != nil {
			t.Fatalf("get: %t, %v", ok, err)
		}
	}
	get()
	tables, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	f, err := os.OpenFile(tables[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = f.WriteAt([]byte("damaged"), 20); errors.Join(err, f.Close()) != nil {
		t.Fatal(err)
	}
	get()
	if err := e.Audit([]byte("1500"), nil); err != nil {
		t.Errorf("behind the damage: %v", err)
	}
	if err := e.Audit(nil, []byte("0100")); !errors.Is(err, engine.ErrCorrupt) {
		t.Errorf("got %v, want %v", err, engine.ErrCorrupt)
	}
}
