package resp

import (
	"bytes"
	"fmt"

	"github.com/zankv/zankv/cluster/command"
)

type watchedKey struct {
	ns        *Namespace
	partition int
	slot      int
	command.Watch
}

// watches are the keys that a client watches.
type watches struct {
	keys  []watchedKey
	names map[string]struct{} // the same keys by namespace and key
	size  int64               // bytes reserved from the node's budget
}

func (w *watches) clear(s *Server) {
	s.keep(-w.size)
	*w = watches{}
}

// add stores a key's token unless the key is watched already, because the first WATCH counts. It
// returns false if the memory budget is exhausted.
func (w *watches) add(who *session, ns *Namespace, key, token []byte) bool {
	name := ns.Name + ":" + string(key)
	if _, known := w.names[name]; known {
		return true
	}
	cost := int64(3*len(name) + len(token) + queuedOverhead)
	if !who.srv.keep(cost) {
		return false
	}
	w.size += cost
	if w.names == nil {
		w.names = make(map[string]struct{})
	}
	w.names[name] = struct{}{}
	k := watchedKey{ns: ns, partition: ns.partition(key), slot: unplaced, Watch: command.Watch{Key: bytes.Clone(key), Token: bytes.Clone(token)}}
	if who.kind == ClusterPort {
		k.slot = keySlot(key)
	}
	w.keys = append(w.keys, k)
	return true
}

// addAll stores the tokens in a partition's reply, one for each key. It returns the error reply,
// or "".
func (w *watches) addAll(who *session, ns *Namespace, keys [][]byte, reply []byte) (problem string) {
	rest := reply[valueHead(reply):]
	for _, key := range keys {
		n := valueLen(rest)
		token := rest[valueHead(rest) : n-2]
		rest = rest[n:]
		if !w.add(who, ns, key, token) {
			return keepsTooMuch
		}
	}
	return ""
}

// watch answers WATCH. It asks the keys' partitions for tokens of the keys' current state.
func watch(c *conn, args [][]byte) (problem string) {
	if c.tx.open() {
		return watchInMulti
	}
	keys := c.router.keysOf(command.WatchRead, args)
	t, problem := c.router.locate(args, &keys)
	limits := &c.srv.opt.Limits
	switch {
	case problem != "":
	case t.spread == spreadCross:
		problem = crossSlot
	default:
		problem = command.WatchRead.Check(args, limits)
	}
	if problem == "" && len(c.tx.watches.keys)+keys.n > limits.Batch {
		problem = fmt.Sprintf(tooManyWatched+": at most %d at a time", limits.Batch)
	}
	if problem != "" {
		return problem
	}
	reply := c.round.askParts(&t, command.WatchRead, args)
	if len(reply) == 0 || reply[0] != '*' {
		c.replies.raw(reply)
	} else if problem = c.tx.watches.addAll(&c.session, t.ns, args[1:], reply); problem != "" {
		return problem
	} else {
		c.replies.ok()
	}
	return ""
}
