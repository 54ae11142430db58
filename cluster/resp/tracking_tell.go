package resp

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// invalidationChannel is the channel that a RESP2 client subscribes to for the invalidations of others.
const invalidationChannel = "__redis__:invalidate"

// invalidate tells the client, or the one that gets its messages, that keys may have changed. Nil stands for
// all keys. first puts the message before all replies that the client hasn't got yet. Any goroutine may call it.
func (c *conn) invalidate(keys []string, first bool) {
	mode := c.tracking.mode.Load()
	if mode == nil {
		return
	}
	to := cmp.Or(mode.redirect, c)
	switch p := to.reach.Load(); {
	case to.gone.Load():
		c.tellBroken(to)
	case first && to == c:
		p.addFirst(mode.invalidation(to, keys))
	default:
		p.addEncoded(func() []byte { return mode.invalidation(to, keys) })
	}
}

// invalidation encodes a message about changed keys. In RESP2 only subscribers can get the messages of other
// clients, and nobody his own.
func (m *trackingMode) invalidation(to *conn, keys []string) []byte {
	r := command.Reply{RESP3: to.session.speaks3()}
	switch {
	case r.RESP3:
		r.Push(2)
		r.BulkString("invalidate")
	case m.redirect != nil && to.subs.any():
		r.Array(3)
		r.BulkString("message")
		r.BulkString(invalidationChannel)
	default:
		return nil
	}
	if keys == nil {
		r.Null()
		return r.Buf
	}
	r.Array(len(keys))
	for _, key := range keys {
		r.BulkString(key)
	}
	return r.Buf
}

// tellBroken tells a client that the one that got its invalidations has disconnected.
func (c *conn) tellBroken(gone *conn) {
	r := command.Reply{RESP3: c.session.speaks3()}
	if p := c.reach.Load(); p != nil && r.RESP3 {
		r.Push(2)
		r.BulkString("tracking-redir-broken")
		r.Int(int64(gone.session.id))
		p.add(r.Buf, mostPushed)
	}
}

// broadcasts receives the changes of a whole namespace for a client in BCAST mode. They come from the leaders
// through pubsub, after the changes have been applied. So a client may see a new value a moment before it
// hears that the old one is gone. But it never puts an old value into its cache after it has heard that:
// reads are linearizable, and messages keep their place between the replies.
type broadcasts struct{ c *conn }

// Receive implements pubsub.Subscriber.
func (b broadcasts) Receive(m *pubsub.Message) {
	mode := b.c.tracking.mode.Load()
	if mode == nil {
		return
	}
	if len(m.Payload) == 0 {
		b.c.invalidate(nil, false)
		return
	}
	own, _ := m.Local.(ownChanges)
	var keys []string
	for rest := m.Payload; len(rest) > 0; {
		var key []byte
		if key, rest = nextKey(rest); mode.covers(string(key)) && !own.all(b.c.session.id, string(key)) {
			keys = append(keys, string(key))
		}
	}
	if keys != nil {
		b.c.invalidate(keys, false)
	}
}

// covers reports whether the client wants to hear of a key.
func (m *trackingMode) covers(key string) bool {
	for _, p := range m.prefixes {
		if strings.HasPrefix(key, p) {
			return true
		}
	}
	return len(m.prefixes) == 0
}

// broadcast tells clients in BCAST mode which keys an event has changed. Each key is a uvarint with its length
// and the key itself.
func (s *Server) broadcast(namespace string, ev *event.Event, writers []command.Writer) {
	var keys []byte
	var own ownChanges
	if len(writers) > 0 {
		own = make(ownChanges)
		for i := range ev.Mutations {
			own.changed(ev.Mutations[i].Key)
		}
		own.by(writers)
	}
	told := make(map[string]struct{}, len(ev.Mutations))
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if m.Op == event.OpRange {
			keys = nil
			break
		}
		if _, twice := told[string(m.Key)]; !twice {
			told[string(m.Key)] = struct{}{}
			keys = append(binary.AppendUvarint(keys, uint64(len(m.Key))), m.Key...)
		}
	}
	s.channels.Publish(&pubsub.Message{Namespace: namespace, Kind: pubsub.Changes, Payload: keys, Local: own})
}

// nextKey splits the keys that broadcast has encoded. Damaged ones end the list.
func nextKey(keys []byte) (key, rest []byte) {
	n, w := binary.Uvarint(keys)
	if w <= 0 || n > uint64(len(keys)-w) {
		return nil, nil
	}
	end := w + int(n)
	return keys[w:end], keys[end:]
}
