package testkit

import (
	"errors"
	"os"
	"path/filepath"
)

// Root returns the repository's top directory. It searches upwards from the working directory, which
// go test sets to the package's.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", errors.New("testkit: no go.mod in the working directory or above it")
}
