package apply

import (
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/command"
)

// Change is one atomic write of a key.
type Change struct {
	Key      []byte
	Commands []*Command
	// Old is the content that was read. The commands run only if the key still has it.
	Old Content
	// Probe stands for DUMP in that check if Old is TooLarge. Probed is its reply, as a text.
	Probe  *Command
	Probed []byte
	// Lost is the content that the undo file gets; nil for none.
	Lost *Content
	// Err is set by Write if the key wasn't written: ErrChanged, or the node's refusal.
	Err error

	whole *Content // the key's content afterwards; nil if the commands write only a part of the key
	keeps bool     // see Content.Keep; the commands are only shown
	// A change with a patch has a step for each command, in place of Old. The undo file gets the reversed patch.
	patch   *plan.Patch
	steps   []step
	creates bool    // the patch may find no key
	yielded yielded // set by Write
	line    int64   // the offset of its line in the undo file, or 0
}

// ErrChanged means that a client wrote the key after it was read.
var ErrChanged = errors.New("it was changed since")

// keepScript has no condition, so writers can't defeat it. ARGV[1] is the expiry that was read. It is preferred,
// because Lua's numbers round a very distant one.
const keepScript = command.DeclaredKeysOnly + `local k = KEYS[1]
local dump, at = redis.call('DUMP', k), math.max(redis.call('PEXPIRETIME', k), 0)
if not dump then redis.call('SET', k, '') return {redis.call('DEL', k)} end
return {redis.call('RESTORE', k, at == tonumber(ARGV[1]) and ARGV[1] or at, dump, 'REPLACE', 'ABSTTL')}`

// changeScript gets the expected expiry and SHA-1, whether to return the content afterwards, and commands, each
// after the number of its words. The SHA-1 is that of the first command's reply. It returns {} if the key has changed.
const changeScript = command.DeclaredKeysOnly + `local k, i = KEYS[1], 4
local function run() local n = ARGV[i]; i = i + n + 1; return redis.call(unpack(ARGV, i - n, i - 1)) end
local function expiry() return math.max(redis.call('PEXPIRETIME', k), 0) end
if redis.sha1hex(tostring(run() or '')) ~= ARGV[2] or expiry() ~= tonumber(ARGV[1]) then return {} end
while ARGV[i] do run() end
return ARGV[3] == '1' and {expiry(), redis.call('DUMP', k)} or {1}`

// Write saves what the changes give up, and then makes them in one round trip. undo may be nil. nil promises
// that each change is made unless it has an Err. A patch leaves out the registers that have changed.
func Write(ctx context.Context, client *redis.Client, undo *Undo, changes ...*Change) error {
	if err := undo.save(changes); err != nil {
		return fmt.Errorf("nothing was written, because the undo file failed: %w", err)
	}
	replies := pipeline(ctx, client, len(changes), func(i int) [][]any { return [][]any{changes[i].call()} })
	var failed error
	var narrowed []*Change
	for i, c := range changes {
		reply, err := replies[i].Slice()
		switch {
		case err == nil && len(reply) == 0:
			c.Err = ErrChanged
		case err == nil && c.patch != nil && len(reply) > 1:
			c.dropSteps(reply[1:])
			narrowed = append(narrowed, c)
		case err == nil && c.readsBack():
			at, _ := reply[0].(int64)
			c.whole = &Content{ExpireAt: at}
			if dump, ok := reply[len(reply)-1].(string); ok {
				c.whole.Dump = []byte(dump)
			}
			failed = cmp.Or(failed, undo.complete(c))
		case err == nil:
		case Closed(err):
			c.Err, failed = err, cmp.Or(failed, err)
		case refused(err) && strings.Contains(err.Error(), "NOPERM"):
			c.Err, failed = err, cmp.Or[error](failed, failure.New(failure.Refused,
				"let the user run EVAL, DUMP, RESTORE and the commands that read and write the key",
				"key %.80q: %w", c.Key, err))
		case refused(err) && exceedsLimit(err):
			c.Err = err
		default: // it may be written, so the undo file keeps its line
			failed = cmp.Or(failed, fmt.Errorf("write key %.80q: %w", c.Key, err))
		}
	}
	return cmp.Or(failed, undo.strike(changes), undo.narrow(narrowed))
}

// exceedsLimit reports whether a node has refused a write for its size, or has aborted its script.
func exceedsLimit(err error) bool {
	for _, words := range []string{"max_event_bytes", "max_value_bytes", "exceed", "the script was ended"} {
		if strings.Contains(err.Error(), words) {
			return true
		}
	}
	return false
}

// readsBack reports whether the undo file needs the content that the commands leave.
func (c *Change) readsBack() bool { return c.whole == nil && c.patch == nil && c.line != 0 }

// call returns the command that makes the change.
func (c *Change) call() []any {
	if c.patch != nil {
		return c.patchCall()
	}
	if c.keeps {
		return []any{"EVAL", keepScript, 1, c.Key, c.Old.ExpireAt}
	}
	probe, sum := NewCommand("DUMP", c.Key), sha1.Sum(c.Old.Dump)
	if c.Probe != nil {
		probe, sum = c.Probe, sha1.Sum(c.Probed)
	}
	args := []any{"EVAL", changeScript, 1, c.Key, c.Old.ExpireAt, hex.EncodeToString(sum[:]), c.readsBack()}
	return appendCounted(appendCounted(args, probe), c.Commands...)
}

// appendCounted appends commands as a script gets them.
func appendCounted(args []any, commands ...*Command) []any {
	for _, cmd := range commands {
		args = append(append(args, len(cmd.words)), cmd.Args()...)
	}
	return args
}

// Closed reports whether a write failed because clients may not write to the cluster.
func Closed(err error) bool {
	return err != nil && strings.Contains(err.Error(), "only allowing syncer write")
}
