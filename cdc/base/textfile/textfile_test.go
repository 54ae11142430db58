package textfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEncodings(t *testing.T) {
	const refused = "refused"
	path := filepath.Join(t.TempDir(), "file")
	open := func(path string) ([]byte, error) {
		f, err := Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return io.ReadAll(f)
	}
	for text, want := range map[string]string{
		"": "", "x": "x", "{}\r\n": "{}\r\n", mark: "", mark + "{}": "{}", "a" + mark: "a" + mark,
		"\x00\x00\x00\x00": "\x00\x00\x00\x00", // damage, which is no encoding
		"\xff\xfe{\x00":    refused, "\xfe\xff\x00{": refused, "\x00\x00\xfe\xff": refused,
		"{\x00}\x00": refused, "\x00{\x00}": refused,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for name, read := range map[string]func(string) ([]byte, error){"Read": Read, "Open": open} {
			got, err := read(path)
			if errors.Is(err, ErrEncoding) && strings.Contains(err.Error(), path) {
				got, err = []byte(refused), nil
			}
			if err != nil || string(got) != want {
				t.Errorf("%s of %q: %q, %v; want %q", name, text, got, err, want)
			}
		}
	}
}
