package imports

import (
	"bytes"
	"errors"
	"os"

	"github.com/zankv/zankv/cli/internal/backup/sorted"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Checkpoints count a dump's commands in the order of their sweeps. So other sizes would break an
// import that continues after an upgrade.
const (
	// sortBytes is the memory in which all shards together sort. Each gets at least leastSortBytes.
	sortBytes, leastSortBytes = 32 << 20, 1 << 20
	// sweepRuns is the size of a sweep, as a multiple of a shard's memory. It bounds the disk space,
	// the open files and the memory of merging them.
	sweepRuns = 128
)

// sweep sorts the commands for consecutive keys of a dump, by database and key. A dump has the order
// of a hash table, in which each key costs the partition a cache miss, a look-up and compactions.
type sweep struct {
	records     *sorted.Writer
	keys        int64
	bytes, most int64
	key, value  []byte
}

// newSweep returns the sweep of one of so many shards. It replaces the content of dir. End it with
// drain or remove.
func newSweep(dir string, shards int) (*sweep, error) {
	memory := max(sortBytes/shards, leastSortBytes)
	return &sweep{records: sorted.NewWriterOf(dir, memory), most: sweepRuns * int64(memory)}, os.RemoveAll(dir)
}

func (s *sweep) full() bool { return s.bytes >= s.most }

// add copies a key, whose database must fit into a byte. Each command is a record, in the form of
// appendCommand. Its key is that byte and the name.
func (s *sweep) add(k *rdb.Key) error {
	s.keys++
	s.key = append(append(s.key[:0], byte(k.Database)), k.Name...)
	return commandsOf(k, func(args line) error {
		s.value = appendCommand(s.value[:0], args)
		s.bytes += int64(len(s.key) + len(s.value))
		return s.records.Add(s.key, s.value)
	})
}

var errSweep = errors.New("a temporary file with the dump's keys is damaged")

// drain calls begin for each key in order, and then send with each of its encoded commands.
// The sweep is empty afterwards.
func (s *sweep) drain(begin func(database int, name []byte) error, send func([]byte) error) error {
	s.keys, s.bytes = 0, 0
	var last []byte
	return s.records.All(func(key, value []byte) error {
		if len(key) == 0 {
			return errSweep
		}
		if !bytes.Equal(key, last) {
			if err := begin(int(key[0]), key[1:]); err != nil {
				return err
			}
		}
		last = key
		return send(value)
	})
}

// remove removes the files.
func (s *sweep) remove() { _ = s.records.Remove() } // the next sweep and Spool.Clear try again
