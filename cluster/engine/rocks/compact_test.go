package rocks

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
)

// The rows of these tests take 1 KiB each.
const (
	fileRows = 2000
	fileSize = fileRows << 10
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func rowsBetween(from, to int) engine.Range {
	return engine.Range{Lower: number(from), Upper: number(to)}
}

// fillFiles writes table files with consecutive rows, and moves each to the last level.
func fillFiles(t *testing.T, e *Engine, files int) {
	t.Helper()
	random, value := rand.NewChaCha8([32]byte{1}), make([]byte, 1000)
	for file := range files {
		var b engine.Batch
		for i := range fileRows {
			_, _ = random.Read(value)
			b.Put(number(file*fileRows+i), value)
		}
		succeed(t, e.Write(&b))
		succeed(t, e.Compact(t.Context(), rowsBetween(file*fileRows, (file+1)*fileRows)))
	}
}

func deleteRows(t *testing.T, e *Engine, r engine.Range) {
	t.Helper()
	var b engine.Batch
	b.DeleteRange(r.Lower, r.Upper)
	succeed(t, e.Write(&b))
}

func TestPiecesCoverTheirRange(t *testing.T) {
	e := openScanned(t, t.TempDir(), Options{})
	all := rowsBetween(fileRows/2, 1<<40)
	if pieces, err := e.Pieces(all, 1); err != nil || len(pieces) != 1 || pieces[0].Bytes != 0 {
		t.Fatalf("without files: got %v, %v; want one empty piece", pieces, err)
	}
	fillFiles(t, e, 5)
	pieces, err := e.Pieces(all, fileSize*3/2)
	succeed(t, err)
	if len(pieces) != 3 {
		t.Fatalf("got %d pieces, want 3", len(pieces))
	}
	at := all.Lower
	for i, want := range []uint64{fileSize * 3 / 2, 2 * fileSize, fileSize} {
		if p := pieces[i]; !bytes.Equal(p.Lower, at) || p.Bytes < want*9/10 || p.Bytes > want*11/10 {
			t.Errorf("piece %d begins at %x with %d bytes, want %x and about %d", i, p.Lower, p.Bytes, at, want)
		}
		at = pieces[i].Upper
	}
	if !bytes.Equal(at, all.Upper) {
		t.Errorf("the pieces end at %x, want %x", at, all.Upper)
	}
}

// A snapshot lets deleted rows reach the last level. Only a forced compaction removes them there.
func TestCompactFreesDeletedRows(t *testing.T) {
	e := openScanned(t, t.TempDir(), Options{})
	succeed(t, e.db.SetOptions([]string{"disable_auto_compactions"}, []string{"true"}))
	fillFiles(t, e, 3)
	gone, old := rowsBetween(10, 3*fileRows-10), e.NewSnapshot()
	deleteRows(t, e, gone)
	succeed(t, e.Compact(t.Context(), gone))
	if _, ok, err := old.Get(nil, number(fileRows)); !ok {
		t.Errorf("a snapshot lost a row: %v", err)
	}
	old.Close()
	succeed(t, e.Compact(t.Context(), gone))
	if size := e.Metrics().DiskBytes; size > fileSize/10 {
		t.Errorf("20 rows take %d bytes", size)
	}
	for i, want := range map[int]bool{9: true, 10: false, 3*fileRows - 11: false, 3*fileRows - 10: true} {
		if _, ok, err := e.Get(nil, number(i)); err != nil || ok != want {
			t.Errorf("row %d: exists %v, %v; want %v", i, ok, err, want)
		}
	}
}

func TestCompactEndsWithItsContext(t *testing.T) {
	const files = 15
	dir := t.TempDir()
	e := openScanned(t, dir, Options{})
	fillFiles(t, e, files)
	succeed(t, e.Close())
	slow := NewShared(SharedOptions{WriteBytesPerSecond: 1 << 20}) // half a minute for all files
	defer slow.Close()
	e, err := Open(dir, slow, Options{})
	succeed(t, err)
	defer e.Close()

	all := rowsBetween(0, files*fileRows)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- e.Compact(ctx, all) }()
	testkit.Eventually(t, "the compaction runs", func() bool { return e.Metrics().RunningCompact > 0 })
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want context.Canceled", err)
	}
	if n := len(e.db.GetLiveFilesMetaData()); n != files {
		t.Errorf("got %d files, want the %d old ones", n, files)
	}

	succeed(t, e.db.SetOptions([]string{"disable_auto_compactions"}, []string{"true"}))
	deleteRows(t, e, all)
	succeed(t, e.Compact(t.Context(), all))
	if m := e.Metrics(); m.DiskBytes != 0 || m.BackgroundErrors != 0 {
		t.Errorf("after the next compaction: %+v", m)
	}
}
