package apply

import (
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/command"
)

// patchScript gets whether it may create the key, and steps. A step is the number of its guards, the guards, and a
// command. A guard is a command and its expected reply: = and a text, # and a number, or - for none. Each command
// follows the number of its words.
//
// The script returns {} if the key is gone or has another type. Otherwise it returns 1, and then the indexes of the
// steps that it has skipped, because one of their guards failed.
const patchScript = command.DeclaredKeysOnly + `local i, step, reply = 2, 0, {1}
local function run(call) local n = ARGV[i]; i = i + n + 1; return call(unpack(ARGV, i - n, i - 1)) end
if ARGV[1] == '0' and redis.call('EXISTS', KEYS[1]) == 0 then return {} end
while ARGV[i] do
  local guards, holds = ARGV[i], true
  i = i + 1
  for _ = 1, guards do
    local got = run(redis.pcall)
    if type(got) == 'table' then
      if got.err then return got.err:find('WRONGTYPE') and {} or got end
      got = got[1]
    end
    local form, want = ARGV[i]:sub(1, 1), ARGV[i]:sub(2)
    if form == '#' then got, want = tonumber(got), tonumber(want) elseif form == '-' then want = false end
    holds, i = holds and got == want, i + 1
  end
  if holds then run(redis.call) else i, reply[#reply + 1] = i + ARGV[i] + 1, step end
  step = step + 1
end
return reply`

// guard is a command, and the reply that patchScript expects.
type guard struct {
	*Command
	reply string
}

// step has the guards of one command of a patch. element is nil for the key's expiry.
type step struct {
	guards  []guard
	element *plan.ElementChange
}

// patchChange returns the change that makes a patch.
func patchChange(key []byte, p *plan.Patch, creates bool) *Change {
	c := &Change{Key: key, Lost: &Content{}, patch: p, creates: creates}
	addElements := func(removals bool) {
		for i := range p.Elements {
			if e := &p.Elements[i]; (e.States[plan.After] == nil) == removals {
				c.steps = append(c.steps, step{elementGuards(p.Type, key, e.Name, e.States[plan.Before]), e})
				c.Commands = append(c.Commands, elementWrite(p.Type, key, e.Name, e.States[plan.After]))
			}
		}
	}
	// Only a key with elements has an expiry. So the writes come first, and the removals last.
	if addElements(false); p.Expiry != nil {
		before := guard{NewCommand("PEXPIRETIME", key), expiryReply(fmt.Sprint(p.Expiry[plan.Before]))}
		write := NewCommand("PEXPIREAT", key, fmt.Sprint(p.Expiry[plan.After]))
		if p.Expiry[plan.After] == 0 {
			write = NewCommand("PERSIST", key)
		}
		c.steps, c.Commands = append(c.steps, step{guards: []guard{before}}), append(c.Commands, write)
	}
	addElements(true)
	return c
}

func expiryReply(at string) string {
	if at == "0" {
		return "#-1"
	}
	return "#" + at
}

func elementGuards(t event.Type, key, name []byte, e *plan.Element) []guard {
	switch {
	case t == event.TypeSet && e == nil:
		return []guard{{NewCommand("SISMEMBER", key, name), "#0"}}
	case t == event.TypeSet:
		return []guard{{NewCommand("SISMEMBER", key, name), "#1"}}
	case t == event.TypeZSet && e == nil:
		return []guard{{NewCommand("ZSCORE", key, name), "-"}}
	case t == event.TypeZSet:
		return []guard{{NewCommand("ZSCORE", key, name), "#" + e.Score}}
	case e == nil:
		return []guard{{NewCommand("HGET", key, name), "-"}}
	}
	return []guard{
		{NewCommand("HGET", key, name), "=" + string(e.Value)},
		{NewCommand("HPEXPIRETIME", key, "FIELDS", "1", name), expiryReply(e.Score)},
	}
}

func elementWrite(t event.Type, key, name []byte, e *plan.Element) *Command {
	switch {
	case e == nil:
		return NewCommand(strings.ToUpper(t.RemoveOp().String()), key, name)
	case t == event.TypeSet:
		return NewCommand("SADD", key, name)
	case t == event.TypeZSet:
		return NewCommand("ZADD", key, e.Score, name)
	case e.Score == "0":
		return NewCommand("HSET", key, name, e.Value)
	}
	return NewCommand("HSETEX", key, "PXAT", e.Score, "FIELDS", "1", name, e.Value)
}

// patchCall is Change.call for a patch.
func (c *Change) patchCall() []any {
	args := []any{"EVAL", patchScript, 1, c.Key, c.creates}
	for i, s := range c.steps {
		args = append(args, len(s.guards))
		for _, g := range s.guards {
			args = append(appendCounted(args, g.Command), g.reply)
		}
		args = appendCounted(args, c.Commands[i])
	}
	return args
}

// dropSteps takes the steps that patchScript has skipped out of the change's patch, and counts them.
func (c *Change) dropSteps(indexes []any) {
	skipped := map[any]bool{}
	for _, index := range indexes {
		skipped[index] = true
	}
	made := &plan.Patch{Type: c.patch.Type}
	for i, s := range c.steps {
		switch done := !skipped[int64(i)]; {
		case done && s.element == nil:
			made.Expiry = c.patch.Expiry
		case done:
			made.Elements = append(made.Elements, *s.element)
		case s.element == nil:
			c.yielded.expiry = true
		case made.Type != event.TypeSet: // a member has two states, so the client has written the wanted one
			c.yielded.elements++
		}
	}
	c.patch = made
}
