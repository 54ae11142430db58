package undo

import (
	"cmp"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/conflict"
)

// These sets add the effects that imply another one.
const (
	updating = command.UpdatesElements | command.AddsToElement | command.SetsFieldExpiry
	thorough = command.LogsAllElements | command.AddsToElement
	joint    = command.WritesKeysRead | command.MovesData
)

// has reports whether a mutation's command has one of some effects. Only that tells whether the mutation depended on
// the old content.
func has(m *event.Mutation, effects command.Effect) bool {
	if m.Command == conflict.TakeoverCommand {
		return effects&(command.ReplacesKey|command.CopiesKey) != 0
	}
	return effects&command.EffectOf(m.Command) != 0
}

// borrowing has the commands that read keys which the log doesn't name.
var borrowing = sync.OnceValue(func() map[string]bool {
	all := map[string]bool{}
	for _, s := range command.All() {
		several := s.FirstKey != s.LastKey || s.NumKeys != 0 || s.MoreKeys != nil
		if several && s.Effect&(command.SeparateKeys|joint) == 0 {
			all[s.Name] = true
		}
	}
	return all
})

// kinds is a set of types, as clients see them.
type kinds uint32

const allKinds = ^kinds(0)

func kindsOf(m *event.Mutation) kinds {
	switch kind := kindOf(m.Type); kind {
	case event.TypeNone:
		return allKinds
	case event.TypeSet: // ZUNIONSTORE reads sets too
		return 1 << event.TypeZSet
	default:
		return 1 << kind
	}
}

// borrowedKinds returns the types of the further keys that a mutation's command may have read.
func borrowedKinds(m *event.Mutation) kinds {
	switch {
	case !borrowing()[m.Command]:
		return 0
	case m.Command == "sort" || m.Op == event.OpDel:
		return allKinds
	}
	return kindsOf(m)
}

func (c *change) by(effects command.Effect) bool { return has(c.Mutation, effects) }

// name returns a word for the change's command.
func (c *change) name() string { return term.Plain(cmp.Or(c.Command, c.Op.String())) }

// replaces reports whether the client meant the whole key. An LTRIM may be logged as a del too, and an HSET of an
// expired key as a whole write.
func (c *change) replaces() bool {
	return c.Op == event.OpRange || c.WritesWhole() && c.by(command.ReplacesKey)
}

// moves reports whether the change is the removal by a moving command.
func (c *change) moves() bool {
	return c.by(command.MovesData) && (c.Op == event.OpDel || c.Op.Removes())
}
