package partition

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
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
	var problem string
	err := s.eval.applier.store.Own(event.OwnLibrary, func(id, code []byte) bool {
		all[string(id)], problem = script.NewLibrary(string(code))
		return problem == ""
	})
	if err == nil && problem != "" {
		err = fmt.Errorf("a stored library of functions can't be loaded: %s", problem)
	}
	if err != nil {
		return nil, err
	}
	s.eval.memo.libraries = all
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
	return s.revertible(c.Reply, func() error { return all.Call(c, s) })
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
	all.Answer(c, func(name, code string) {
		if mode&command.Yield != 0 {
			code = ""
		}
		s.change(event.OwnLibrary, name, code)
		s.eval.memo.librariesChanged = true
	})
	return nil
}
