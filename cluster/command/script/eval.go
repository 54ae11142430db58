package script

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// DefaultMemory bounds the memory of a run.
const DefaultMemory = 256 << 20

// ErrLimit ends a script that needs too much time or memory. The errors that wrap it are replies.
var ErrLimit = errors.New("the script was ended and changed nothing")

// ErrClosed ends a script that needs to write while command.Context.Closed is set. It has changed nothing.
var ErrClosed = errors.New("script: the partition is closed to clients")

// Error texts of EVAL. They are Redis's.
const errReadOnlyCommand = "ERR Can not execute a script with write flag using *_ro command."

// Host evaluates the commands of a script.
type Host interface {
	// Run evaluates a command whose arguments have passed Spec.Check, and appends its reply. An error
	// ends the script, and Eval returns it. Run also answers INFO, LASTSAVE and PUBSUB.
	Run(spec *command.Spec, args [][]byte, reply *command.Reply) error
	// Refusal returns the error for a command that the client's user may not run, or "". called is false if
	// the script only asks.
	Refusal(spec *command.Spec, args [][]byte, called bool) (problem string)
	// Trace is told of each command that the script may call, before it runs. args are borrowed.
	Trace(args [][]byte)
	// Log takes a message of redis.log. The level is 0 for debug, up to 3 for a warning.
	Log(level int, text string)
	// Publish takes a message for the subscribers of a channel, and returns their number. An error ends
	// the script, and Eval returns it. The host copies the message.
	Publish(m command.Publication) (receivers int64, err error)
}

// Call describes one run of a script or function.
type Call struct {
	Keys, Args [][]byte
	// ReadOnly refuses commands that write.
	ReadOnly bool
	// Closed refuses them with the error of a Redis replica, which the script may catch.
	Closed bool
	// Now is the time for TIME, in ms since 1970. Random seeds math.random.
	Now    int64
	Random uint64
	// Database is the only one that the script may select.
	Database int
	Limits   *command.Limits
	Host     Host
	Reply    *command.Reply
	// Time and Memory bound the run; 0 means the time in Limits, and DefaultMemory.
	Time   time.Duration
	Memory uint64

	refused bool // Closed has refused a command
}

// endIfRefused calls run, and returns ErrClosed in place of a reply that passes on the refusal of a write. The
// client then gets the same error as for any other write, which may make it look for the primary.
func (c *Call) endIfRefused(run func(*Call) error) error {
	from := len(c.Reply.Buf)
	err := run(c)
	if err == nil && c.refused && bytes.HasPrefix(c.Reply.Buf[from:], []byte("-"+command.ErrReadOnly)) {
		c.Reply.Rewind(from)
		return ErrClosed
	}
	return err
}

func (c *Call) timeLimit() time.Duration { return cmp.Or(c.Time, c.Limits.ScriptTime()) }

func (c *Call) memoryLimit() uint64 { return withinShare(cmp.Or(c.Memory, DefaultMemory)) }

func (c *Call) memoryError() error {
	return fmt.Errorf("ERR the script needs more than %d MiB of memory: %w", c.memoryLimit()>>20, ErrLimit)
}

// newCall describes the run for the command of c. The host may use c for the script's commands.
func newCall(c *command.Context, keys, args [][]byte, noWrites bool, host Host) *Call {
	return &Call{
		Keys: keys, Args: args, ReadOnly: isReadOnly(c) || noWrites, Closed: c.Closed,
		Now: c.Now, Random: c.Random, Database: c.Database, Limits: c.Limits, Host: host, Reply: c.Reply,
	}
}

// isReadOnly reports whether the command is one of the variants that end in _RO.
func isReadOnly(c *command.Context) bool { return c.Spec.Flags&command.Write == 0 }

// Eval runs a script for EVAL or one of its variants, and appends its reply. A script's own error is
// a reply. If Eval returns an error, it appended nothing, and the caller has to undo what the script
// changed. Such an error is ErrClosed, wraps ErrLimit, comes from the Host, or is the Host's *panics.Panic.
func Eval(c *command.Context, s *Script, keys, args [][]byte, host Host) error {
	declaresWrites := s.Declared && !s.NoWrites
	if isReadOnly(c) && declaresWrites {
		c.Reply.Error(errReadOnlyCommand)
		return nil
	}
	if c.Closed && declaresWrites {
		return ErrClosed
	}
	m := takeMachine()
	defer returnMachine(m)
	return newCall(c, keys, args, s.NoWrites, host).endIfRefused(func(c *Call) error { return m.eval(s, c) })
}

func (m *machine) eval(s *Script, c *Call) error {
	failed, err := m.run(evalScript, s.id, s.code, c)
	if failed != nil {
		c.Reply.Error(failed.reply(s.SHA))
	}
	return err
}

// reply returns the error reply for the script or function with this name.
func (f *failure) reply(name string) string {
	if f.place == "" {
		return oneLine(f.text)
	}
	return oneLine(f.text + " script: " + name + ", on " + f.place + ".")
}

// oneLine makes a text fit into an error reply.
func oneLine(s string) string { return flat(strings.TrimRight(s, "\r\n")) }

// flat replaces line breaks, which would break the framing of a reply.
func flat(s string) string { return strings.NewReplacer("\r", " ", "\n", " ").Replace(s) }
