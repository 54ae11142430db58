package direct

import (
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc"
)

// Pool keeps a gRPC connection to each node that was asked for. Its methods may be called from any
// goroutine. The zero Pool is ready to use.
type Pool struct {
	Options []grpc.DialOption // for GRPC; set them before the first call
	Limit   int               // of the number of connections, or 0; set it before the first call

	mu     sync.Mutex
	conns  map[string]*grpc.ClientConn
	closed bool
}

// ErrClosed is the error of a Pool's Conn after Close.
var ErrClosed = errors.New("the client was closed")

// Conn returns the connection to a node. It belongs to the pool. It connects at the first call.
func (p *Pool) Conn(address string) (*grpc.ClientConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if conn := p.conns[address]; conn != nil {
		return conn, nil
	}
	if p.Limit > 0 && len(p.conns) >= p.Limit {
		return nil, fmt.Errorf("over %d nodes", p.Limit)
	}
	conn, err := GRPC(address, p.Options...)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", address, err)
	}
	if p.conns == nil {
		p.conns = map[string]*grpc.ClientConn{}
	}
	p.conns[address] = conn
	return conn, nil
}

// Close closes the connections. Further calls of Conn fail.
func (p *Pool) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	var errs []error
	for _, conn := range p.conns {
		errs = append(errs, conn.Close())
	}
	clear(p.conns)
	return errors.Join(errs...)
}
