package wal

import (
	"errors"
	"hash/crc32"
	"testing"
)

// A newer format has a valid checksum. Without one, the same bytes are damage.
func TestNewerFormatIsNoDamage(t *testing.T) {
	bound := make([]byte, boundSize)
	boundValue{oldest: 1}.encode(bound)
	for name, file := range map[string]struct {
		content []byte
		sumAt   int
		decode  func([]byte) error
	}{
		"segment": {encodeSegmentHeader(1, 0), 32, func(b []byte) error {
			_, err := decodeSegmentHeader(b, "f", 1)
			return err
		}},
		"bound": {bound, 40, func(b []byte) error {
			_, err := decodeBound(b, "f")
			return err
		}},
	} {
		for _, field := range []int{8, 12} {
			b := append([]byte(nil), file.content...)
			b[field] ^= 2
			if err := file.decode(b); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s, byte %d flipped: %v, want ErrCorrupt", name, field, err)
			}
			le.PutUint32(b[file.sumAt:], crc32.Checksum(b[:file.sumAt], castagnoli))
			if err := file.decode(b); !errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt) {
				t.Errorf("%s, byte %d changed with its checksum: %v, want ErrVersion", name, field, err)
			}
		}
	}
}
