package resp

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// publish returns the handler of PUBLISH or SPUBLISH. The message is sent when all earlier commands
// of the connection have their outcome, so that its receivers see their effects.
func publish(sharded bool) func(c *conn, args [][]byte) (problem string) {
	return func(c *conn, args [][]byte) string {
		if problem := c.session.mayUseChannels(); problem != "" {
			return problem
		}
		c.session.needsMaster = true
		m := command.Publication{Sharded: sharded, Channel: args[1], Message: args[2]}
		if c.lanes.end.drops(c.lanes.end.turn) { // its transaction was dropped
			return leftText
		}
		if len(c.replies.queue) == 0 {
			c.replies.integer(c.srv.publish(c.session.mu.home, &m))
			return ""
		}
		k := c.replies.newCall()
		k.ns, k.Outcome, k.Published = c.session.home, command.Answered, []command.Publication{m}
		k.turn = c.lanes.end.turn
		c.replies.enqueue(k)
		return ""
	}
}

// publish sends the messages of a call that has its outcome: those of its scripts, or that of PUBLISH,
// which gets its reply here. It also passes on the trace of its scripts.
func (rd *round) publish(k *call) {
	rd.noteUnstored(k)
	if k.Trace != nil && rd.scripts.c != nil {
		rd.scripts.c.followTrace(k)
	}
	if len(k.Published) == 0 || k.Spec == nil && rd.lanes.end.drops(k.turn) {
		return
	}
	rd.session.needsMaster = true // a standby runs a script that only publishes
	channels := rd.session.mu.home
	if channels == "" {
		channels = k.ns.home()
	}
	for i := range k.Published {
		receivers := rd.srv.publish(channels, &k.Published[i])
		if k.Spec == nil {
			k.Reply.Int(receivers)
		}
	}
}

// publish sends a message, or disconnects the subscribers who miss it.
func (s *Server) publish(namespace string, p *command.Publication) (receivers int64) {
	m := messageFor(namespace, p.Sharded, p.Channel, p.Message)
	switch p.Loss {
	case command.NoLoss:
		return s.channels.Publish(m)
	case command.MessageLost:
		s.channels.Lose(pubsub.Topic{Namespace: namespace, Kind: m.Kind, Name: string(p.Channel)})
	default:
		s.channels.Lose(pubsub.Topic{Namespace: namespace, Kind: pubsub.AnyKind})
	}
	return 0
}

func messageFor(namespace string, sharded bool, channel, payload []byte) *pubsub.Message {
	m := &pubsub.Message{Namespace: namespace, Kind: pubsub.Channel, Channel: channel, Payload: payload}
	if sharded {
		m.Kind = pubsub.Shard
	}
	return m
}

// Subscribers returns the number of clients in the cluster that would get a message for a channel.
func (s *Server) Subscribers(namespace string, sharded bool, channel []byte) int64 {
	home, _, _ := s.notifies(namespace)
	return s.channels.Receivers(messageFor(home, sharded, channel, nil))
}

// SetNodes tells the server which nodes the cluster has. It passes published messages to them.
func (s *Server) SetNodes(nodes []pubsub.Node) { s.channels.SetNodes(nodes) }

// channelList returns the handler of PUBSUB CHANNELS or SHARDCHANNELS.
func channelList(kind pubsub.Kind) func(*session, *command.Reply, [][]byte) {
	return func(who *session, r *command.Reply, args [][]byte) {
		var pattern []byte
		switch problem := who.mayUseChannels(); {
		case len(args) > 3:
			r.Error(wrongSubcommand(args))
			return
		case problem != "":
			r.Error(problem)
			return
		case len(args) == 3:
			pattern = args[2]
		}
		names := who.srv.channels.Topics(who.mu.home, kind, pattern)
		r.Array(len(names))
		for _, name := range names {
			r.BulkString(name)
		}
	}
}

// subscriberCounts returns the handler of PUBSUB NUMSUB or SHARDNUMSUB.
func subscriberCounts(kind pubsub.Kind) func(*session, *command.Reply, [][]byte) {
	return func(who *session, r *command.Reply, args [][]byte) {
		if problem := who.mayUseChannels(); problem != "" {
			r.Error(problem)
			return
		}
		r.Array(2 * (len(args) - 2))
		for _, name := range args[2:] {
			r.Bulk(name)
			r.Int(who.srv.channels.Subscribers(pubsub.Topic{Namespace: who.mu.home, Kind: kind, Name: string(name)}))
		}
	}
}

func patternCount(who *session, r *command.Reply, _ [][]byte) {
	if problem := who.mayUseChannels(); problem != "" {
		r.Error(problem)
		return
	}
	r.Int(int64(len(who.srv.channels.Topics(who.mu.home, pubsub.Pattern, nil))))
}
