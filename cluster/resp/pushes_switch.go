package resp

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// A client that has the confirmation of UNSUBSCRIBE takes the next value for the reply to its next
// command. So a command that ends pushes works in three steps: it detaches the connection from
// their source, adds the queued pushes to the output, and then replies.
//
// Nothing can come between the parts of EXEC's reply. There the queue is emptied before the reply,
// and what arrives for an ended subscription while the reply is written is dropped.

// switchesPushes reports whether a command with a single reply may begin or end pushes.
func switchesPushes(spec *command.Spec) bool {
	return spec.Name == "hello" || spec.Name == "auth" || spec.Name == "client|tracking"
}

// endsPushes reports whether a command of a transaction may end pushes.
func endsPushes(it queuedCommand) bool {
	name := it.Spec.Name
	return switchesPushes(it.Spec) || name == "unsubscribe" || name == "punsubscribe" || name == "sunsubscribe"
}

// switching returns the handler of a command for which switchesPushes is true.
func switching(answer func(*conn, *command.Reply, [][]byte)) func(*conn, [][]byte) string {
	return func(c *conn, args [][]byte) string {
		c.finishEarlier()
		tracked := c.tracking.mode.Load() != nil
		r := command.Reply{RESP3: c.session.mu.resp3}
		answer(c, &r, args)
		begun := !tracked && c.tracking.mode.Load() != nil
		if !begun {
			c.drainPushes()
		}
		c.replies.raw(r.Buf)
		if begun && !c.tx.answering { // invalidations overtake the replies that aren't written
			c.flush()
		}
		return ""
	}
}

// finishEarlier answers the connection's earlier commands and sends their messages. EXEC has done
// that before it begins its reply.
func (c *conn) finishEarlier() {
	if !c.tx.answering {
		c.round.finish()
	}
}

// drainPushes adds all queued pushes to the output, except inside EXEC's reply. No reply may be
// pending.
func (c *conn) drainPushes() {
	if c.adoptPushes(false) != nil && !c.tx.answering {
		c.putInvalidations()
		c.putPushes()
	}
}

// beginExecReply is called before the first part of EXEC's reply, and the function that it returns
// after the last.
func (c *conn) beginExecReply(items []queuedCommand) (end func()) {
	c.round.finish()
	ends := slices.ContainsFunc(items, endsPushes)
	if ends {
		c.drainPushes()
	}
	c.tx.answering = true
	return func() {
		c.tx.answering = false
		if !ends || c.pushes == nil {
			return
		}
		c.pushes.filter(c.wantsPush)
		if c.tracking.mode.Load() == nil {
			c.pushes.wrote(len(c.pushes.takeFirst()))
		} else {
			c.out.flush() // as in switching
		}
	}
}

// wantsPush reports whether the source of an encoded push is still switched on.
func (c *conn) wantsPush(push []byte) bool {
	if push[0] == '+' { // a line of MONITOR, which no transaction can end
		return true
	}
	word, rest := firstBulk(push[valueHead(push):])
	kind := pubsub.Channel
	switch word {
	case "invalidate", "tracking-redir-broken":
		return c.tracking.mode.Load() != nil || c.tracking.redirectedTo.Load()
	case "pmessage":
		kind = pubsub.Pattern
	case "smessage":
		kind = pubsub.Shard
	}
	name, _ := firstBulk(rest)
	_, subscribed := c.subs.topics[pubsub.Topic{Namespace: c.session.mu.home, Kind: kind, Name: name}]
	return subscribed || name == invalidationChannel && c.subs.any()
}

// firstBulk returns the text of the bulk string at the front of b, and the bytes after it.
func firstBulk(b []byte) (text string, rest []byte) {
	n := valueLen(b)
	return string(bytes.TrimSuffix(b[valueHead(b):n], []byte("\r\n"))), b[n:]
}

// filter removes the queued pushes for which keep returns false.
func (p *pushes) filter(keep func(push []byte) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.mu.buf[:0]
	for rest := p.mu.buf; len(rest) > 0; {
		push := rest[:valueLen(rest)]
		if rest = rest[len(push):]; keep(push) {
			kept = append(kept, push...)
		}
	}
	p.mu.buf = kept
}
