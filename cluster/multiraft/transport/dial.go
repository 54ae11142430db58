package transport

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

// connect dials a node and performs the handshake. It returns a connection without deadlines.
// Errors are ErrUnknownNode, a *RemoteError from the other node, or a network error.
func (t *Transport) connect(ctx context.Context, to NodeID, kind byte) (net.Conn, error) {
	addr, ok := t.opts.Resolve(to)
	if !ok {
		return nil, fmt.Errorf("%w: %d", ErrUnknownNode, to)
	}
	ctx, cancel := context.WithTimeout(ctx, t.opts.DialTimeout)
	defer cancel()
	conn, err := t.opts.Dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("transport: dial node %d: %w", to, err)
	}
	if err := t.shake(ctx, conn, to, kind); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("transport: handshake with node %d at %s: %w", to, addr, err)
	}
	return conn, nil
}

// shake sends the hello and reads the welcome.
func (t *Transport) shake(ctx context.Context, conn net.Conn, to NodeID, kind byte) error {
	keepAlive(conn)
	if kind != kindSnapshot {
		setUserTimeout(conn, t.opts.WriteTimeout)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(aLongTimeAgo) })
	defer stop()
	h := hello{
		kind: kind, from: t.opts.Self, to: to, process: t.process,
		connection: t.connections.Add(1), cluster: t.opts.Cluster,
	}
	if _, err := conn.Write(appendHello(nil, h)); err != nil {
		return err
	}
	w, err := readWelcome(conn)
	if err != nil {
		return err
	}
	if w.status != StatusOK {
		return &RemoteError{Node: to, Status: w.status, Reason: w.reason}
	}
	if w.node != to {
		return &RemoteError{Node: to, Status: StatusNode, Reason: fmt.Sprintf("the address belongs to node %d", w.node)}
	}
	if !stop() { // ctx ended, so the deadline is in the past or about to be
		return context.Cause(ctx)
	}
	return nil
}

// aLongTimeAgo, set as a deadline, aborts pending reads and writes.
var aLongTimeAgo = time.Unix(1, 0)

// keepAlive makes the kernel detect within about 20 s that the other node has vanished silently.
func keepAlive(conn net.Conn) {
	if tcp, ok := secure.Raw(conn).(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 3,
		})
	}
}
