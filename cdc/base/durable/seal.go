package durable

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
)

// A sealed text file ends with its checksum, written in white space:
//
//	size  content
//	n     the text, without its last line feed
//	32    CRC-32C of the text, highest bit first: a space for 0, a tab for 1
//	1     a line feed
//
// Readers of JSON and of numbers skip white space, so releases without seals read such files. A file without a
// seal is taken as it is: an earlier release or a person has written it.
const (
	sealSize = 32
	// leastBlanks tells a damaged seal from the end of a text that has none.
	leastBlanks = sealSize - 4
)

// ErrDamaged means that a file doesn't match its seal.
var ErrDamaged = errors.New("is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seal returns a text with its checksum.
func Seal(text []byte) []byte {
	sealed := bytes.Clone(bytes.TrimSuffix(text, []byte("\n")))
	sum := crc32.Checksum(sealed, castagnoli)
	for bit := sealSize - 1; bit >= 0; bit-- {
		sealed = append(sealed, " \t"[sum>>bit&1])
	}
	return append(sealed, '\n')
}

// Sealed reports whether a file's content ends with a seal, which may be damaged.
func Sealed(content []byte) bool {
	seal := content[max(0, len(content)-sealSize-1):]
	return len(content) > sealSize && bytes.Count(seal, []byte(" "))+bytes.Count(seal, []byte("\t")) >= leastBlanks
}

// ReadSealed is os.ReadFile for a file that may have a seal. It replaces the seal by a line feed. With
// ErrDamaged it also returns the text.
func ReadSealed(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil || !Sealed(content) {
		return content, err
	}
	text := append(bytes.Clone(content[:len(content)-sealSize-1]), '\n')
	if !bytes.Equal(Seal(text), content) {
		return text, fmt.Errorf("%s %w: its checksum differs", path, ErrDamaged)
	}
	return text, nil
}
