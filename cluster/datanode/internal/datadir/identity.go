package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cluster/meta"
)

// Lock locks the data folder for this process. The lock ends when the file is closed or the
// process ends.
func Lock(dir string) (*os.File, error) {
	f, err := filelock.Open(filepath.Join(dir, "lock"))
	if errors.Is(err, filelock.ErrHeld) {
		return nil, fmt.Errorf("data directory %s is in use by another process", dir)
	}
	return f, err
}

// IsNew reports whether no node has got its id in a directory.
func IsNew(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "myid"))
	return errors.Is(err, os.ErrNotExist)
}

// Identify returns the node's id from the data folder. For a new folder it allocates an id. It
// fails if the folder belongs to another cluster.
//
// The file myid holds "<id> <cluster id>\n".
func Identify(dir, cluster string, allocate func() (meta.NodeID, error)) (meta.NodeID, error) {
	path := filepath.Join(dir, "myid")
	data, err := Read(dir, "myid")
	switch {
	case err == nil:
		id, err := parseIdentity(path, string(data), cluster)
		if raw, _ := os.ReadFile(path); err == nil && !durable.Sealed(raw) {
			_ = WriteSealed(dir, "myid", string(data)) // a full disk mustn't stop the start
		}
		return id, err
	case errors.Is(err, ErrGarbled):
		return 0, fmt.Errorf("node id: %w: find the id with `placedriver ctl node list`, and replace the file by "+
			"the line \"ID %s\"", err, cluster)
	case !errors.Is(err, os.ErrNotExist):
		return 0, fmt.Errorf("node id: %w", err)
	}
	id, err := allocate()
	if err != nil {
		return 0, fmt.Errorf("allocate a node id: %w", err)
	}
	if err := Write(dir, GuardedFile, ""); err != nil {
		return 0, fmt.Errorf("node id: %w", err)
	}
	if err := WriteSealed(dir, "myid", fmt.Sprintf("%d %s\n", id, cluster)); err != nil {
		return 0, fmt.Errorf("node id: %w", err)
	}
	return id, nil
}

func parseIdentity(path, text, cluster string) (meta.NodeID, error) {
	number, of, _ := strings.Cut(strings.TrimSpace(text), " ")
	id, err := strconv.ParseUint(number, 10, 64)
	if err != nil || id == 0 {
		return 0, fmt.Errorf("node id in %s: %q is no id", path, text)
	}
	if of == "" {
		return 0, fmt.Errorf("%s names no cluster, so the data is the original ZanKV's, which can't be opened: "+
			"choose an empty data_dir, and move the keys with backup and restore", path)
	}
	if of != cluster {
		return 0, fmt.Errorf("%s belongs to a node of cluster %q, not of %q", filepath.Dir(path), of, cluster)
	}
	return meta.NodeID(id), nil
}

// CheckRole refuses a data folder of a node with another role: one has keys, and the other
// doesn't.
func CheckRole(dir, role string) error {
	b, err := textfile.Read(filepath.Join(dir, roleFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if IsNew(dir) && role != "" {
		return Write(dir, roleFile, role+"\n")
	}
	if have := strings.TrimSpace(string(b)); have != role {
		return fmt.Errorf("data directory %s belongs to a node with learner_role %q, not %q: give this node a "+
			"directory of its own", dir, have, role)
	}
	return nil
}
