package switchover

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// State is the content of a switch's state file. It is JSON, so that people can read it, but nobody
// should edit it. Only Records is ever read again.
type State struct {
	Format     int      `json:"format"` // stateFormat
	Kind       string   `json:"kind"`   // kindPlanned or kindUnplanned
	From       Party    `json:"from"`
	To         Party    `json:"to"`
	Namespaces []string `json:"namespaces"`
	Began      string   `json:"began"`
	// Steps are the finished steps, in order. Release 1.1.0 also lists those that it has begun, without At.
	Steps []Note `json:"steps"`
	// Closed are the positions at which From was closed to clients, and Targets its last events
	// then, by namespace and partition.
	Closed  map[string][]string `json:"closed,omitempty"`
	Targets map[string][]string `json:"targets,omitempty"`
	// Resumed are the changefeeds of To that the switch resumed.
	Resumed []string `json:"resumed,omitempty"`
	// Opened are the positions from which clients could write to To.
	Opened   map[string][]string `json:"opened,omitempty"`
	Report   string              `json:"report,omitempty"`
	Finished string              `json:"finished,omitempty"`
	Aborted  string              `json:"aborted,omitempty"`
	// Missing and Others are those of the Report.
	Missing []string `json:"missing,omitempty"`
	Others  []string `json:"others,omitempty"`

	Application Application `json:"application,omitzero"`
	// Records are From's, by namespace, while a cluster can't store them. Release 1.1.0 writes no such field.
	Records map[string]primacy.Record `json:"records"`
}

const (
	stateFormat   = 1
	kindPlanned   = "switchover"
	kindUnplanned = "failover"
)

// Party is one of the two clusters.
type Party struct {
	Cluster string   `json:"cluster"`
	Nodes   []string `json:"nodes,omitempty"`
}

// Note is a step in the state file.
type Note struct {
	Step  string `json:"step"`
	At    string `json:"at,omitempty"` // when it was finished
	Found string `json:"found,omitempty"`
}

// lists reports whether a namespace is among the switched ones.
func (s *State) lists(namespace string) bool { return slices.Contains(s.Namespaces, namespace) }

// has reports whether the file lists a step.
func (s *State) has(step string) bool {
	return slices.ContainsFunc(s.Steps, func(n Note) bool { return n.Step == step })
}

// journal is a run's state file with its content.
type journal struct {
	State
	// kept is the content that an earlier run left, or nil.
	kept *State
	file *file
	dry  bool
}

// openJournal locks the state file of a switch. Close it after use.
func openJournal(o *Options, kind string, link links.Link) (*journal, error) {
	j := &journal{dry: o.DryRun, State: State{
		Format: stateFormat, Kind: kind, Began: now(), Records: map[string]primacy.Record{},
		From: Party{Cluster: link.From.ID}, To: Party{link.To.ID, o.To.Nodes()},
	}}
	if o.From != nil {
		j.From.Nodes = o.From.Nodes()
	}
	path := cmp.Or(o.File, fmt.Sprintf("zankv-%s-%s-%s.json", kind, link.From.ID, link.To.ID))
	var err error
	if j.file, j.kept, err = openFile(path, o.DryRun); err != nil {
		return nil, err
	}
	if k := j.kept; k != nil && (k.Kind != kind || k.From.Cluster != link.From.ID || k.To.Cluster != link.To.ID) {
		j.file.close()
		return nil, failure.New(failure.Invalid, "name another file with --state",
			"%s is the state of a %s from %s to %s", path, k.Kind, k.From.Cluster, k.To.Cluster)
	}
	return j, nil
}

// note records that a step is finished. It doesn't write the file, because clients may be waiting.
func (j *journal) note(step, found string) {
	j.Steps = slices.DeleteFunc(j.Steps, func(n Note) bool { return n.Step == step })
	j.Steps = append(j.Steps, Note{step, now(), found})
}

// save writes the state file, except in a dry run.
func (j *journal) save() error {
	if j.dry {
		return nil
	}
	return j.file.write(&j.State)
}

// file is the state file. A lock file beside it keeps other processes out.
type file struct {
	path string
	lock *os.File
}

// openFile locks a state file and reads it. The state is nil if there is no file. A dry run takes
// no lock.
func openFile(path string, dry bool) (*file, *State, error) {
	f := &file{path: path}
	if !dry {
		if err := f.acquire(); err != nil {
			return nil, nil, err
		}
	}
	s, err := f.read()
	if err != nil {
		f.close()
		return nil, nil, err
	}
	return f, s, nil
}

// acquire locks the lock file. The previous holder removes its lock file when it ends, so a lock
// counts only if the locked file still has this name.
func (f *file) acquire() error {
	for {
		lock, err := filelock.Open(f.path + ".lock")
		if errors.Is(err, filelock.ErrHeld) {
			return failure.New(failure.Conflict, "wait until it ends", "another run holds %s.lock", f.path)
		} else if err != nil {
			return fmt.Errorf("the state of the switch: %w", err)
		}
		mine, err := lock.Stat()
		if err != nil {
			lock.Close()
			return fmt.Errorf("the state of the switch: %w", err)
		}
		if named, err := os.Stat(lock.Name()); err == nil && os.SameFile(mine, named) {
			f.lock = lock
			return nil
		}
		lock.Close()
	}
}

func (f *file) close() {
	if f.lock != nil {
		_ = os.Remove(f.lock.Name()) // a file that stays does no harm
		f.lock.Close()
	}
}

func (f *file) read() (*State, error) {
	b, err := durable.ReadSealed(f.path)
	if err == nil {
		b, err = textfile.Clean(b)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, failure.New(failure.Invalid, "name another file with --state, or move this one away",
			"the state of the switch, %s: %w", f.path, err)
	}
	var s State
	switch err := json.Unmarshal(b, &s); {
	case err != nil:
		return nil, failure.New(failure.Invalid, "name another file with --state, or move this one away",
			"%s isn't the state file of a switch: %w", f.path, err)
	case s.Format != stateFormat:
		return nil, failure.New(failure.Invalid, "name another file with --state, or move this one away",
			"%s has format %d, this program knows %d", f.path, s.Format, stateFormat)
	}
	return &s, nil
}

// write replaces the state file durably.
func (f *file) write(s *State) error {
	b, err := json.MarshalIndent(s, "", "  ")
	if err == nil {
		err = durable.ReplacePrivate(f.path, ".next", durable.Content(durable.Seal(b)))
	}
	if err != nil {
		return fmt.Errorf("the state of the switch: %w", err)
	}
	return nil
}
