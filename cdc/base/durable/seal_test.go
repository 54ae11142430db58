package durable_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/base/durable"
)

func TestEveryFlippedBitIsFound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	read := func(content []byte) (string, error) {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		text, err := durable.ReadSealed(path)
		return string(text), err
	}
	for _, text := range []string{"12345\n", `{"a": [1, 2, 3], "some more text": "so that it is longer than a seal"}` + "\n"} {
		sealed := durable.Seal([]byte(text))
		if !json.Valid(sealed) {
			t.Errorf("a release without seals can't read %q", sealed)
		}
		for _, content := range [][]byte{sealed, []byte(text)} {
			if got, err := read(content); got != text || err != nil {
				t.Errorf("%q gives %q, %v", content, got, err)
			}
		}
		for bit := range 8 * len(sealed) {
			sealed[bit/8] ^= 1 << (bit % 8)
			if got, err := read(sealed); !errors.Is(err, durable.ErrDamaged) {
				t.Errorf("bit %d: %q, %v", bit, got, err)
			}
			sealed[bit/8] ^= 1 << (bit % 8)
		}
	}
}
