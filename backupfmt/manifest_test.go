package backupfmt

import (
	"errors"
	"testing"
)

func TestManifestLacksWhatItsFormatPromises(t *testing.T) {
	for _, text := range []string{`{"format":4,"databases":[]}`, `{"format":5}`} {
		if _, err := ParseManifest([]byte(text), "m.json"); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
