package command

import (
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// keyOperations are the commands that rename, copy or list keys, and FLUSHALL.
var keyOperations = []*Spec{
	{Name: "rename", Syntax: "key newkey",
		Effect:   ReplacesKey | MovesData,
		Notifies: keyevent.Naming{Change: "rename_to", Class: keyevent.Generic, Moves: true, Replaces: true},
		Arity:    3, Flags: Write, FirstKey: 1, LastKey: 2, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.rename(true) },
		KeySpecs: []KeySpec{{Access: popAccess, Index: 1}, {Access: storeAccess, Index: 2}},
		Summary:  "Gives a key another name, in the place of a key that has it.", Since: "1.0.0", Group: "generic", Complexity: "O(N), N being the number of elements"},
	{Name: "renamenx", Syntax: "key newkey",
		Effect: MovesData, Notifies: keyevent.Naming{Change: "rename_to", Class: keyevent.Generic, Moves: true},
		Arity: 3, Flags: Write | Fast, FirstKey: 1, LastKey: 2, KeyStep: 1, Scope: ScopeKeys, Run: func(c *Context) error { return c.rename(false) },
		KeySpecs: []KeySpec{{Access: popAccess, Index: 1}, {Access: "OW insert", Index: 2}},
		Summary:  "Gives a key another name, unless a key has it.", Since: "1.0.0", Group: "generic", Complexity: "O(N), N being the number of elements"},
	{Name: "copy", Syntax: "source destination [DB destination-db] [REPLACE]",
		Arity: -3, Flags: Write | DenyOOM, FirstKey: 1, LastKey: 2, KeyStep: 1, Scope: ScopeKeys, Run: runCopy,
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "copy_to", Class: keyevent.Generic, Replaces: true},
		KeySpecs: []KeySpec{{Access: readAccess, Index: 1}, {Access: storeAccess, Index: 2}},
		Summary:  "Copies a key's value and expiry to another key.", Since: "6.2.0", Group: "generic", Complexity: "O(N), N being the number of elements"},
	{Name: "keys", Syntax: "pattern",
		Arity: 2, Flags: ReadOnly, Scope: ScopeNamespace, Gather: GatherConcat, Run: runKeys,
		Categories: []string{"keyspace", "dangerous"}, Tips: []string{"request_policy:all_shards", "nondeterministic_output_order"},
		Summary: "Returns the keys that match a pattern.", Since: "1.0.0", Group: "generic", Complexity: "O(N), N being the number of keys that begin as the pattern does"},
	{Name: "flushall", Syntax: "[async=(ASYNC@4.0.0|SYNC@6.2.0)]",
		Arity: -1, Flags: Write | Barrier, Scope: ScopeNamespace, Gather: GatherOK, Run: runFlushDB,
		Effect: ReplacesKey | Flushes, Notifies: keyevent.Naming{Silent: true},
		BeginsAgain: countsNothing,
		Categories:  []string{"keyspace", "dangerous"}, Tips: []string{"request_policy:all_shards", "response_policy:all_succeeded"},
		Summary: "Removes all keys of the namespace.", Since: "1.0.0", Group: "server", Complexity: "O(1), or O(N) for N keys in a namespace that replicates"},
}

const errInt32 = "ERR value is out of range, value must between -2147483648 and 2147483647"

// rename moves a key's content and its expiry.
func (c *Context) rename(overwrite bool) error {
	from, to := c.Args[1], c.Args[2]
	r, err := c.look(from)
	switch {
	case err != nil:
		return err
	case !r.live:
		c.Reply.Error(ErrNoKey)
		return nil
	case string(from) == string(to):
		c.renamed(overwrite, overwrite)
		return nil
	}
	w, ok, err := c.readWhole(from, r)
	if !ok {
		return err
	}
	target, err := c.look(to)
	if err != nil {
		return err
	}
	if target.live && !overwrite {
		c.renamed(overwrite, false)
		return nil
	}
	c.emitWhole(to, target, &w, w.ExpireAt)
	if r, err = c.look(from); err != nil {
		return err
	}
	c.emitDel(from, r)
	c.renamed(overwrite, true)
	return nil
}

// renamed replies OK to RENAME, and to RENAMENX whether the key was renamed.
func (c *Context) renamed(overwrite, done bool) {
	switch {
	case overwrite:
		c.Reply.OK()
	case done:
		c.Reply.Int(1)
	default:
		c.Reply.Int(0)
	}
}

func runCopy(c *Context) error {
	replace, ok := c.copyOptions()
	if !ok {
		return nil
	}
	from, to := c.Args[1], c.Args[2]
	if string(from) == string(to) {
		c.Reply.Error(ErrSameObject)
		return nil
	}
	r, err := c.look(from)
	if err != nil || !r.live {
		c.Reply.Int(0)
		return err
	}
	w, ok, err := c.readWhole(from, r)
	if !ok {
		return err
	}
	target, err := c.look(to)
	if err != nil {
		return err
	}
	if target.live && !replace {
		c.Reply.Int(0)
		return nil
	}
	c.emitWhole(to, target, &w, w.ExpireAt)
	c.Reply.Int(1)
	return nil
}

// copyOptions parses COPY's options. The copy has to be in the same database.
func (c *Context) copyOptions() (replace, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch {
		case equalFold(c.Args[i], "replace"):
			replace = true
		case equalFold(c.Args[i], "db") && i+1 < len(c.Args):
			i++
			db, ok := c.intArg(i)
			switch {
			case !ok || db < math.MinInt32 || db > math.MaxInt32:
				return false, c.refuse(ok, errInt32)
			case db < 0 || db >= database.Count:
				return false, c.refuse(true, ErrDBIndex)
			case db != int64(c.Database):
				return false, c.refuse(true, errCopyAway)
			}
		default:
			c.Reply.Error(ErrSyntax)
			return false, false
		}
	}
	return replace, true
}

// runKeys replies the keys of a partition that match. It reads only the keys that begin with the
// pattern's literal prefix.
func runKeys(c *Context) error {
	pattern, limit := c.Args[1], c.limits().Keys
	var found [][]byte
	looked, size := 0, 0
	err := c.View.Keys(withPrefix(Range{}, glob.Prefix(pattern)), func(key []byte, m *event.Meta) bool {
		if looked++; looked > limit || size > c.limits().Event {
			return false
		}
		if !m.Expired(c.Now) && glob.Selects(pattern, key) {
			found = append(found, c.hold(key))
			size += len(key)
			return c.mayHold(key)
		}
		return true
	})
	if err != nil {
		return err
	}
	if looked > limit || size > c.limits().Event {
		c.Reply.Error(fmt.Sprintf("ERR KEYS would look at more than %d keys of a partition (max_keys) or reply more than %d bytes: use SCAN, or a pattern with a longer beginning", limit, c.limits().Event))
		return nil
	}
	c.Reply.Array(len(found))
	for _, key := range found {
		c.Reply.Bulk(key)
	}
	return nil
}
