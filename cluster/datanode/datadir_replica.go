package datanode

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/meta"
)

// replicaDir returns the directory of a partition's replica.
func replicaDir(dataDir string, id meta.PartitionID) string {
	return filepath.Join(dataDir, id.String())
}

// replicaFile is a file in a partition's folder. It names the replica that the folder belongs to,
// as "<raft id> <raft group>\n". Folders of older releases get it when they are opened.
const replicaFile = "replica"

const removedMark = ".removed-"

type replicaID struct{ Raft, Group uint64 }

func (id replicaID) String() string { return fmt.Sprintf("%d %d\n", id.Raft, id.Group) }

var errOtherReplica = errors.New("the folder belongs to another replica of the partition")

// readReplica returns the zero value if the folder doesn't say which replica it belongs to.
func readReplica(dir string) (id replicaID, err error) {
	path := filepath.Join(dir, replicaFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return id, nil
	}
	if err != nil {
		return id, err
	}
	if _, err := fmt.Sscanf(string(data), "%d %d\n", &id.Raft, &id.Group); err != nil {
		return id, fmt.Errorf("%s %w: %w: it holds the replica's raft id and its raft group", path, errGarbled, err)
	}
	return id, nil
}

// checkReplica refuses a folder of another replica. It marks a folder that names none.
func checkReplica(dir string, id replicaID) error {
	have, err := readReplica(dir)
	switch {
	case err != nil:
		return err
	case have == replicaID{}:
		return writeDurably(dir, replicaFile, id.String())
	case have != id:
		return fmt.Errorf("%w: %s has replica %d of group %d, and metadata places replica %d of group %d here. If etcd was restored from an older backup, "+
			"restore a newer one. Otherwise move the folder away and restart the node", errOtherReplica, dir, have.Raft, have.Group, id.Raft, id.Group)
	}
	return nil
}

// partitionFolder is a folder with a partition's data.
type partitionFolder struct {
	dir   string
	id    meta.PartitionID
	magic int64 // magic code of the namespace that it was made for
}

func partitionFolders(dir string) (all []partitionFolder, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		id, err := meta.ParsePartitionID(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		f := partitionFolder{dir: filepath.Join(dir, e.Name()), id: id}
		f.magic, err = readMagic(f.dir)
		if errors.Is(err, os.ErrNotExist) {
			continue // the folder has no data yet
		}
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	return all, nil
}

var errGarbled = errors.New("is damaged")

// readMagic reads the magic code of the namespace that a partition's folder was made for.
func readMagic(dir string) (int64, error) {
	path := filepath.Join(dir, "magic")
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	code, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s %w: %w: it holds the magic code of the namespace, as etcd has it in NamespaceMeta", path, errGarbled, err)
	}
	return code, nil
}

// copyFile, in a replica's directory, has a random name for the last snapshot that has arrived.
const copyFile = "copy"

// nameCopy is called before a snapshot is installed in a replica's directory.
func nameCopy(dir string) error { return writeDurably(dir, copyFile, rand.Text()) }

// copyName returns the name that nameCopy gave last. A name that can't be read equals no earlier one.
func copyName(dir string) string {
	name, err := os.ReadFile(filepath.Join(dir, copyFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return rand.Text()
	}
	return string(name)
}
