package undo

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/conflict"
)

// A mutation is an effect. Only its command's name tells whether that effect depended on the old content. A command
// that none of the first three lists has counts as reading its whole key.
var (
	// replacing commands write or remove a key whatever it held, unless they have an option such as NX.
	replacing = strings.Fields(`set setex psetex getset mset msetex plset json.set json.mset json.del json.forget
		del unlink getdel flushdb flushall delprefix rename copy restore sort bitop georadius georadiusbymember
		geosearchstore sdiffstore sinterstore sunionstore zdiffstore zinterstore zunionstore zrangestore
		bitclear hclear hmclear lclear lmclear sclear smclear zclear zmclear
		getex expire pexpire expireat pexpireat bexpire lexpire sexpire zexpire ` + conflict.TakeoverCommand)
	// overwriting commands write or remove elements whatever they held.
	overwriting = strings.Fields("hset hmset hdel hgetdel sadd srem smove zrem")
	// updating commands read only the elements that they write.
	updating = slices.Concat(counting, timing, strings.Fields("hsetnx hsetex zadd geoadd"))

	// counting commands add to an element.
	counting = strings.Fields("hincrby hincrbyfloat zincrby")
	// thorough commands log each element that they name. Others may skip those that they don't change.
	thorough = slices.Concat(counting, strings.Fields("hset hmset hsetnx"))
	// timing commands change a field's expiry, and write its value again.
	timing = strings.Fields("hexpire hpexpire hexpireat hpexpireat hpersist hgetex")
	// moving commands write the data that they remove into another key.
	moving = strings.Fields("rename renamenx move smove lmove blmove rpoplpush brpoplpush")
	// copying commands write a whole key that was read somewhere, perhaps with its damage. apply is one of them.
	copying = []string{"restore", conflict.TakeoverCommand}
	// documenting commands replace a JSON document, and keep its expiry.
	documenting = strings.Fields("json.set json.mset")
	// keeping commands have the option KEEPTTL.
	keeping = strings.Fields("set msetex")
)

// A command with several keys counts as reading keys that the log doesn't name, unless one of these lists has it.
var (
	// flushing commands name no keys.
	flushing = strings.Fields("flushdb flushall delprefix")
	// separate commands treat each key by itself.
	separate = strings.Fields("del unlink mset plset hmclear lmclear smclear zmclear xreadgroup")
	// joint commands write each key that they read.
	joint = slices.Concat(moving, strings.Fields("msetnx msetex json.mset"))
)

// borrowing has the commands that read keys which the log doesn't name.
var borrowing = sync.OnceValue(func() map[string]bool {
	all := map[string]bool{}
	for _, s := range command.All() {
		several := s.FirstKey != s.LastKey || s.NumKeys != 0 || s.MoreKeys != nil
		if several && !slices.Contains(separate, s.Name) && !slices.Contains(joint, s.Name) {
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

func (c *change) by(commands []string) bool { return slices.Contains(commands, c.Command) }

// name returns a word for the change's command.
func (c *change) name() string { return term.Plain(cmp.Or(c.Command, c.Op.String())) }

// replaces reports whether the client meant the whole key. An LTRIM may be logged as a del too, and an HSET of an
// expired key as a whole write.
func (c *change) replaces() bool { return c.Op == event.OpRange || c.WritesWhole() && c.by(replacing) }

// moves reports whether the change is the removal by a moving command.
func (c *change) moves() bool { return c.by(moving) && (c.Op == event.OpDel || c.Op.Removes()) }
