package app

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
	"github.com/zankv/zankv/cli/test/restoretest"
)

func TestExtremes(t *testing.T) {
	realpair.Use(t)
	s := pairtest.NewSide(t, "dc-a", 1)
	from := func(path string, args ...string) []string {
		return append([]string{"-lookup", s.GRPC, "-qps", "0", "-data", path}, args...)
	}
	do := func(args ...any) { restoretest.Do(t, s.Client, args...) }
	// roundTrip empties the namespace, and expects a restore to bring its content back.
	roundTrip := func(t *testing.T, args []string) {
		t.Helper()
		want := restoretest.Content(t, s.Client)
		do("FLUSHDB")
		expect(t, args, 0)
		restoretest.Same(t, "restored", restoretest.Content(t, s.Client), want)
		do("FLUSHDB")
	}

	t.Run("empty and binary names", func(t *testing.T) {
		for _, write := range [][]any{
			{"SET", ""}, {"HSET", "", ""}, {"SADD", ""}, {"ZADD", 0, ""}, {"RPUSH", "", ""}, {"XADD", "1-1", "", ""},
			{"SETBIT", 9000, 1}, {"JSON.SET", "$", `{"":""}`},
		} {
			for _, key := range []string{"", ":", "t:", "\x00\r\n\xff:\x00"} {
				do(append([]any{write[0], key}, write[1:]...)...)
			}
			data := t.TempDir()
			save(t, s, data, 0, nil)
			roundTrip(t, from(data))
		}
	})

	t.Run("largest sizes", func(t *testing.T) {
		key, field := strings.Repeat("k", limits.Key-2), strings.Repeat("f", limits.SubKey)
		do("HSET", key+":h", field, "v")
		do("XADD", "stream", "1-1", "f", make([]byte, limits.Value)) // its row is larger than any value
		data := t.TempDir()
		save(t, s, data, 0, nil)
		do("FLUSHDB")
		expect(t, from(data), 0, "2 keys restored")
		v, n := s.Client.HGet(t.Context(), key+":h", field).Val(), s.Client.XLen(t.Context(), "stream").Val()
		if v != "v" || n != 1 {
			t.Errorf("the field is %q, and the stream has %d entries", v, n)
		}
		do("FLUSHDB")
	})

	t.Run("above the limits", func(t *testing.T) {
		data := t.TempDir()
		m := backupdir.NewMaker(data, backupfmt.Manifest{Namespace: "default", Date: "2026-12-23"})
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		set := func(key string, size int, expiry int64) {
			must(m.Key("", backupfmt.KV, []byte(key), &backupfmt.Facts{ExpireAt: expiry}))
			must(m.String(make([]byte, size)))
		}
		set("fits", 1, 0)
		set("big", limits.Value+1, 0)
		set(strings.Repeat("k", limits.Key+1), 1, 0)
		set(strings.Repeat("x", limits.Key+1), 1, 1) // expired
		must(m.Key("", backupfmt.Set, []byte("retry"), &backupfmt.Facts{}))
		must(m.Elements([]backupfmt.Element{{Name: []byte("in the first piece")}}))
		must(m.Elements([]backupfmt.Element{{Name: bytes.Repeat([]byte("m"), limits.SubKey+1)}}))
		_, err := m.Finish()
		must(err)
		for _, args := range [][]string{from(data, "--dry-run"), from(data)} {
			expect(t, args, 3, "too low for 3 keys", `key "big": a value has 33554433 bytes, and max_value_bytes is 33554432`,
				"max_key_bytes is 65536", `key "retry": a field or member has 1048577 bytes, and max_subkey_bytes`)
		}
		if n := s.Client.DBSize(t.Context()).Val(); n != 0 {
			t.Errorf("%d keys were written", n)
		}
		expect(t, from(data, "--skip-too-large", "--json"), 1,
			`{"restored":1,"existing":0,"expired":1,"skipped":3}`, `skipping key "retry"`, "the restore lacks 3 keys")
		if keys := s.Client.Keys(t.Context(), "*").Val(); len(keys) != 1 || keys[0] != "fits" {
			t.Errorf("%.20q", keys)
		}
		do("FLUSHDB")
	})

	t.Run("empty names in the archive", func(t *testing.T) {
		data, folder := t.TempDir(), t.TempDir()
		archiveDatabase(t, s, 0, folder, "latest")
		do("HSET", "", "", "before")
		save(t, s, data, 0, &backupfmt.Archive{URI: folder})
		do("HSET", "", "\xff", "")
		want := restoretest.Content(t, s.Client)
		args := from(data, "--to", restoretest.Between(t).Format(time.RFC3339Nano))
		do("DEL", "")
		testkit.Await(t, "the archive to reach the moment", func() error { return try(t, args, 0) })
		restoretest.Same(t, "restored", restoretest.Content(t, s.Client), want)
	})

	t.Run("no manifest", func(t *testing.T) {
		path := file(t)
		expect(t, from(path), 0, "warning: there is no manifest",
			"without kv:2026-12-23:default:users.facts, keys and fields get no expiry, and JSON documents become strings")
		h := backupfmt.Header{Namespace: "default", Table: "users"}
		facts := backupfmt.AppendFacts(backupfmt.AppendFactsHeader(nil, &h), []byte("42"), &backupfmt.Facts{})
		if err := os.WriteFile(backupfmt.FactsName(path), facts, 0o644); err != nil {
			t.Fatal(err)
		}
		expect(t, from(filepath.Dir(path)), 0, "function libraries may be missing\n")
	})
}
