package switchover

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/failure"
)

// State is the content of a switch's state file. It is JSON, so that people can read it, but nobody
// should edit it.
type State struct {
	Format     int      `json:"format"` // stateFormat
	Kind       string   `json:"kind"`   // kindPlanned or kindUnplanned
	From       Party    `json:"from"`
	To         Party    `json:"to"`
	Namespaces []string `json:"namespaces"`
	Began      string   `json:"began"`
	// Steps are the steps that were begun, in order. A step without At isn't finished.
	Steps []Note `json:"steps"`
	// Closed are the positions at which From was closed to clients, and Targets its last events
	// then, by namespace and partition.
	Closed  map[string][]string `json:"closed,omitempty"`
	Targets map[string][]string `json:"targets,omitempty"`
	// Paused are From's changefeeds that an earlier release paused, Resumed those of To that the
	// switch resumed.
	Paused  []string `json:"paused,omitempty"`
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

// Note is a step that was begun.
type Note struct {
	Step  string `json:"step"`
	At    string `json:"at,omitempty"` // when it was finished
	Found string `json:"found,omitempty"`
}

// lists reports whether a namespace is among the switched ones.
func (s *State) lists(namespace string) bool { return slices.Contains(s.Namespaces, namespace) }

// begun returns the record of a step, or nil if the step wasn't begun.
func (s *State) begun(step string) *Note {
	if i := slices.IndexFunc(s.Steps, func(n Note) bool { return n.Step == step }); i >= 0 {
		return &s.Steps[i]
	}
	return nil
}

// done returns the record of a finished step, or nil if the step isn't finished.
func (s *State) done(step string) *Note {
	if n := s.begun(step); n != nil && n.At != "" {
		return n
	}
	return nil
}

// begin records that a step may be partly done from here on.
func (r *Run) begin(step string) error {
	if r.DryRun || r.state.begun(step) != nil {
		return nil
	}
	r.state.Steps = append(r.state.Steps, Note{Step: step})
	return r.save()
}

// note records that a step is finished. While clients wait, it leaves writing that to the next step
// that needs it.
func (r *Run) note(step, found string) error {
	n := r.state.begun(step)
	if n == nil {
		r.state.Steps = append(r.state.Steps, Note{Step: step})
		n = &r.state.Steps[len(r.state.Steps)-1]
	}
	n.At, n.Found = now(), found
	if r.state.Kind == kindPlanned && r.state.begun(stepStop) != nil && step != stepOpen {
		return nil
	}
	return r.save()
}

// forget removes the record of a step.
func (r *Run) forget(step string) error {
	r.state.Steps = slices.DeleteFunc(r.state.Steps, func(n Note) bool { return n.Step == step })
	return r.save()
}

// save writes the state file, except in a dry run.
func (r *Run) save() error {
	if r.DryRun {
		return nil
	}
	return r.file.write(r.state)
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
		lock, err := os.OpenFile(f.path+".lock", os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			return fmt.Errorf("the state of the switch: %w", err)
		}
		if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
			lock.Close()
			return failure.New(failure.Conflict, "wait until it ends", "another run holds %s.lock: %w", f.path, err)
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
	b, err := textfile.Read(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the state of the switch: %w", err)
	}
	var s State
	switch err := json.Unmarshal(b, &s); {
	case err != nil:
		return nil, failure.New(failure.Invalid, "name another file with --state, or move this one away; an "+
			"unfinished switch can't be resumed without it",
			"%s isn't the state file of a switch: %w", f.path, err)
	case s.Format != stateFormat:
		return nil, failure.New(failure.Invalid, "resume with the release that wrote it",
			"%s has format %d, this program knows %d", f.path, s.Format, stateFormat)
	}
	return &s, nil
}

// write replaces the state file durably, because the next step relies on it.
func (f *file) write(s *State) error {
	b, err := json.MarshalIndent(s, "", "  ")
	if err == nil {
		err = durable.ReplacePrivate(f.path, ".next", durable.Content(append(b, '\n')))
	}
	if err != nil {
		return fmt.Errorf("the state of the switch: %w", err)
	}
	return nil
}
