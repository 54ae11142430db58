package backupdir

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/failure"
)

func put(t *testing.T, dir, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
		t.Fatal(err)
	}
}

func sumOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// backup writes a backup of one key and returns the names of its files.
func backup(t *testing.T, dir, date, table string) (manifest, data, facts string) {
	t.Helper()
	h := backupfmt.Header{Namespace: "default", Table: table}
	name := backupfmt.Name{Date: date, Namespace: "default", Table: table}
	content := backupfmt.AppendString(backupfmt.AppendHeader(nil, &h), []byte("k"), []byte("v"))
	more := backupfmt.AppendFacts(backupfmt.AppendFactsHeader(nil, &h), []byte("k"), &backupfmt.Facts{ExpireAt: 7})
	f := backupfmt.File{Name: name.String(), Keys: 1, Bytes: int64(len(content)), SHA256: sumOf(content)}
	f.Facts.Name, f.Facts.Bytes, f.Facts.SHA256 = backupfmt.FactsName(f.Name), int64(len(more)), sumOf(more)
	m := backupfmt.Manifest{Format: 1, Namespace: "default", Files: []backupfmt.File{f}}
	text, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	manifest = backupfmt.FileName("all", date, "default", table, ".json")
	put(t, dir, f.Name, content)
	put(t, dir, f.Facts.Name, more)
	put(t, dir, manifest, text)
	return manifest, f.Name, f.Facts.Name
}

// check opens a backup and checks all its files.
func check(path string) (files, withFacts, listed int, err error) {
	b, err := Open(path)
	if err != nil {
		return 0, 0, 0, err
	}
	for i := range b.Files {
		f := &b.Files[i]
		if _, err := b.Check(f, func(int64) {}); err != nil {
			return 0, 0, 0, err
		}
		files++
		if f.Facts != "" {
			withFacts++
		}
		if f.Entry != nil {
			listed++
		}
	}
	return files, withFacts, listed, nil
}

func TestOpen(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	manifest, data, _ := backup(t, one, "2026-12-23", "a")
	backup(t, two, "2026-12-23", "a")
	other, _, _ := backup(t, two, "2026-12-23", "b")
	bare, days, partial := t.TempDir(), t.TempDir(), t.TempDir()
	for _, dir := range []string{bare, days} {
		for _, date := range []string{"2026-12-22", "2026-12-23"} {
			m, _, facts := backup(t, dir, date, "a")
			os.Remove(filepath.Join(dir, m))
			os.Remove(filepath.Join(dir, facts))
		}
	}
	os.Remove(filepath.Join(bare, "kv:2026-12-22:default:a.db"))
	if err := os.Mkdir(filepath.Join(partial, "all:2026-12-23:default:.partial"), 0o755); err != nil {
		t.Fatal(err)
	}
	put(t, bare, "settings.json", []byte("{}")) // not ours
	for _, c := range []struct {
		what, path               string
		files, withFacts, listed int
		code                     failure.Code
		message                  string
	}{
		{"a folder", one, 1, 1, 1, "", ""},
		{"a manifest", filepath.Join(one, manifest), 1, 1, 1, "", ""},
		{"a file", filepath.Join(one, data), 1, 1, 1, "", ""},
		{"one of two backups", filepath.Join(two, other), 1, 1, 1, "", ""},
		{"two backups", two, 0, 0, 0, failure.Invalid, "has 2 backups: all:2026-12-23:default:a.json, all:2026-12-23:default:b.json"},
		{"files without a manifest", bare, 1, 0, 0, "", ""},
		{"a file without a manifest", filepath.Join(bare, "kv:2026-12-23:default:a.db"), 1, 0, 0, "", ""},
		{"files of two days", days, 0, 0, 0, failure.Invalid, "has files of several days: 2026-12-22, 2026-12-23"},
		{"a backup under way", partial, 0, 0, 0, failure.Invalid, "isn't complete"},
		{"its work folder", filepath.Join(partial, "all:2026-12-23:default:.partial"), 0, 0, 0, failure.Invalid, "isn't complete"},
		{"an empty folder", t.TempDir(), 0, 0, 0, failure.Invalid, "isn't a backup"},
		{"another file", filepath.Join(bare, "settings.json"), 0, 0, 0, failure.Invalid, "it has no format"},
		{"nothing", filepath.Join(bare, "nothing"), 0, 0, 0, failure.NotFound, "no such file"},
	} {
		files, withFacts, listed, err := check(c.path)
		if files != c.files || withFacts != c.withFacts || listed != c.listed || (err == nil) != (c.code == "") {
			t.Errorf("%s: %d files, %d with facts, %d listed, %v", c.what, files, withFacts, listed, err)
		}
		if err != nil && (failure.Of(err).Code != c.code || !strings.Contains(err.Error(), c.message) || strings.Contains(err.Error(), "\n")) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}

func TestDamage(t *testing.T) {
	for _, c := range []struct {
		what    string
		change  func(data []byte) []byte
		message string
	}{
		{"an altered value", func(b []byte) []byte { b[len(b)-1]++; return b }, "its SHA-256 is "},
		{"a shorter file", func(b []byte) []byte { return b[:len(b)-1] }, "according to the manifest"},
		{"a longer file", func(b []byte) []byte { return append(b, 0) }, "according to the manifest"},
		{"no file", nil, "is missing, but the manifest has it"},
	} {
		for _, facts := range []bool{false, true} {
			dir := t.TempDir()
			_, name, other := backup(t, dir, "2026-12-23", "a")
			if facts {
				name = other
			}
			data, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if c.change == nil {
				err = os.Remove(filepath.Join(dir, name))
			} else {
				put(t, dir, name, c.change(data))
			}
			if err != nil {
				t.Fatal(err)
			}
			_, _, _, err = check(dir)
			if err == nil || !strings.Contains(err.Error(), c.message) || !strings.Contains(err.Error(), name) || c.change != nil && !errors.Is(err, backupfmt.ErrCorrupt) {
				t.Errorf("%s: %v", c.what, err)
			}
		}
	}
}

func TestWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for _, text := range []string{"one", "two"} {
		if err := Write(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("%q, %v", got, err)
		}
	}
	if err := Write(filepath.Join(path, "below a file"), nil); err == nil {
		t.Error("it wrote below a file")
	}
}
