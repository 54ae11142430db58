package convert

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// redis-server loads the file and then has the same keys.
func TestRedisLoadsIt(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 3)
	seed := testkit.Seed(t)
	restoretest.Fill(t, rand.New(rand.NewPCG(seed, 0)), s.Client)
	s.Client.Persist(t.Context(), "short:1")
	top, err := s.Peer.Topology(t.Context(), pairtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "data")
	manifest, _, err := dump.Run(t.Context(), dump.Options{
		Nodes: []string{s.GRPC}, Namespace: pairtest.Namespace, Types: backupfmt.Types, Dir: dir, Now: time.Now, Say: func(line string) { t.Log(line) },
	}, top, &dump.Progress{})
	if err != nil {
		t.Fatal(err)
	}
	b, err := backupdir.Open(manifest)
	if err != nil {
		t.Fatal(err)
	}
	path := backupdir.RDBName(manifest)
	if err := ToRDB(b, path, ToOptions{}); err != nil {
		t.Fatal(err)
	}
	want := restoretest.Describe(t, s.Client)
	server := restoretest.Redis(t, filepath.Dir(path), "--dbfilename", filepath.Base(path))
	restoretest.Same(t, "redis-server", restoretest.Describe(t, server), want)

	// Back again: redis-server's own file, in its own encodings, gives a backup with the same
	// keys.
	if err := server.Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	again := filepath.Join(t.TempDir(), "again")
	for range 2 {
		if err := FromRDB(path, again, FromOptions{Namespace: pairtest.Namespace}); err != nil {
			t.Fatal(err)
		}
	}
	if b, err = backupdir.Open(again); err != nil {
		t.Fatal(err)
	}
	for i := range b.Files {
		if _, err := b.Check(&b.Files[i], func(int64) {}); err != nil {
			t.Fatal(err)
		}
	}
	path = filepath.Join(t.TempDir(), "again.rdb")
	if err := ToRDB(b, path, ToOptions{}); err != nil {
		t.Fatal(err)
	}
	restoretest.Same(t, "read again", restoretest.Describe(t, restoretest.Redis(t, filepath.Dir(path), "--dbfilename", filepath.Base(path))), want)
}

func TestReadRefuses(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "dump.rdb")
	for text, want := range map[string]string{
		"":                   "dump.rdb: at offset 0: bad data format: it isn't an RDB file",
		"REDIS0099":          "dump.rdb: at offset 5: bad data format: version \"0099\" isn't known",
		"REDIS0009\x00\x01k": "dump.rdb: at offset 9: bad data format: it is cut short",
		"REDIS0009\x63\x01k": `key "k": type 99 of RDB version 9 isn't known`,
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		err := FromRDB(path, filepath.Join(dir, "out"), FromOptions{Namespace: "default"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestRefusesScattered(t *testing.T) {
	h := backupfmt.Header{Namespace: "default", Table: "t", Type: backupfmt.Set}
	dir := t.TempDir()
	data := backupfmt.AppendElements(backupfmt.AppendHeader(nil, &h), h.Type, []byte("k"), []backupfmt.Element{{Name: []byte("m")}})
	if err := backupdir.Write(filepath.Join(dir, "set:2026-12-23:default:t.db"), data); err != nil {
		t.Fatal(err)
	}
	b, err := backupdir.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "dump.rdb")
	if err := ToRDB(b, path, ToOptions{}); err == nil || !strings.Contains(err.Error(), "has no facts file") {
		t.Error(err)
	}
	if left, _ := filepath.Glob(path + "*"); len(left) > 0 {
		t.Errorf("%q", left)
	}
}
