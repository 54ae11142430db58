// Package sentinel answers the clients of Redis Sentinel for one namespace, on a port of its own.
//
// # Model
//
// The namespace is the only master, and has no replicas: every node takes writes, and forwards them. The
// server knows nothing but addresses, so a client needs no password. One that sends a password must send a
// right one. For the same reason a client sees no other client, and can't change the server.
//
// Replies and events are those of Redis's Sentinel. cli/test/sentinel compares them, and lists the differences.
//
// # Limits
//
// A command has at most maxCommand bytes. A client that doesn't read is disconnected after writeWithin or
// maxUnsent events, and one that neither subscribes nor sends after idleFor.
package sentinel

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	maxCommand  = 4 << 10
	maxChannels = 64
	maxUnsent   = 64
	writeWithin = 5 * time.Second
	idleFor     = 5 * time.Minute
	// acceptPause is the pause after the port couldn't accept a connection, as without file descriptors.
	acceptPause = 100 * time.Millisecond
)

// View is a node's knowledge of the namespace. Addresses have the form host:port.
type View struct {
	// Master is a node that takes writes; "" if none is known.
	Master string
	// Silent is the last master, if that is in another cluster and no node of another cluster answers.
	Silent string
	// InContact says that the node's own cluster has a quorum, and that the node reaches it.
	InContact bool
	// Self is this Sentinel port, and Others are those of the other nodes.
	Self   string
	Others []string
}

// Options configure a Server. All are required.
type Options struct {
	Namespace string
	// View returns the current view.
	View func(context.Context) View
	// Admits checks a login. user is "" for the namespace's own user.
	Admits func(nc net.Conn, user string, password []byte) bool
}

// Server is the Sentinel of a namespace. Any goroutine may call its methods.
type Server struct {
	o     Options
	began time.Time
	mu    struct {
		sync.Mutex
		clients map[*client]struct{}
		lastID  int64
		history history
	}
}

// New returns a server.
func New(o Options) *Server {
	s := &Server{o: o, began: time.Now()}
	s.mu.clients = map[*client]struct{}{}
	return s
}

// Serve answers clients until ctx ends. Then it closes the listener and all connections.
func (s *Server) Serve(ctx context.Context, ln net.Listener) {
	var clients sync.WaitGroup
	defer clients.Wait()
	context.AfterFunc(ctx, func() { _ = ln.Close() })
	for ctx.Err() == nil {
		switch nc, err := ln.Accept(); {
		case err == nil:
			clients.Go(func() { s.serve(ctx, nc) })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			_ = wait.For(ctx, acceptPause) // the loop sees the end of ctx
		}
	}
}

func (s *Server) serve(ctx context.Context, nc net.Conn) {
	ctx, end := context.WithCancel(ctx)
	c := &client{
		server: s, nc: nc, end: end, began: time.Now(),
		events: make(chan event, maxUnsent), sending: make(chan struct{}, 1),
	}
	s.mu.Lock()
	s.mu.lastID++
	c.id = s.mu.lastID
	s.mu.clients[c] = struct{}{}
	s.mu.Unlock()
	c.run(ctx)
	s.mu.Lock()
	delete(s.mu.clients, c)
	s.mu.Unlock()
}

// Observe takes the current master, or "" if none is known, and publishes any change. It doesn't wait.
func (s *Server) Observe(master string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.mu.history.advance(s.o.Namespace, master) {
		for c := range s.mu.clients {
			select {
			case c.events <- e:
			default:
				c.end()
			}
		}
	}
}

// Dismiss disconnects the subscribers. It doesn't wait.
func (s *Server) Dismiss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.clients {
		if c.listens.Load() {
			c.end()
		}
	}
}

// counts returns the number of clients, and of the master's moves.
func (s *Server) counts() (clients int, epoch int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.clients), s.mu.history.epoch
}
