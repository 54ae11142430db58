// Package sentinel answers the clients of Redis Sentinel for one namespace, on a port of its own.
//
// # Model
//
// The namespace is the only master, and has no replicas: every node takes writes, and forwards them. The
// server knows nothing but addresses, so a client needs no password. One that sends a password must send a
// right one. The only channel is +switch-master.
//
// # Limits
//
// A command has at most maxCommand bytes. A client that doesn't read is disconnected after writeWithin, and
// one that neither subscribes nor sends after idleFor.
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
	writeWithin = 5 * time.Second
	idleFor     = 5 * time.Minute
	// acceptPause is the pause after the port couldn't accept a connection, as without file descriptors.
	acceptPause = 100 * time.Millisecond
)

// Options configure a Server. All are required.
type Options struct {
	Namespace string
	// Master returns the address of a node that takes writes, as host:port, or "" if none is known.
	Master func(context.Context) string
	// Others returns the addresses of the other nodes' Sentinel ports.
	Others func() []string
	// Admits checks a login. user is "" for the namespace's own user.
	Admits func(nc net.Conn, user string, password []byte) bool
}

// Server is the Sentinel of a namespace. Any goroutine may call its methods.
type Server struct {
	o  Options
	mu struct {
		sync.Mutex
		clients map[*client]struct{}
	}
}

// New returns a server.
func New(o Options) *Server {
	s := &Server{o: o}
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
	c := newClient(s, nc)
	s.mu.Lock()
	s.mu.clients[c] = struct{}{}
	s.mu.Unlock()
	c.run(ctx)
	s.mu.Lock()
	delete(s.mu.clients, c)
	s.mu.Unlock()
}

// Announce tells the subscribers that the master has moved. It doesn't wait. A subscriber that is behind gets
// only the latest message.
func (s *Server) Announce(from, to string) {
	message := s.o.Namespace + " " + spaced(from) + " " + spaced(to)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.clients {
		select {
		case <-c.news:
		default:
		}
		c.news <- message
	}
}

// spaced returns "host port".
func spaced(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return host + " " + port
}
