package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/test/processes"
)

// BenchmarkBackup restores a million small keys of five types in four tables, and backs them up again.
// Then it does so with ten million. Time should grow with the keys, and memory shouldn't:
//
//	go test -run - -bench Backup -benchtime 1x -timeout 2h ./cli/test/e2e
func BenchmarkBackup(b *testing.B) {
	for _, keys := range []int{1e6, 1e7} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				restoreAndBackUp(b, keys)
			}
		})
	}
}

func restoreAndBackUp(b *testing.B, keys int) {
	dir := b.TempDir()
	c, err := processes.Start(b.Context(), processes.Options{Binaries: built, Dir: dir, Nodes: 1, Partitions: 4, Replicas: 1, Namespace: "default"})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Kill()
	made, again := filepath.Join(dir, "made"), filepath.Join(dir, "again")
	if err := makeBackup(made, keys); err != nil {
		b.Fatal(err)
	}
	b.ResetTimer()
	watched(b, processes.New("restore", filepath.Join(dir, "restore.log"), c.Restore, "-lookup", c.Nodes[0].GRPC(), "-data", made, "-qps", "0"), keys)
	watched(b, processes.New("backup", filepath.Join(dir, "backup.log"), c.Backup, "-lookup", c.Nodes[0].GRPC(), "-ns", "default", "-data_dir", again, "-qps", "0"), keys)
	got, err := backupdir.Open(again)
	if err != nil || got.Manifest.Keys() != int64(keys) {
		b.Errorf("the second backup: %+v, %v", got, err)
	}
}

// watched runs a program, and reports its speed and the peak of its memory.
func watched(b *testing.B, p *processes.Process, keys int) {
	b.Helper()
	took, peak, err := p.Measure(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(keys)/took.Seconds(), p.Name+"-keys/s")
	b.ReportMetric(float64(peak)/(1<<20), p.Name+"-MiB")
}

// makeBackup writes a backup without a cluster.
func makeBackup(dir string, keys int) error {
	m := backupdir.NewMaker(dir, backupfmt.Manifest{Cluster: "dc-a", Namespace: "default", Hash: "crc16", Date: "2026-12-23", Types: []string{"kv", "hash", "set", "zset", "list"}})
	value, expiring := []byte(strings.Repeat("v", 32)), backupfmt.Facts{ExpireAt: time.Now().Add(24 * time.Hour).UnixMilli()}
	elements := [][]backupfmt.Element{
		backupfmt.Hash: {{Name: []byte("name"), Value: []byte("Ada")}, {Name: []byte("age"), Value: []byte("36")}},
		backupfmt.Set:  {{Name: []byte("one")}, {Name: []byte("three")}, {Name: []byte("two")}},
		backupfmt.ZSet: {{Name: []byte("one"), Score: 1}, {Name: []byte("two"), Score: 2.5}},
		backupfmt.List: {{Name: []byte("first")}, {Name: []byte("last")}},
	}
	kinds := []backupfmt.Type{backupfmt.KV, backupfmt.Hash, backupfmt.Set, backupfmt.ZSet, backupfmt.List}
	for i := range keys {
		kind, facts := kinds[i%len(kinds)], &backupfmt.Facts{}
		if i%2 == 0 {
			facts = &expiring
		}
		err := m.Key(fmt.Sprint("t", i%4), kind, fmt.Appendf(nil, "%09d", i), facts)
		if err == nil && kind == backupfmt.KV {
			err = m.String(value)
		} else if err == nil {
			err = m.Elements(elements[kind])
		}
		if err != nil {
			return err
		}
	}
	_, err := m.Finish()
	return err
}
