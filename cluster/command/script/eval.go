package script

import "github.com/zankv/zankv/cluster/command"

// Error texts of EVAL. They are Redis's.
const errReadOnlyCommand = "ERR Can not execute a script with write flag using *_ro command."

// Eval runs a script for EVAL or one of its variants, with the fields of c. The host may use c
// for the script's commands. Errors are those of Run.
func Eval(c *command.Context, s *Script, keys, args [][]byte, host Host) error {
	readOnly := c.Spec.Flags&command.Write == 0
	if readOnly && s.Declared && !s.NoWrites {
		c.Reply.Error(errReadOnlyCommand)
		return nil
	}
	return Run(&Call{
		Script: s, Keys: keys, Args: args, ReadOnly: readOnly || s.NoWrites,
		Now: c.Now, Random: c.Random, Database: c.Database, Limits: c.Limits, Host: host, Reply: c.Reply,
	})
}
