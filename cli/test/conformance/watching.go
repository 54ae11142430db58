package conformance

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// Watching is a Listener whose other clients watch and cache the first keys of each write. Heard also returns the keys
// whose transactions have failed, and those that were invalidated.
type Watching struct {
	*ConnListener
	clients [2]*Conn
	heard   []string
}

// DialWatching connects to a server until the test ends.
func DialWatching(tb testing.TB, addr string) *Watching {
	w := &Watching{ConnListener: DialListener(tb, addr)}
	for i := range w.clients {
		w.clients[i] = Dial(tb, addr, "hello 3", "client tracking on")
	}
	return w
}

// writtenKeys returns the keys that a write names, and nil for other commands.
func writtenKeys(args [][]byte) (keys [][]byte) {
	spec, _, problem := command.Resolve(args, &command.DefaultLimits)
	if problem != "" || spec.Flags&command.Write == 0 {
		return nil
	}
	for _, i := range spec.KeyPositions(nil, args) {
		keys = append(keys, args[i])
	}
	return keys
}

// staleInRedis are the commands after which Redis keeps cached replies of XPENDING and XINFO, although they are out of
// date. ZanKV invalidates them.
var staleInRedis = strings.Fields("xack xackdel xautoclaim xclaim xgroup xnack xreadgroup xsetid")

// Do implements Target.
func (w *Watching) Do(args ...[]byte) []byte {
	keys := writtenKeys(args)
	keys = keys[:min(len(keys), len(w.clients))]
	for i, key := range keys {
		exchange(w.clients[i], [][]byte{[]byte("watch"), key}, [][]byte{[]byte("exists"), key})
	}
	reply := w.ConnListener.Do(args...)
	for i, key := range keys {
		last, invalidated := exchange(w.clients[i], commandtest.Words("multi"), commandtest.Words("exec"))
		if last.kind == '_' {
			w.heard = append(w.heard, "watched "+string(key))
		}
		if slices.Contains(invalidated, string(key)) && !slices.Contains(staleInRedis, string(bytes.ToLower(args[0]))) {
			w.heard = append(w.heard, "invalidated "+string(key))
		}
	}
	if hasWord(args, "exat") || hasWord(args, "pxat") || hasWord(args, "absttl") {
		w.awaitRemovals()
	}
	return reply
}

// awaitRemovals waits until the server holds no expired key. ZanKV removes such a key at its next tick, and that
// invalidation would be taken for the work of a later command.
func (w *Watching) awaitRemovals() {
	testkit.Eventually(w.tb, "the removal of expired keys", func() bool {
		stored, _ := exchange(w.clients[0], commandtest.Words("dbsize"))
		live, _ := exchange(w.clients[0], commandtest.Words("keys *"))
		return stored.text == strconv.Itoa(len(live.parts))
	})
}

// exchange sends commands. It returns the last reply, and the keys that were invalidated before it.
func exchange(c *Conn, lines ...[][]byte) (last node, invalidated []string) {
	for _, args := range lines {
		c.send(args)
	}
	for left := len(lines); left > 0; {
		reply, err := readReply(nil, c.in)
		if err != nil {
			c.tb.Fatalf("conformance: waiting for a watcher's reply: %v", err)
		}
		if last, _ = parseReply(reply); last.kind != '>' {
			left--
			continue
		}
		for _, key := range last.parts[1].parts {
			invalidated = append(invalidated, key.text)
		}
	}
	return last, invalidated
}

// Heard implements Listener.
func (w *Watching) Heard() []string {
	all := append(w.ConnListener.Heard(), w.heard...)
	w.heard = nil
	return all
}
