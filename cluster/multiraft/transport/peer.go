package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// writeStep is the number of bytes handed to the kernel at once. WriteTimeout applies to each step.
const writeStep = 1 << 20

// outbound sends messages to one other node. It has a queue, and a goroutine that dials and writes. The
// connection is opened when there is something to send, and then kept.
type outbound struct {
	t     *Transport
	to    NodeID
	queue *queue

	// Only the goroutine uses the fields below.
	backoff   wait.Backoff
	lastError string
	buffers   net.Buffers
}

func newOutbound(t *Transport, to NodeID) *outbound {
	return &outbound{
		t: t, to: to, queue: newQueue(t.opts.QueueBytes, t.opts.MaxMessageBytes),
		backoff: wait.Backoff{First: t.opts.MinBackoff, Longest: t.opts.MaxBackoff, Jitter: true},
	}
}

func (p *outbound) run() {
	ctx := p.t.ctx
	for p.waitForWork(ctx) {
		conn, err := p.t.connect(ctx, p.to, kindMessages)
		if ctx.Err() != nil {
			if err == nil {
				_ = conn.Close()
			}
			return
		}
		if err != nil {
			p.failed(ctx, err)
			continue
		}
		p.connected(conn)
		start := time.Now()
		err = p.serve(ctx, conn)
		if ctx.Err() != nil {
			return
		}
		p.lost(ctx, err, time.Since(start))
	}
}

// waitForWork returns true when messages are queued, and false when the transport closes.
func (p *outbound) waitForWork(ctx context.Context) bool {
	for p.queue.empty() {
		select {
		case <-p.queue.wake:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

func (p *outbound) connected(conn net.Conn) {
	p.t.log.Info("connected to peer", "peer", uint64(p.to), "addr", conn.RemoteAddr().String())
	p.lastError = ""
}

// failed handles a failed dial. It drops the queued messages, because they would be stale by the
// next attempt, and waits before that attempt.
func (p *outbound) failed(ctx context.Context, err error) {
	p.dropQueued()
	if text := err.Error(); text != p.lastError { // log each reason once, not each attempt
		p.t.log.Warn("peer can't be reached", "peer", uint64(p.to), "err", err)
		p.lastError = text
	}
	p.t.reports.add(p.to)
	if remote, ok := errors.AsType[*RemoteError](err); ok && remote.Status.mismatch() {
		long := wait.Backoff{First: 3 * p.t.opts.MaxBackoff, Longest: 3 * p.t.opts.MaxBackoff, Jitter: true}
		_ = long.Wait(ctx)
		return
	}
	_ = p.backoff.Wait(ctx) // run looks at the context
}

// lost handles a broken connection. Queued messages stay for the next connection. If this one had
// lasted, the next attempt follows at once. A node that accepts and hangs up repeatedly is treated
// like one that refuses.
func (p *outbound) lost(ctx context.Context, err error, lasted time.Duration) {
	p.t.log.Warn("connection to peer lost", "peer", uint64(p.to), "err", err)
	p.t.reports.add(p.to)
	if lasted >= p.t.opts.MaxBackoff {
		p.backoff.Reset()
		return
	}
	_ = p.backoff.Wait(ctx) // run looks at the context
}

func (p *outbound) dropQueued() {
	b := p.queue.take()
	p.t.metrics.dropped.Add(uint64(b.count))
	p.queue.release(b)
}

// serve writes queued messages until the connection breaks or ctx ends. Then it closes the
// connection.
func (p *outbound) serve(ctx context.Context, conn net.Conn) error {
	var hangup error
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		hangup = awaitHangup(conn)
	}()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := p.pump(ctx, conn, gone)
	stop()
	_ = conn.Close()
	<-gone
	if err == nil {
		err = fmt.Errorf("closed by the peer: %w", hangup)
	}
	return err
}

// awaitHangup returns when the connection breaks. After its welcome the receiver sends nothing, so
// any result of Read means the end. Without this goroutine, only the second write would notice that
// the other node is gone.
func awaitHangup(conn net.Conn) error {
	var b [1]byte
	n, err := conn.Read(b[:])
	if n > 0 {
		return corruptf("the receiver of messages has sent a byte")
	}
	return err
}

// pump writes queued messages until a write fails, gone is closed or ctx ends. It returns nil if
// gone was closed.
func (p *outbound) pump(ctx context.Context, conn net.Conn, gone <-chan struct{}) error {
	for {
		b := p.queue.take()
		if b.count == 0 {
			p.queue.release(b)
			select {
			case <-p.queue.wake:
				continue
			case <-gone:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		err := p.write(conn, b)
		p.account(b, err)
		p.queue.release(b)
		if err != nil {
			return err
		}
	}
}

func (p *outbound) account(b batch, err error) {
	m := &p.t.metrics
	if err != nil {
		m.dropped.Add(uint64(b.count))
		return
	}
	m.writes.Add(1)
	m.sent.Add(uint64(b.count))
}

// write hands a batch to the kernel in steps of about writeStep bytes, so that WriteTimeout is
// equally strict for all sizes.
func (p *outbound) write(conn net.Conn, b batch) error {
	for at := 0; at < len(b.chunks); {
		if large := b.chunks[at].buf; len(large) > largeChunkSize {
			if err := p.writeSteps(conn, large); err != nil {
				return err
			}
			at++
			continue
		}
		p.buffers = p.buffers[:0]
		for size := 0; at < len(b.chunks) && size < writeStep && len(b.chunks[at].buf) <= largeChunkSize; at++ {
			p.buffers = append(p.buffers, b.chunks[at].buf)
			size += len(b.chunks[at].buf)
		}
		_ = conn.SetWriteDeadline(time.Now().Add(p.t.opts.WriteTimeout))
		buffers := p.buffers // WriteTo consumes it
		if _, err := buffers.WriteTo(conn); err != nil {
			return err
		}
	}
	return nil
}

// writeSteps writes a frame that is larger than any pooled chunk.
func (p *outbound) writeSteps(conn net.Conn, b []byte) error {
	for len(b) > 0 {
		step := b[:min(len(b), writeStep)]
		_ = conn.SetWriteDeadline(time.Now().Add(p.t.opts.WriteTimeout))
		if _, err := conn.Write(step); err != nil {
			return err
		}
		b = b[len(step):]
	}
	return nil
}
