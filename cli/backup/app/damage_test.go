package app

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func TestReadersOfADamagedBackup(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s, dir := pairtest.NewSide(t, "dc-a", 2), t.TempDir()
		pairtest.MustSet(t, s, "a:1", "value")
		pairtest.MustSet(t, s, "b:1", "value")
		command(t, "--nodes", s.GRPC, "--data-dir", dir)
		listed, err := backupdir.List(dir)
		must(err)
		b, err := backupdir.Open(dir)
		must(err)
		store := func(m backupfmt.Manifest) {
			data, err := m.Encode()
			must(errors.Join(err, os.WriteFile(filepath.Join(dir, listed[0].Name), data, 0o600)))
		}
		for name, damage := range map[string]func(*backupfmt.Manifest){
			"missing file": func(m *backupfmt.Manifest) { m.Files = m.Files[1:] },
			"doubled file": func(m *backupfmt.Manifest) { m.Files = slices.Concat(m.Files, m.Files[1:]) },
			"missing cut":  func(m *backupfmt.Manifest) { m.Cuts = m.Cuts[1:] },
			"doubled cut":  func(m *backupfmt.Manifest) { m.Cuts = slices.Repeat(m.Cuts[1:], 2) },
		} {
			m := *b.Manifest
			damage(&m)
			store(m)
			if code, stdout, _ := command(t, "verify", dir); code != 1 || !strings.Contains(stdout, "is damaged") {
				t.Errorf("%s: exit %d: %s", name, code, stdout)
			}
		}
		store(*b.Manifest)

		file := filepath.Join(dir, b.Files[0].Name)
		data, err := os.ReadFile(file)
		must(errors.Join(err, os.WriteFile(file, bytes.Replace(data, []byte("value"), []byte("VALUE"), 1), 0o600)))
		if code, stdout, stderr := command(t, "print", file); code == 0 || !strings.Contains(stdout, "VALUE") {
			t.Errorf("print: exit %d: %s%s", code, stdout, stderr)
		}
		if err := convert.ToRDB(b, dir+"/dump.rdb", convert.ToOptions{}); !errors.Is(err, backupfmt.ErrCorrupt) {
			t.Errorf("converting to RDB: %v", err)
		}
		must(os.Remove(file))
		if _, err := b.Open(&b.Files[0]); err == nil {
			t.Error("a missing file opens")
		}
	})
}
