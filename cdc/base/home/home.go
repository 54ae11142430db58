// Package home expands ~ in a path that no shell has seen, as in --data-dir=~/backup or in a file of settings.
package home

import (
	"fmt"
	"os"
	"os/user"
	"strings"
)

// Expand replaces a leading ~ or ~USER by that home directory. A path that exists as it is written
// stays, because releases up to 1.4.0 have created directories named ~.
func Expand(path string) (string, error) {
	rest, ok := strings.CutPrefix(path, "~")
	if _, err := os.Lstat(path); !ok || err == nil {
		return path, nil
	}
	name, _, _ := strings.Cut(rest, "/")
	if name == "" {
		dir, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%q: %w: write the whole path", path, err)
		}
		return dir + rest, nil
	}
	if u, err := user.Lookup(name); err == nil {
		return u.HomeDir + rest[len(name):], nil
	}
	return path, nil // as in a shell, ~old.txt is an ordinary name
}
