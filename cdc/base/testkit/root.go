package testkit

import (
	"errors"
	"os"
	"path/filepath"
)

// started is the working directory before any test has changed it. go test sets it to the package's.
var started, errStarted = os.Getwd()

// Root returns the repository's top directory. It searches upwards from the package's.
func Root() (string, error) {
	dir, err := started, errStarted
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
