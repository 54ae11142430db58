package apply

import (
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// patchScript gets the number of guards, the guards, and commands. Each command follows the number of its words. A
// guard is a command and its expected reply: = and a text, # and a number, or - for none. It returns {} if one fails.
const patchScript = command.DeclaredKeysOnly + `local i = 2
local function run(call) local n = ARGV[i]; i = i + n + 1; return call(unpack(ARGV, i - n, i - 1)) end
for _ = 1, ARGV[1] do
  local got = run(redis.pcall)
  if type(got) == 'table' then
    if got.err then return got.err:find('WRONGTYPE') and {} or got end
    got = got[1]
  end
  local form, want = ARGV[i]:sub(1, 1), ARGV[i]:sub(2)
  if form == '#' then got, want = tonumber(got), tonumber(want) elseif form == '-' then want = false end
  if got ~= want then return {} end
  i = i + 1
end
while ARGV[i] do run(redis.call) end
return {1}`

// guard is a command, and the reply that patchScript expects.
type guard struct {
	*Command
	reply string
}

// remainder returns the part of a patch that a content still needs, or nil if the content contradicts it. created
// counts the elements that it leaves out, because the patch adds them and a client has been first.
func (c *Content) remainder(p *plan.Patch) (rest *plan.Patch, created int) {
	v, err := rdb.Decode(c.Dump, MaxPayload)
	if err != nil || v.Type != p.Type {
		return nil, 0
	}
	has := make(map[string]*plan.Element, len(p.Elements))
	for _, e := range p.Elements {
		has[string(e.Name)] = nil
	}
	for _, item := range v.Items {
		if _, wanted := has[string(item.Name)]; wanted {
			has[string(item.Name)] = plan.NewElement(item.Value, item.Score)
		}
	}
	rest = &plan.Patch{Type: p.Type}
	if p.Expiry != nil && p.Expiry[plan.After] != c.ExpireAt {
		if rest.Expiry = p.Expiry; p.Expiry[plan.Before] != c.ExpireAt {
			return nil, 0
		}
	}
	for _, e := range p.Elements {
		switch present := has[string(e.Name)]; {
		case e.States[plan.After].Equal(present):
		case e.States[plan.Before].Equal(present):
			rest.Elements = append(rest.Elements, e)
		case e.States[plan.Before] == nil:
			created++
		default:
			return nil, 0
		}
	}
	return rest, created
}

// patchChange returns the change that makes a patch.
func patchChange(key []byte, p *plan.Patch) *Change {
	c := &Change{Key: key, Lost: &Content{}, patch: p, guards: []guard{{NewCommand("EXISTS", key), "#1"}}}
	var removals []*Command // they come last: a key that loses all its elements loses its expiry
	for _, e := range p.Elements {
		c.guards = append(c.guards, elementGuards(p.Type, key, e.Name, e.States[plan.Before])...)
		if next := e.States[plan.After]; next == nil {
			removals = append(removals, NewCommand(strings.ToUpper(p.Type.RemoveOp().String()), key, e.Name))
		} else {
			c.Commands = append(c.Commands, elementWrites(p.Type, key, e.Name, next)...)
		}
	}
	c.Commands = append(c.Commands, removals...)
	if p.Expiry != nil {
		c.guards = append(c.guards, guard{NewCommand("PEXPIRETIME", key), expiryReply(fmt.Sprint(p.Expiry[plan.Before]))})
		write := NewCommand("PEXPIREAT", key, fmt.Sprint(p.Expiry[plan.After]))
		if p.Expiry[plan.After] == 0 {
			write = NewCommand("PERSIST", key)
		}
		c.Commands = append(c.Commands, write)
	}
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

func elementWrites(t event.Type, key, name []byte, e *plan.Element) []*Command {
	switch {
	case t == event.TypeSet:
		return []*Command{NewCommand("SADD", key, name)}
	case t == event.TypeZSet:
		return []*Command{NewCommand("ZADD", key, e.Score, name)}
	case e.Score == "0":
		return []*Command{NewCommand("HSET", key, name, e.Value)}
	}
	return []*Command{NewCommand("HSETEX", key, "PXAT", e.Score, "FIELDS", "1", name, e.Value)}
}

// patchCall is Change.call for a patch.
func (c *Change) patchCall() []any {
	args := []any{"EVAL", patchScript, 1, c.Key, len(c.guards)}
	for _, g := range c.guards {
		args = append(appendCounted(args, g.Command), g.reply)
	}
	return appendCounted(args, c.Commands...)
}
