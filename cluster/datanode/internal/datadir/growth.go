package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"github.com/zankv/zankv/cdc/base/durable"
)

// growthFolder has the stores of the partitions that growing namespaces will get, in MAGIC/NUMBER. MAGIC is the magic
// code that the namespace has before.
const growthFolder = "growth.copies"

func copiesDir(dataDir string, magic int64) string {
	return filepath.Join(dataDir, growthFolder, strconv.FormatInt(magic, 10))
}

// CopyDir returns the folder of a future partition's store.
func CopyDir(dataDir string, magic int64, number int) string {
	return filepath.Join(copiesDir(dataDir, magic), strconv.Itoa(number))
}

// Copied returns the magic codes of the namespaces that have copies.
func Copied(dataDir string) (magics []int64, err error) {
	entries, err := os.ReadDir(filepath.Join(dataDir, growthFolder))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if magic, err := strconv.ParseInt(e.Name(), 10, 64); err == nil {
			magics = append(magics, magic)
		}
	}
	return magics, err
}

// DeleteCopies deletes the closed copies of a namespace.
func DeleteCopies(dataDir string, magic int64) error {
	return durable.Remove(copiesDir(dataDir, magic))
}
