package transport

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event/limits"
)

// NodeID identifies a node within its cluster. 0 means none.
type NodeID uint64

// Options configure a Transport. Self, Cluster, Listener and Resolve are required.
type Options struct {
	Self NodeID
	// Cluster is the cluster's id, 1 to 255 bytes. Connections from other clusters are refused.
	Cluster string
	// Listener accepts the other nodes' connections. The transport closes it.
	Listener net.Listener
	// Resolve returns the address of a node's Listener. It is called before each dial and must not
	// block.
	Resolve func(NodeID) (addr string, ok bool)
	// Dial opens a connection; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Answer answers the questions on other nodes' lines, concurrently for different lines. It must not keep
	// the question. An error says that the question is malformed, and ends the line. nil refuses lines.
	Answer func(question []byte) ([]byte, error)
	// Logger receives the events that matter to operators; nil means slog.Default.
	Logger *slog.Logger

	// QueueBytes bounds the encoded bytes that wait for one node (default 64 MiB). Further messages
	// are dropped. The last message accepted may exceed the limit, so that the largest message gets
	// through on a busy connection too.
	QueueBytes int64
	// MaxMessageBytes bounds the encoded size of one message (default limits.Message). It must be
	// the same on all nodes.
	MaxMessageBytes int
	// DialTimeout bounds dialling and the handshake together (default 3 s).
	DialTimeout time.Duration
	// WriteTimeout is how long a node may take to accept 1 MiB, or to acknowledge sent bytes,
	// before its connection counts as lost (default 5 s).
	WriteTimeout time.Duration
	// MinBackoff and MaxBackoff bound the wait between two dials of an unreachable node (default 50
	// ms and 1 s, both with jitter). After a mismatch (wrong cluster, node or version) the wait is
	// three times MaxBackoff.
	MinBackoff, MaxBackoff time.Duration

	// IncomingSnapshots and OutgoingSnapshots bound the number of concurrent transfers (default 2
	// each).
	IncomingSnapshots, OutgoingSnapshots int
	// SnapshotIdle is how long a transfer may make no progress (default 30 s).
	SnapshotIdle time.Duration
	// SnapshotRate bounds the bytes per second in which the files of snapshots leave and reach
	// this node, over all transfers together. 0 means no limit. See CheckSnapshotLimit.
	SnapshotRate int64
	// Step calls do, which reads or writes up to 256 KiB of a snapshot, when the disk has time for it. nil doesn't wait.
	Step func(do func())
	// Stored returns the path of a file that may equal the named one of an incoming snapshot, or
	// "". dir is the snapshot's folder. The file's content must never change once it is complete.
	// nil means that there are no such files.
	Stored func(dir, name string) (path string)
	// Claim is told how many bytes an incoming snapshot's directory still needs: at first, every second, and 0 at
	// the end. An error of the first call refuses the snapshot, and no call follows. It may be nil.
	Claim func(dir string, bytes uint64) error
	// Rsync makes rsync fetch snapshots, between nodes that both have it set. nil sends the files
	// over the transport's own connection.
	Rsync *Rsync
}

const (
	defaultSnapshots = 2
	// maxConnections bounds the accepted connections, and with them this node's goroutines and
	// buffers.
	maxConnections = 4096
)

func (o Options) withDefaults() Options {
	o.QueueBytes = cmp.Or(o.QueueBytes, limits.Queue)
	o.MaxMessageBytes = cmp.Or(o.MaxMessageBytes, limits.Message)
	o.DialTimeout = cmp.Or(o.DialTimeout, 3*time.Second)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, 5*time.Second)
	o.MinBackoff = cmp.Or(o.MinBackoff, 50*time.Millisecond)
	o.MaxBackoff = cmp.Or(o.MaxBackoff, time.Second)
	o.IncomingSnapshots = cmp.Or(o.IncomingSnapshots, defaultSnapshots)
	o.OutgoingSnapshots = cmp.Or(o.OutgoingSnapshots, defaultSnapshots)
	o.SnapshotIdle = cmp.Or(o.SnapshotIdle, 30*time.Second)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Dial == nil {
		o.Dial = dialTCP
	}
	return o
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// Handler receives the messages and snapshots of a Transport.
type Handler interface {
	// Deliver handles messages from one node, in the order in which they were sent. There is at
	// most one call at a time for each sending node. The handler may use the slice until Deliver
	// returns, and may keep everything that the messages point to (entries and their data,
	// contexts). While Deliver blocks, nothing more is read from that node, and in the end the
	// sender drops messages.
	Deliver(from NodeID, msgs []Message)
	// Unreachable reports that messages to a node were lost, or may have been: its queue was over
	// budget, it can't be reached, or its connection broke. One call may stand for many losses.
	Unreachable(to NodeID)
	SnapshotHandler
}

// New returns a transport. It queues messages at once, but sends and receives only after Run was
// called. New panics if a required option is missing.
func New(opts Options, handler Handler) *Transport {
	if opts.Self == 0 || opts.Listener == nil || opts.Resolve == nil || handler == nil ||
		len(opts.Cluster) == 0 || len(opts.Cluster) > maxClusterID {
		panic(fmt.Sprintf("transport: New needs Self (%d), Cluster of 1 to %d bytes (%q), Listener, Resolve and a handler",
			opts.Self, maxClusterID, opts.Cluster))
	}
	opts = opts.withDefaults()
	ctx, cancel := context.WithCancel(context.Background())
	t := &Transport{
		opts: opts, handler: handler, ctx: ctx, cancel: cancel,
		process: randomProcess(), done: make(chan struct{}),
		outgoing: make(chan struct{}, opts.OutgoingSnapshots),
		rsyncs:   make(chan struct{}, 1), limit: newLimit(opts.SnapshotRate),
		limits: map[byte]uint32{frameMessages: uint32(max(frameTarget, opts.MaxMessageBytes+maxMessageHead))},
	}
	t.log = opts.Logger
	t.peers.m = map[NodeID]*outbound{}
	t.reports = newReports(handler.Unreachable)
	t.inbound = newInbound(t)
	t.wg.Go(func() { t.reports.run(ctx) })
	return t
}

// maxMessageHead bounds the bytes that a message takes in a payload besides its protobuf.
const maxMessageHead = 2 * binary.MaxVarintLen64

func randomProcess() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails: see crypto/rand
	return le.Uint64(b[:])
}

// Transport connects one node to the other nodes of its cluster. See the package comment.
type Transport struct {
	opts    Options
	handler Handler
	log     *slog.Logger
	metrics counters

	process     uint64 // the process part of the incarnation
	connections atomic.Uint64
	limits      map[byte]uint32

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	once   sync.Once
	done   chan struct{} // closed when Close has finished

	reports  *reports
	inbound  *inbound
	outgoing chan struct{} // holds a token for each snapshot being sent
	rsyncs   chan struct{} // holds a token while rsync runs
	limit    *limit        // of the snapshots' rate

	peers struct {
		sync.RWMutex
		m      map[NodeID]*outbound
		closed bool
	}
}

// Run accepts connections until ctx ends or Close is called. It closes the transport and returns
// nil. If the listener fails permanently, Run closes the transport too and returns the error.
func (t *Transport) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() {
		t.cancel()
		_ = t.opts.Listener.Close()
	})
	defer stop()
	err := t.inbound.accept()
	t.Close()
	return err
}

// Close ends all connections and goroutines and waits for them, including running calls of the
// Handler. Queued messages are dropped without a report. A Handler's method must not call Close.
func (t *Transport) Close() {
	t.once.Do(func() {
		t.cancel()
		t.peers.Lock()
		t.peers.closed = true
		for _, p := range t.peers.m {
			p.queue.close()
		}
		t.peers.Unlock()
		_ = t.opts.Listener.Close()
		t.inbound.close()
		t.wg.Wait()
		close(t.done)
	})
	<-t.done
}

// Send queues messages for a node, in order. It waits for nothing but other calls of Send. It
// copies the messages, so the caller may reuse them and everything that they point to. Messages
// that can't be queued are dropped and reported by Handler.Unreachable.
func (t *Transport) Send(to NodeID, msgs []Message) {
	if len(msgs) == 0 {
		return
	}
	p := t.outboundTo(to)
	if p == nil {
		t.metrics.dropped.Add(uint64(len(msgs)))
		return
	}
	dropped, tooLarge := p.queue.put(msgs)
	if tooLarge > 0 {
		t.log.Error("raft message over the limit dropped: its group is stuck", "to", uint64(to), "messages", tooLarge, "limit", t.opts.MaxMessageBytes)
	}
	if lost := dropped + tooLarge; lost > 0 {
		t.metrics.dropped.Add(uint64(lost))
		t.reports.add(to)
	}
}

// outboundTo returns the peer for a node and creates it at first use. It returns nil for this node
// itself, for 0, and after Close.
func (t *Transport) outboundTo(to NodeID) *outbound {
	t.peers.RLock()
	p := t.peers.m[to]
	t.peers.RUnlock()
	if p != nil {
		return p
	}
	if to == t.opts.Self || to == 0 {
		return nil
	}
	t.peers.Lock()
	defer t.peers.Unlock()
	if p := t.peers.m[to]; p != nil || t.peers.closed {
		return p
	}
	p = newOutbound(t, to)
	t.peers.m[to] = p
	t.wg.Go(p.run)
	return p
}
