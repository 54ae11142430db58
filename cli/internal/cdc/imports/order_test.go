package imports

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cluster/command/rdb"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unorderedDump writes the strings e, c, d and a, and between them the list b of two pieces.
func unorderedDump(t *testing.T) dumpFile {
	var dump bytes.Buffer
	f := rdb.NewFile(&dump)
	for _, name := range []string{"e", "c", "d", "b", "a"} {
		if name != "b" {
			f.Key([]byte(name), 0, event.TypeString, 1)
			f.String([]byte("v"))
			continue
		}
		f.Key([]byte(name), 1000, event.TypeList, pieceItems+1)
		for i := range pieceItems + 1 {
			f.String(fmt.Append(nil, "item", pieceItems-i))
		}
	}
	must(t, f.Close())
	path := filepath.Join(t.TempDir(), "dump")
	must(t, os.WriteFile(path, dump.Bytes(), 0o600))
	return dumpFile{path: path}
}

// Each sweep is sorted, each key comes once, and its commands keep their order. Checkpoints depend on
// this very sequence.
func TestSweeps(t *testing.T) {
	const list = "RPUSH b item512 RPUSH b item0 PEXPIREAT b 1000"
	for sweepBytes, want := range map[int64]string{
		1 << 20: "[SET a v " + list + " SET c v SET d v SET e v]",
		20:      "[SET c v SET e v " + list + " SET d v SET a v]",
	} {
		dir := filepath.Join(t.TempDir(), "sorting")
		s, err := newSweep(dir, 1)
		must(t, err)
		s.most = sweepBytes
		p := &preparation{dump: unorderedDump(t), sweep: s}
		must(t, p.run(t.Context(), restore.Limits{Key: 100, SubKey: 100, Value: 100}))
		var got []string
		keys := 0
		must(t, p.each(t.Context(), func(int, []byte) error { keys++; return nil }, func(encoded []byte) error {
			var c replaypb.ImportCommand
			must(t, proto.Unmarshal(encoded, &c))
			got = append(got, string(bytes.Join(c.Args[:3], []byte(" "))))
			return nil
		}))
		if fmt.Sprint(got) != want || keys != 5 {
			t.Errorf("sweeps of %d bytes: %d keys: %v, want %s", sweepBytes, keys, got, want)
		}
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("%v are left: %v", left, err)
		}
	}
}

func TestSweepKeepsDatabasesApart(t *testing.T) {
	s, err := newSweep(filepath.Join(t.TempDir(), "sorting"), 1)
	must(t, err)
	for _, database := range []uint64{15, 0} {
		must(t, s.add(&rdb.Key{Database: database, Value: rdb.Value{Type: event.TypeString}}))
	}
	var got []int
	begin := func(database int, _ []byte) error { got = append(got, database); return nil }
	if must(t, s.drain(begin, func([]byte) error { return nil })); !slices.Equal(got, []int{0, 15}) {
		t.Errorf("the empty key is in the databases %v", got)
	}
}

// The first key is visited while the rest of the file is missing.
func TestDumpIsReadWhileItArrives(t *testing.T) {
	d, arrived := unorderedDump(t), make(chan struct{})
	whole, err := os.ReadFile(d.path)
	must(t, err)
	must(t, os.Truncate(d.path, int64(len(whole)/2)))
	d.arrived = arrived
	got := ""
	must(t, d.read(t.Context(), func(k *rdb.Key) error {
		if got += string(k.Name); got == "e" {
			f, err := os.OpenFile(d.path, os.O_WRONLY|os.O_APPEND, 0)
			must(t, err)
			defer close(arrived)
			defer f.Close()
			_, err = f.Write(whole[len(whole)/2:])
			return err
		}
		return nil
	}, nil))
	if got != "ecdba" {
		t.Errorf("got the keys %s", got)
	}
}
