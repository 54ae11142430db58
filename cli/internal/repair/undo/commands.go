package undo

import (
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// A mutation is an effect. Only its command's name tells whether that effect depended on the old value.
var (
	// replacing commands write or remove a key whatever it held. So do those that end in "store" or "clear".
	replacing = strings.Fields(`del unlink getdel delex delifeq flushdb flushall delprefix getex json.del json.forget
		rename renamenx copy move restore sort bitop georadius georadiusbymember ` + conflict.TakeoverCommand)
	// counting commands add to an element.
	counting = strings.Fields("hincrby hincrbyfloat zincrby")
	// timing commands change a field's expiry, and write its value again.
	timing = strings.Fields("hexpire hpexpire hexpireat hpexpireat hpersist hgetex")
	// ranking commands remove members because of their scores.
	ranking = strings.Fields("zremrangebyscore zremrangebyrank zpopmin zpopmax bzpopmin bzpopmax zmpop bzmpop")
	// moving commands write the data that they remove into another key.
	moving = strings.Fields("rename renamenx move smove lmove blmove rpoplpush brpoplpush")
	// copying commands write a whole key that was read somewhere, perhaps with its damage. apply is one of them.
	copying = []string{"restore", conflict.TakeoverCommand}
	// documenting commands replace a JSON document, and keep its expiry.
	documenting = strings.Fields("json.set json.mset")
	// keeping commands have the option KEEPTTL.
	keeping = strings.Fields("set msetex")
)

func (c *change) by(commands []string) bool { return slices.Contains(commands, c.Command) }

// replaces reports whether the client meant the whole key. An LTRIM may be logged as a del too, and an HSET of an
// expired key as a whole write.
func (c *change) replaces() bool {
	switch {
	case c.Op == event.OpRange || c.Op == event.OpSet:
		return c.Command != "json.merge"
	case c.Op == event.OpDel && strings.Contains(c.Command, "expire"):
		return true
	}
	return c.WritesWhole() &&
		(c.by(replacing) || strings.HasSuffix(c.Command, "store") || strings.HasSuffix(c.Command, "clear"))
}

// moves reports whether the change is the removal by a moving command.
func (c *change) moves() bool { return c.by(moving) && (c.Op == event.OpDel || c.Op.Removes()) }
