package faults

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// process is one run of a node or a driver, from its start to its end.
//
// Goroutines can't be killed. So a killed process is cut off from the network, etcd and the logs, and
// then asked to stop.
type process struct {
	host      *memnet.Host
	etcd      *EtcdClient
	log       *slog.Logger
	listeners []net.Listener
	killed    atomic.Bool
	stop      context.CancelFunc
	done      chan struct{} // closed when the process has ended
	err       error         // why it ended; read it after done
}

func (c *Cluster) newProcess(name string, machine *memnet.Host) *process {
	if c.opts.ID != clusterID {
		name = c.opts.ID + "/" + name
	}
	p := &process{host: machine.Process(), etcd: c.Etcd.Connect(), done: make(chan struct{})}
	p.log = slog.New(whileAlive{c.journal.logger(name).Handler(), p})
	return p
}

// run calls main in a goroutine.
func (p *process) run(main func(context.Context) error) {
	var ctx context.Context
	ctx, p.stop = context.WithCancel(context.Background())
	go func() {
		defer close(p.done)
		if p.err = main(ctx); p.err != nil {
			p.log.Error("EXIT", "err", p.err)
		}
		p.disconnect()
	}()
}

func (p *process) running() bool {
	if p == nil || p.killed.Load() {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

func (p *process) kill() {
	p.killed.Store(true)
	p.host.Isolate(true)
	p.disconnect()
	p.stop()
}

// disconnect does what the operating system does when a process ends.
func (p *process) disconnect() {
	_ = p.etcd.Close() // returns no error
	for _, l := range p.listeners {
		_ = l.Close() // the process may have closed it
	}
	p.host.Reset()
}

func (p *process) listen(port int) net.Listener {
	l, err := p.host.Listen(address(port))
	if err != nil {
		panic(err) // each node has its own ports, and one process at a time
	}
	p.listeners = append(p.listeners, l)
	return l
}

func (p *process) dial(ctx context.Context, address string) (net.Conn, error) {
	if p.killed.Load() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETDOWN}
	}
	return direct.TCP(direct.WithNetwork(ctx, p.host.Dial), address) // with its timeout
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// whileAlive drops the records of a killed process.
type whileAlive struct {
	slog.Handler
	p *process
}

func (h whileAlive) Enabled(ctx context.Context, level slog.Level) bool {
	return !h.p.killed.Load() && h.Handler.Enabled(ctx, level)
}

func (h whileAlive) WithAttrs(attrs []slog.Attr) slog.Handler {
	return whileAlive{h.Handler.WithAttrs(attrs), h.p}
}
