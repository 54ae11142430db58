package command

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// WatchRead is the read with which a partition's leader answers WATCH. It replies an array with a
// token for each key, for Watch.Token. Clients can't call it, because it isn't in the table of
// commands.
var WatchRead = &Spec{
	Name: "watch", Arity: -2, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: -1, KeyStep: 1, Scope: ScopeKeys, Gather: GatherArray, Run: runWatch,
}

// Watcher is the View of a partition's leader. It knows the writes that a key's state doesn't show: touches, and
// mutations for which EscapesToken holds. With any other View, WATCH misses them.
type Watcher interface {
	// WatchTerm returns the leader's term. A token of another term never holds.
	WatchTerm() uint64
	// Watch returns a number for WrittenSince.
	Watch(key []byte) uint64
	// WrittenSince reports whether the key may have had such a write since Watch returned the number.
	WrittenSince(key []byte, number uint64) bool
}

// Modifies reports whether a mutation or a touch fails the transactions that watch its key. As in Redis, a stream's
// groups and its last id don't count. The key's state alone decides about expiry and range deletes.
func Modifies(m *event.Mutation) bool {
	if m.Op != event.OpXSet {
		return m.Op != event.OpExpire && m.Op != event.OpRange
	}
	isEntry := func(e event.Element) bool {
		_, ok := event.ParseSub(e.Sub)
		return ok
	}
	return m.Whole || m.Command == "xadd" || slices.ContainsFunc(m.Elements, isEntry) // XADD may trim its own entry
}

// EscapesToken reports whether a mutation at the time now modifies a key, and may yet leave the same state in a token.
// A created key may be removed again, another cluster's element may be older than its key, and the token of a stream
// has no version.
func EscapesToken(m *event.Mutation, now int64) bool {
	creates := !m.Before.Exists || m.Before.ExpireAt != 0 && m.Before.ExpireAt <= now
	older := m.Op.OnElements() && m.KeyVersion != m.Version
	return (creates || older || m.Type == event.TypeStream) && Modifies(m)
}

func runWatch(c *Context) error {
	c.Reply.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		token, err := c.watchedState(c.text[:0], key)
		if err != nil {
			return err
		}
		number := uint64(0)
		if w, ok := c.View.(Watcher); ok {
			number = w.Watch(key)
		}
		c.text = binary.LittleEndian.AppendUint64(token, number)
		c.Reply.Bulk(c.text)
	}
	return nil
}

// WatchHolds reports whether a key wasn't written since WATCH returned its token. If that is
// uncertain, it counts as written. So does a key that has expired since then. WatchHolds
// doesn't use Args, Spec and Reply.
func (c *Context) WatchHolds(w *Watch) (bool, error) {
	state, err := c.watchedState(c.text[:0], w.Key)
	if err != nil {
		return false, err
	}
	c.text = state
	number, same := bytes.CutPrefix(w.Token, state)
	if !same || len(number) != 8 {
		return false, nil
	}
	watcher, ok := c.View.(Watcher)
	return !ok || !watcher.WrittenSince(w.Key, binary.LittleEndian.Uint64(number)), nil
}

// watchedState appends a key's state. A token is that state, and 8 bytes with the number from Watcher.Watch.
//
//	0   8  the leader's term
//	8   1  the key's type; 0 if it is absent, and the state ends here
//	9   8  generation
//	17 12  version of the expiry: time, cluster; a stream's state ends here
//	29  8  count
//	37 12  version
//
// All numbers are little-endian. The format has no version, because only the leader that made a token reads it.
func (c *Context) watchedState(dst, key []byte) ([]byte, error) {
	r, err := c.look(key)
	if err != nil {
		return dst, err
	}
	term := uint64(0)
	if w, ok := c.View.(Watcher); ok {
		term = w.WatchTerm()
	}
	dst = binary.LittleEndian.AppendUint64(dst, term)
	if !r.live {
		return append(dst, byte(event.TypeNone)), nil
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, byte(r.Type)), r.Generation)
	if dst = appendVersion(dst, r.ExpiryVersion); r.Type == event.TypeStream {
		return dst, nil
	}
	return appendVersion(binary.LittleEndian.AppendUint64(dst, r.Count), r.Version), nil
}

func appendVersion(dst []byte, v event.Version) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(v.Time))
	return binary.LittleEndian.AppendUint32(dst, uint32(v.Cluster))
}
