package remote

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
)

// Limits of a server.
const (
	// maxSessions is the number of processes that may have a session at once.
	maxSessions = 128
	// maxRequests is the number of requests that a session may have in progress. One more ends the
	// session.
	maxRequests = 64
	maxName     = 255
	// maxNodes is the number of the cluster's nodes that a welcome names.
	maxNodes = 64
	// maxRequest bounds the bytes of a request: a definition or a progress, and some overhead.
	maxRequest = meta.MaxChangefeedValue + 4<<10
)

// Patience is how long a process may be silent before it loses its claims.
const Patience = 5 * time.Second

// Times of a server.
const (
	// releaseWithin bounds how long the server tries to release the claims of a finished session. A
	// claim that remains ends with its lease.
	releaseWithin = 5 * time.Second
	// farewellWithin is how long a server that shuts down waits for the processes to end their
	// sessions.
	farewellWithin = time.Second
	// showEvery is the shortest time between two views that a session gets.
	showEvery = 50 * time.Millisecond
)

// ServerOptions are the options of a Server. Registry and Cluster are required.
type ServerOptions struct {
	Registry changefeed.Registry
	// Cluster is the id of the registry's cluster.
	Cluster string
	// Nodes returns the gRPC addresses of the cluster's nodes, so that processes can move to
	// another node; nil names none.
	Nodes func() []string
	// Patience replaces the constant Patience in tests; 0 keeps it.
	Patience time.Duration
	Logger   *slog.Logger
}

// Server serves a registry to processes outside the cluster. Any goroutine may call its methods.
type Server struct {
	remotepb.UnimplementedRegistryServer
	o     ServerOptions
	ended context.Context // ends when the server is closed
	end   context.CancelFunc
	mu    struct {
		sync.Mutex
		sessions int
		closed   bool
	}
	group sync.WaitGroup
}

// NewServer returns a server. The caller closes it.
func NewServer(o ServerOptions) *Server {
	o.Patience = cmp.Or(o.Patience, Patience)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Server{o: o}
	s.ended, s.end = context.WithCancel(context.Background())
	return s
}

// Register adds the service to g.
func (s *Server) Register(g grpc.ServiceRegistrar) { remotepb.RegisterRegistryServer(g, s) }

// Close ends all sessions and refuses new ones. It returns when their claims are released, or after
// some seconds if that is impossible.
func (s *Server) Close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.end()
	s.group.Wait()
}

func (s *Server) enter() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.closed:
		return status.Error(codes.Unavailable, "changefeed registry: this node is about to end")
	case s.o.Registry.View().Frozen:
		return status.Error(codes.Unavailable, "changefeed registry: this node can't reach etcd")
	case s.mu.sessions >= maxSessions:
		return status.Errorf(codes.ResourceExhausted, "changefeed registry: %d processes have a session with this node: try another one", maxSessions)
	}
	s.mu.sessions++
	s.group.Add(1)
	return nil
}

func (s *Server) leave() {
	s.mu.Lock()
	s.mu.sessions--
	s.mu.Unlock()
	s.group.Done()
}

// Session implements the service.
func (s *Server) Session(stream remotepb.Registry_SessionServer) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	v := newServed(s, stream)
	hello, err := v.hello()
	if err != nil {
		return err
	}
	v.process = hello.GetProcess()
	s.o.Logger.Info("a process has a session for changefeeds", "process", v.process)
	err = v.run()
	claims := v.release()
	s.o.Logger.Info("a process's session for changefeeds is over", "process", v.process, "claims", claims, "because", err)
	if errors.Is(err, errSilent) {
		return status.Error(codes.DeadlineExceeded, err.Error())
	}
	return status.Convert(err).Err()
}

var (
	errSilent = errors.New("changefeed registry: no heartbeat came in time")
	errEnds   = errors.New("changefeed registry: this node is about to end")
)

func validHello(h *remotepb.Hello) error {
	switch {
	case h == nil:
		return status.Error(codes.InvalidArgument, "changefeed registry: a session begins with a hello")
	case h.GetVersion() != Version:
		return status.Errorf(codes.FailedPrecondition, "changefeed registry: the process speaks version %d, this node %d: upgrade the older of the two", h.GetVersion(), Version)
	case h.GetProcess() == "" || len(h.GetProcess()) > maxName || !utf8.ValidString(h.GetProcess()):
		return status.Errorf(codes.InvalidArgument, "changefeed registry: a process's name of %d bytes: want 1 to %d of UTF-8", len(h.GetProcess()), maxName)
	}
	return nil
}
