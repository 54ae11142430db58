package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
)

// The libraries of functions are rows of each partition: event.OwnLibrary, with the name as id
// and the code as value. Commands that change them are barriers, so the rows are applied before
// anybody reads them again.

// libraries returns the libraries. The leader reads them once after each change.
func (s *scripts) libraries() (script.Libraries, error) {
	if s.eval.memo.libraries != nil {
		return s.eval.memo.libraries, nil
	}
	all := script.Libraries{}
	err := s.eval.applier.store.Own(event.OwnLibrary, func(id, code []byte) bool {
		all[string(id)] = s.eval.memo.former.Stored(string(code))
		return true
	})
	if err != nil {
		return nil, err
	}
	s.eval.memo.libraries, s.eval.memo.former = all, nil
	return all, nil
}

// Call implements command.Scripts.
func (s *scripts) Call(c *command.Context) error {
	all, err := s.libraries()
	if err != nil {
		return err
	}
	all, problem := s.visible(c.Spec, all)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	name := string(c.Args[1][:min(len(c.Args[1]), longKeyBytes)])
	c.Closed = s.req.Scripting.Closed
	return s.revertible(name, c.Reply, func() error { return all.Call(c, s) })
}

// Function implements command.Scripts.
func (s *scripts) Function(c *command.Context) error {
	all, err := s.libraries()
	if err != nil {
		return err
	}
	mode := s.req.Scripting.Mode
	if mode&command.Lend != 0 {
		s.lendLibraries(c.Reply, all)
		return nil
	}
	all, problem := s.visible(c.Spec, all)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	var changes []library.Library
	all.Answer(c, func(name, code string) {
		if mode&command.Yield != 0 {
			code = ""
		}
		changes = append(changes, library.Library{Name: name, Code: []byte(code)})
		s.eval.memo.changed = append(s.eval.memo.changed, name)
	})
	if len(changes) == 0 {
		return nil
	}
	s.eval.view.dirty = true
	return s.eval.peers.ChangeLibraries(&s.eval.proposer.open.Batch, changes)
}

// noteLibraries records the libraries that another cluster's barrier changes. Those whose code stays
// keep their variables.
func (m *memo) noteLibraries(b *batch) {
	for _, row := range b.ev.Own {
		if row.Kind != event.OwnLibrary {
			continue
		}
		if l := m.libraries[string(row.ID)]; l == nil || l.Code != string(row.Value) {
			m.changed = append(m.changed, string(row.ID))
		}
	}
}

// forgetLibraries has the next command read the libraries again. Those that haven't changed keep their
// variables, and aren't compiled again.
func (m *memo) forgetLibraries() {
	m.former = m.libraries
	for _, name := range m.changed {
		delete(m.former, name)
	}
	m.libraries, m.sharing, m.changed = nil, sharing{}, nil
}
