package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/textfile"
)

const (
	LogFolder = "wal"
	// BoundFile lies beside the log's folder, so that it survives if that folder is lost.
	BoundFile = "wal.bound"
	// RejoinFile marks a data folder whose log may lack acknowledged writes. As long as it exists,
	// the replicas rejoin their groups at each start (multiraft's rejoin.go). An operator creates
	// it, or the node when it learns of a loss. The node removes it when the replicas have caught
	// up. Its content is for people; an operator leaves it empty to accept the loss of an only replica.
	RejoinFile = "rejoin"
)

// PlacementFile holds the latest view of metadata, so that the node can start while etcd is away.
// Package metacache writes it. Only this user may read it, because it contains the namespaces'
// passwords.
const PlacementFile = "placement.json"

// GuardedFile marks a data folder whose node lets strangers in only if its configuration says so. Nodes
// with an older folder let everybody in by default, because their clients rely on it.
const GuardedFile = "guarded"

// roleFile is a file in the data folder of a node with a learner role. It holds the role.
const roleFile = "role"

// Write replaces a small file. Some of these files hold passwords.
func Write(dir, name, text string) error {
	return durable.ReplacePrivate(filepath.Join(dir, name), ".new", durable.Content([]byte(text)))
}

// WriteSealed is Write for a file that the node reads back. Read finds any damage to it.
func WriteSealed(dir, name, text string) error {
	return Write(dir, name, string(durable.Seal([]byte(text))))
}

// Read reads a small file. It returns ErrGarbled, with the text, if the file doesn't match its checksum.
func Read(dir, name string) ([]byte, error) {
	text, err := durable.ReadSealed(filepath.Join(dir, name))
	if err != nil {
		return text, err
	}
	if text, err = textfile.Clean(text); err != nil { // a person may have written it
		return nil, fmt.Errorf("%s %w: %w", filepath.Join(dir, name), ErrGarbled, err)
	}
	return text, nil
}

// ErrGarbled is wrapped if a small file is damaged.
var ErrGarbled = durable.ErrDamaged

// Exists reports whether a path exists. It doesn't follow a link.
func Exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// HasFile is like Exists, and takes an error for absence.
func HasFile(dir, name string) bool {
	has, _ := Exists(filepath.Join(dir, name))
	return has
}
