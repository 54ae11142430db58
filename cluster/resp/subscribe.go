package resp

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// subscriptionBytes is what a subscription costs beyond its name.
const subscriptionBytes = 256

const onlySubscribing = "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"

// subscriptions are the topics to which a connection has subscribed.
type subscriptions struct {
	c      *conn
	topics map[pubsub.Topic]struct{}
	counts [pubsub.Shard + 1]atomic.Int64 // by kind; any goroutine may read them
	// unsettled says that a reply confirms a subscription that other nodes may not know yet.
	unsettled bool
	// mu is held to change topics, and by other goroutines to read them.
	mu struct {
		sync.Mutex
		checked *acl.User // a user that may have all topics, or nil
	}
}

// any reports whether the client is a subscriber. Any goroutine may call it.
func (s *subscriptions) any() bool { return s.of(pubsub.Channel)+s.of(pubsub.Shard) > 0 }

// of returns the number that replies about a kind show: that of the shard channels, or of the channels
// and patterns together.
func (s *subscriptions) of(kind pubsub.Kind) int64 {
	if kind == pubsub.Shard {
		return s.counts[pubsub.Shard].Load()
	}
	return s.counts[pubsub.Channel].Load() + s.counts[pubsub.Pattern].Load()
}

// add subscribes to a topic. It returns false if there is no memory for that.
func (s *subscriptions) add(to pubsub.Topic) bool {
	if _, ok := s.topics[to]; ok {
		return true
	}
	if !s.c.srv.keep(int64(len(to.Name) + subscriptionBytes)) {
		return false
	}
	s.c.openPushes()
	s.mu.Lock()
	if s.topics == nil {
		s.topics = make(map[pubsub.Topic]struct{})
	}
	s.topics[to], s.mu.checked = struct{}{}, nil
	s.mu.Unlock()
	if !s.any() {
		s.c.srv.stats.subscribers.Add(1)
	}
	s.counts[to.Kind].Add(1)
	s.c.srv.channels.Subscribe(s, to)
	s.unsettled = true
	return true
}

func (s *subscriptions) remove(from pubsub.Topic) {
	if _, ok := s.topics[from]; !ok {
		return
	}
	s.c.srv.channels.Unsubscribe(s, from)
	s.mu.Lock()
	delete(s.topics, from)
	s.mu.Unlock()
	s.counts[from.Kind].Add(-1)
	if !s.any() {
		s.c.srv.stats.subscribers.Add(-1)
	}
	s.c.srv.keep(-int64(len(from.Name) + subscriptionBytes))
}

// clear removes all subscriptions.
func (s *subscriptions) clear() {
	for at := range s.topics {
		s.remove(at)
	}
}

// rebinding returns the handler of a command that may bind the connection to another namespace. The
// subscriptions in the former one end, and so does CLIENT TRACKING of all its keys.
func rebinding(answer func(*session, *command.Reply, [][]byte)) func(*conn, *command.Reply, [][]byte) {
	return func(c *conn, r *command.Reply, args [][]byte) {
		answer(&c.session, r, args)
		c.refresh()
		for at := range c.subs.topics {
			if at.Namespace != c.session.mu.home {
				c.subs.remove(at)
			}
		}
		if m := c.tracking.mode.Load(); m != nil && m.bcast && m.namespace != c.session.mu.bound {
			c.endTracking()
		}
	}
}

// Receive implements pubsub.Subscriber.
func (s *subscriptions) Receive(m *pubsub.Message) {
	if m.Lost { // the protocol has no other way to tell the client
		s.c.pushes.disconnect()
		return
	}
	if !s.c.session.mayHear(m) {
		return
	}
	resp3 := s.c.session.speaks3()
	form := &m.Encoded[0]
	if resp3 {
		form = &m.Encoded[1]
	}
	if *form == nil {
		*form = encodeMessage(m, resp3)
	}
	s.c.pushes.add(*form, mostPushed)
}

func encodeMessage(m *pubsub.Message, resp3 bool) []byte {
	r := command.Reply{RESP3: resp3, Buf: make([]byte, 0, len(m.Channel)+len(m.Payload)+len(m.Pattern)+64)}
	switch {
	case m.Matched == pubsub.Pattern:
		r.Push(4)
		r.BulkString("pmessage")
		r.BulkString(m.Pattern)
	case m.Kind == pubsub.Shard:
		r.Push(3)
		r.BulkString("smessage")
	default:
		r.Push(3)
		r.BulkString("message")
	}
	r.Bulk(m.Channel)
	r.Bulk(m.Payload)
	return r.Buf
}

// refusal returns the error for a command that a subscriber may not send in RESP2, or "".
func (s *subscriptions) refusal(spec *command.Spec) string {
	const subscribing = command.PubSub | command.NoScript
	if spec.Flags&subscribing == subscribing || !s.any() || s.c.session.mu.resp3 || spec.Name == "ping" || spec.Name == "quit" || spec.Name == "reset" {
		return ""
	}
	return strings.Replace(onlySubscribing, "%s", spec.Name, 1)
}

// confirm answers a change of one subscription. Clients that want no replies get this one, too.
func (s *subscriptions) confirm(word string, kind pubsub.Kind, name []byte) {
	q := &s.c.replies
	mode := q.mode
	q.mode = replyOn
	r := q.begin()
	r.Push(3)
	r.BulkString(word)
	if name == nil {
		r.Null()
	} else {
		r.Bulk(name)
	}
	r.Int(s.of(kind))
	q.end(r)
	q.mode = mode
}

// subscribe returns the handler of SUBSCRIBE for a kind of topics.
func subscribe(word string, kind pubsub.Kind) func(c *conn, args [][]byte) (problem string) {
	return func(c *conn, args [][]byte) string {
		if problem := c.session.mayUseChannels(); problem != "" {
			return problem
		}
		if kind == pubsub.Shard && !c.session.shareSlot(args[1:]) {
			return crossSlot
		}
		c.finishEarlier()
		for _, name := range args[1:] {
			if !c.subs.add(pubsub.Topic{Namespace: c.session.mu.home, Kind: kind, Name: string(name)}) {
				return keepsTooMuch
			}
			c.subs.confirm(word, kind, name)
		}
		return ""
	}
}

// unsubscribe returns the handler of UNSUBSCRIBE for a kind of topics. Without names it ends all
// subscriptions of the kind.
func unsubscribe(word string, kind pubsub.Kind) func(c *conn, args [][]byte) (problem string) {
	return func(c *conn, args [][]byte) string {
		c.finishEarlier()
		names := args[1:]
		if len(names) == 0 {
			names = c.subs.names(kind)
		}
		if len(names) == 0 {
			c.subs.confirm(word, kind, nil)
		}
		for _, name := range names {
			c.subs.remove(pubsub.Topic{Namespace: c.session.mu.home, Kind: kind, Name: string(name)})
			c.drainPushes()
			c.subs.confirm(word, kind, name)
		}
		return ""
	}
}

// names returns the names of all topics of a kind, in order.
func (s *subscriptions) names(kind pubsub.Kind) (names [][]byte) {
	of := func(a, b pubsub.Topic) int { return strings.Compare(a.Name, b.Name) }
	for _, at := range slices.SortedFunc(maps.Keys(s.topics), of) {
		if at.Kind == kind {
			names = append(names, []byte(at.Name))
		}
	}
	return names
}

// excluded reports whether the client's namespace has been given a password that the client hasn't
// sent. Any goroutine may call it.
func (c *conn) excluded() bool {
	c.session.mu.Lock()
	home, authed := c.session.mu.home, c.session.mu.authed
	c.session.mu.Unlock()
	ns, ok := c.srv.backend.Namespace(home)
	return ok && ns.Password != "" && !authed
}

// mayUseChannels returns the error for a client without a namespace. Channels belong to one.
func (s *session) mayUseChannels() (problem string) {
	switch {
	case s.mu.home == "":
		return unboundCommand
	case s.home == nil:
		return noNamespace
	}
	return ""
}

// shareSlot reports whether names may be used together. On a cluster port they need the same slot.
func (s *session) shareSlot(names [][]byte) bool {
	return s.kind != ClusterPort || !slices.ContainsFunc(names, func(name []byte) bool { return keySlot(name) != keySlot(names[0]) })
}
