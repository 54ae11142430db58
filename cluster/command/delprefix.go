package command

import (
	"encoding/binary"

	"github.com/zankv/zankv/cluster/command/keyevent"
)

// DelPrefix removes all keys that begin with a prefix. Its Run is for transactions and scripts, where
// all changes go into one event. Otherwise the front end runs it in steps (see RangeStep).
var DelPrefix = &Spec{Name: "delprefix", Syntax: "prefix",
	Arity: 2, Flags: Write | Barrier, Scope: ScopeNamespace, Gather: GatherSum, Run: runDelPrefix,
	Effect: ReplacesKey | Flushes, Notifies: keyevent.Naming{Silent: true},
	Categories: []string{"keyspace", "dangerous"},
	Tips:       []string{"request_policy:all_shards", "response_policy:agg_sum"},
	Summary:    "Removes all keys that begin with a prefix.", Since: "1.0.0", Group: "generic",
	Complexity: "O(N) for N keys that are removed"}

const errEmptyPrefix = "ERR the prefix is empty: FLUSHDB removes all keys"

// PrefixRange returns the range of the keys that begin with a prefix. An empty end is after all keys.
// If problem isn't empty, it is the error to reply.
func PrefixRange(prefix []byte, limits *Limits) (start, end []byte, problem string) {
	switch {
	case len(prefix) == 0:
		return nil, nil, errEmptyPrefix
	case len(prefix) > limits.Key:
		return nil, nil, ErrKeySize
	}
	return prefix, prefixEnd(prefix), ""
}

// runDelPrefix removes a page of keys. More has the number removed so far in 8 bytes, and the next key.
func runDelPrefix(c *Context) error {
	c.More = nil
	from, end, problem := PrefixRange(c.Args[1], c.limits())
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	var removed int64
	if c.Resume != nil {
		removed, from = int64(binary.LittleEndian.Uint64(c.Resume)), c.Resume[8:]
	}
	n, next, err := c.deleteKeys(from, end, flushPageKeys)
	if err != nil {
		return err
	}
	if removed += n; next != nil {
		c.More = append(binary.LittleEndian.AppendUint64(nil, uint64(removed)), next...)
	}
	c.Reply.Int(removed)
	return nil
}
