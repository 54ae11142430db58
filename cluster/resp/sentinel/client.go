package sentinel

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp"
)

// client is a connection.
type client struct {
	server  *Server
	nc      net.Conn
	end     context.CancelFunc // disconnects it
	id      int64
	began   time.Time
	events  chan event  // those that aren't written yet
	listens atomic.Bool // it was subscribed after its last command

	quits            bool
	user, clientName string
	tracking         []string // the flags of CLIENT TRACKING; nil while it is off

	// sending guards the following fields, and orders the writes. It is held while an answer waits for a master,
	// where a mutex would stop the clock of a test.
	sending            chan struct{}
	resp3              bool
	channels, patterns []string
}

// run serves the client until it disconnects, breaks the protocol, or ctx ends.
func (c *client) run(ctx context.Context) {
	var pushing sync.WaitGroup
	defer pushing.Wait()
	defer c.end()
	context.AfterFunc(ctx, func() { _ = c.nc.Close() })
	pushing.Go(func() {
		defer c.end()
		for c.push(ctx) == nil {
		}
	})
	for in := make([]byte, 0, maxCommand); !c.quits; {
		args, size, err := resp.FirstCommand(in, maxCommand)
		switch {
		case err != nil:
			_ = c.send(func(r *command.Reply) { r.Error("ERR Protocol error: " + err.Error()) }) // it ends anyway
		case size == 0:
			in, err = c.read(in)
		default:
			if len(args) > 0 {
				err = c.send(func(r *command.Reply) { c.answer(ctx, r, args) })
			}
			in = append(in[:0], in[size:]...)
		}
		if err != nil {
			return
		}
	}
}

func (c *client) read(in []byte) ([]byte, error) {
	var until time.Time
	if c.listens.Store(c.subscribed()); !c.subscribed() { // only this goroutine changes that
		until = time.Now().Add(idleFor)
	}
	if err := c.nc.SetReadDeadline(until); err != nil {
		return nil, err
	}
	n, err := c.nc.Read(in[len(in):cap(in)])
	return in[:len(in)+n], err
}

// send writes what fill appends. No other fill runs meanwhile.
func (c *client) send(fill func(*command.Reply)) error {
	c.sending <- struct{}{}
	defer func() { <-c.sending }()
	r := command.Reply{RESP3: c.resp3}
	if fill(&r); len(r.Buf) == 0 {
		return nil
	}
	if err := c.nc.SetWriteDeadline(time.Now().Add(writeWithin)); err != nil {
		return err
	}
	_, err := c.nc.Write(r.Buf)
	return err
}

// push waits for an event, and writes it for each subscription that fits.
func (c *client) push(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case e := <-c.events:
		return c.send(func(r *command.Reply) {
			if slices.Contains(c.channels, e.channel) {
				r.Push(3)
				bulks(r, "message", e.channel, e.message)
			}
			for _, pattern := range c.patterns {
				if glob.Match([]byte(pattern), []byte(e.channel)) {
					r.Push(4)
					bulks(r, "pmessage", pattern, e.channel, e.message)
				}
			}
		})
	}
}

func (c *client) subscribed() bool { return len(c.channels)+len(c.patterns) > 0 }

// subscribe answers SUBSCRIBE, PSUBSCRIBE and their opposites.
func (q *request) subscribe() {
	r, verb, names := q.r, q.name, q.args
	list := &q.channels
	if strings.HasPrefix(verb, "p") {
		list = &q.patterns
	}
	ends := strings.HasSuffix(verb, "unsubscribe")
	if len(names) == 0 {
		names = slices.Clone(*list)
	}
	confirm := func(name func()) {
		r.Push(3)
		r.BulkString(verb)
		name()
		r.Int(int64(len(q.channels) + len(q.patterns)))
	}
	if len(names) == 0 {
		confirm(r.Null)
	}
	for _, name := range names {
		*list = slices.DeleteFunc(*list, func(other string) bool { return other == name })
		if !ends && len(*list) == maxChannels {
			r.Error("ERR too many subscriptions")
			return
		}
		if !ends {
			*list = append(*list, name)
		}
		confirm(func() { r.BulkString(name) })
	}
}
