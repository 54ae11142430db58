package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Store is one partition's state.
type Store struct {
	*store.Store
	// Flushed is the position up to which the state is on disk. The rest was applied from the log.
	Flushed event.Position
	engine  engine.Engine
	dir     string
}

// Close closes the store.
func (s *Store) Close() error { return errors.Join(s.engine.Close(), os.RemoveAll(s.dir)) }

// OpenStore opens a partition's store. If the log can be read, it applies all entries that follow, as
// the node would if they are committed. The caller closes the store before the folder.
func (f *Folder) OpenStore(p Partition) (_ *Store, err error) {
	from := filepath.Join(f.Dir, p.String(), "store.new") // complete, and takes the place of store at the next start
	if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
		from = filepath.Join(f.Dir, p.String(), "store")
	}
	if _, err := os.Stat(filepath.Join(from, "CURRENT")); err != nil {
		return nil, fmt.Errorf("partition %s has no state here: %w", p, err)
	}
	dir, err := f.mirror(from)
	if err != nil {
		return nil, err
	}
	if f.shared == nil {
		f.shared = rocks.NewShared(rocks.SharedOptions{BlockCacheBytes: 32 << 20})
	}
	e, err := rocks.Open(dir, f.shared, rocks.Options{})
	if err != nil { // it names the mirror's files
		return nil, errors.New(strings.ReplaceAll(err.Error(), dir, from))
	}
	s := &Store{engine: e, dir: dir}
	state, id, err := store.StateOfCheckpoint(e)
	s.Flushed = state.Applied
	if err == nil && state.Applied.IsZero() {
		err = errors.New("the replica waits for its first snapshot")
	}
	if err == nil {
		s.Store, err = store.Open(e, id, nil)
	}
	if log, _, lerr := f.Log(); err == nil && lerr == nil {
		err = s.catchUp(log.Group(p.Group))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", from, err), s.Close())
	}
	return s, nil
}

// catchUp applies the entries that follow the state.
func (s *Store) catchUp(log *wal.Group) error {
	state := s.State()
	var conf raftpb.ConfState
	if err := conf.Unmarshal(state.ConfState); err != nil {
		return err
	}
	if state.Applied.Index+1 < log.FirstIndex() || state.Applied.Index >= log.LastIndex() {
		return nil
	}
	apply, reader := s.NewApply(), log.NewReader(state.Applied.Index+1)
	defer reader.Close()
	for {
		entries, err := reader.Next(log.LastIndex())
		if err != nil || len(entries) == 0 {
			return err
		}
		for i := range entries {
			if err := add(apply, &entries[i], &conf); err != nil {
				return fmt.Errorf("apply %d-%d: %w", entries[i].Term, entries[i].Index, err)
			}
		}
		if err := apply.Commit(); err != nil {
			return err
		}
	}
}

// add adds the rows of one entry to the pending write.
func add(apply *store.Apply, e *raftpb.Entry, conf *raftpb.ConfState) error {
	pos := event.Position{Term: e.Term, Index: e.Index}
	if store.AppliesFirst(e.Data) {
		if err := apply.Commit(); err != nil {
			return err
		}
	}
	if e.Type != raftpb.EntryNormal {
		if err := change(conf, e); err != nil {
			return err
		}
		data, err := conf.Marshal()
		if err != nil {
			return err
		}
		apply.SetConfState(data)
	}
	if e.Type != raftpb.EntryNormal || len(e.Data) == 0 {
		apply.Skip(pos)
		return nil
	}
	var ev event.Event
	if err := event.Decode(e.Data, &ev); err != nil {
		return err
	}
	if ev.Term != e.Term {
		apply.Skip(pos)
		return nil
	}
	return apply.Event(pos, &ev)
}

// change applies a configuration entry to the members.
func change(conf *raftpb.ConfState, e *raftpb.Entry) error {
	var all raftpb.ConfChangeV2
	if e.Type == raftpb.EntryConfChange {
		var one raftpb.ConfChange
		if err := one.Unmarshal(e.Data); err != nil {
			return err
		}
		all = one.AsV2()
	} else if err := all.Unmarshal(e.Data); err != nil {
		return err
	}
	for _, c := range all.Changes {
		other := func(id uint64) bool { return id == c.NodeID }
		conf.Voters, conf.Learners = slices.DeleteFunc(conf.Voters, other), slices.DeleteFunc(conf.Learners, other)
		switch c.Type {
		case raftpb.ConfChangeAddNode:
			conf.Voters = append(conf.Voters, c.NodeID)
		case raftpb.ConfChangeAddLearnerNode:
			conf.Learners = append(conf.Learners, c.NodeID)
		}
	}
	return nil
}

// mirror makes a folder in which RocksDB can open a database without changing it. Table files never
// change, so the mirror has links to them. It has copies of the small files that RocksDB writes.
func (f *Folder) mirror(from string) (string, error) {
	from, err := filepath.Abs(from)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(f.temp, "store-")
	if err != nil {
		return "", err
	}
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		name := e.Name()
		switch {
		case e.IsDir(), name == "LOCK", strings.HasPrefix(name, "LOG"):
			continue
		case strings.HasSuffix(name, ".sst"):
			err = errors.Join(err, os.Symlink(filepath.Join(from, name), filepath.Join(dir, name)))
		default:
			data, rerr := os.ReadFile(filepath.Join(from, name))
			err = errors.Join(err, rerr, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		}
	}
	return dir, err
}
