package datadir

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

// ReplicaDir returns the directory of a partition's replica.
func ReplicaDir(dataDir string, id meta.PartitionID) string {
	return filepath.Join(dataDir, id.String())
}

// ReplicaFile is a file in a partition's folder. It names the replica that the folder belongs to,
// as "<raft id> <raft group>\n". Folders of older releases get it when they are opened.
const ReplicaFile = "replica"

// RemovedMark is in the name of a directory whose replica was removed.
const RemovedMark = ".removed-"

// ReplicaID is the content of ReplicaFile.
type ReplicaID struct{ Raft, Group uint64 }

func (id ReplicaID) String() string { return fmt.Sprintf("%d %d\n", id.Raft, id.Group) }

// ErrOtherReplica is the refusal of CheckReplica.
var ErrOtherReplica = errors.New("the directory belongs to another replica of the partition")

// ReadReplica returns the zero value if the folder doesn't say which replica it belongs to.
func ReadReplica(dir string) (id ReplicaID, err error) {
	path := filepath.Join(dir, ReplicaFile)
	data, err := Read(dir, ReplicaFile)
	if errors.Is(err, os.ErrNotExist) {
		return id, nil
	}
	if err != nil {
		return id, err
	}
	if _, err := fmt.Sscanf(string(data), "%d %d\n", &id.Raft, &id.Group); err != nil {
		return id, fmt.Errorf("%s %w: %w: it holds the replica's raft id and its raft group", path, ErrGarbled, err)
	}
	return id, nil
}

// CheckReplica refuses a folder of another replica. It marks a folder that names none.
func CheckReplica(dir string, id ReplicaID) error {
	have, err := ReadReplica(dir)
	switch {
	case err != nil:
		return err
	case have == ReplicaID{}:
		return WriteSealed(dir, ReplicaFile, id.String())
	case have != id:
		return fmt.Errorf("%w: %s has replica %d of group %d, and metadata places replica %d of group %d here. If "+
			"etcd was restored from an older backup, restore a newer one. Otherwise move the directory away "+
			"and restart the node",
			ErrOtherReplica, dir, have.Raft, have.Group, id.Raft, id.Group)
	}
	return nil
}

// PartitionFolder is a folder with a partition's data.
type PartitionFolder struct {
	Dir   string
	ID    meta.PartitionID
	Magic int64 // magic code of the namespace that it was made for
}

// PartitionFolders returns the directories in a data directory that have a magic code.
func PartitionFolders(dir string) (all []PartitionFolder, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		id, err := meta.ParsePartitionID(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		f := PartitionFolder{Dir: filepath.Join(dir, e.Name()), ID: id}
		f.Magic, err = ReadMagic(f.Dir)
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

// ReadMagic reads the magic code of the namespace that a partition's folder was made for.
func ReadMagic(dir string) (int64, error) {
	path := filepath.Join(dir, "magic")
	data, err := Read(dir, "magic")
	if err != nil {
		return 0, err
	}
	code, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s %w: %w: it holds the magic code of the namespace, as etcd has it in NamespaceMeta",
			path, ErrGarbled, err)
	}
	return code, nil
}

// copyFile, in a replica's directory, has a random name for the last snapshot that has arrived.
const copyFile = "copy"

// NameCopy is called before a snapshot is installed in a replica's directory.
func NameCopy(dir string) error { return Write(dir, copyFile, rand.Text()) }

// CopyName returns the name that NameCopy gave last. A name that can't be read equals no earlier one.
func CopyName(dir string) string {
	name, err := os.ReadFile(filepath.Join(dir, copyFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return rand.Text()
	}
	return string(name)
}
