package resp

import (
	"context"
	"errors"
	"iter"
	"net"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// nullBackend gives the same answer to every request. So a benchmark shows the cost of the front
// end itself.
type nullBackend struct {
	ns   *Namespace
	exec *nullExecutor
}

func (b nullBackend) Namespace(string) (*Namespace, bool) { return b.ns, true }
func (b nullBackend) Namespaces() iter.Seq[*Namespace]    { return slices.Values([]*Namespace{b.ns}) }
func (b nullBackend) Executor(*Namespace, int) Executor   { return b.exec }
func (b nullBackend) Leader(*Namespace, int) (Node, bool) { return Node{ID: 1}, true }
func (b nullBackend) Nodes() []Node                       { return nil }
func (b nullBackend) Replicas(*Namespace, int) []Node     { return nil }
func (b nullBackend) Info(*Namespace, string) []InfoField { return nil }

type nullExecutor struct{}

func (*nullExecutor) Unblock(*command.Request, command.UnblockHow) {}

func (*nullExecutor) Recall(context.Context, *command.Recall) ([]command.Verdict, error) {
	return nil, errors.ErrUnsupported
}

func (*nullExecutor) ExpectReads() {}

func (*nullExecutor) Prefetch(*store.Prefetcher, []byte) {}
func (*nullExecutor) LacksQuorum() bool                  { return false }
func (*nullExecutor) Leading() bool                      { return true }

func (*nullExecutor) ReadPoint() (p command.ReadPoint, ok bool) { return p, false }

func (*nullExecutor) Progress() command.ReadPoint          { return command.ReadPoint{Term: 1} }
func (*nullExecutor) Size() (keys, expires int64, ok bool) { return 0, 0, false }
func (*nullExecutor) AverageTTL() (float64, error)         { return 0, nil }

func (*nullExecutor) Reach(command.ReadPoint) bool { return false }

func (*nullExecutor) Read(r *command.Request) bool {
	if r.Spec.Gather == command.GatherArray {
		r.Reply.Array(len(r.Args) - 1)
		for range r.Args[1:] {
			r.Reply.Null()
		}
	} else {
		r.Reply.Int(1)
	}
	return true
}

func (e *nullExecutor) Submit(reqs []*command.Request, done func()) {
	for _, r := range reqs {
		e.Read(r)
		r.Outcome = command.Answered
	}
	done()
}

// discard is a connection that discards writes and never receives anything.
type discard struct{}

func (discard) Read([]byte) (int, error)         { return 0, net.ErrClosed }
func (discard) Write(b []byte) (int, error)      { return len(b), nil }
func (discard) Close() error                     { return nil }
func (discard) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (discard) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (discard) SetDeadline(time.Time) error      { return nil }
func (discard) SetReadDeadline(time.Time) error  { return nil }
func (discard) SetWriteDeadline(time.Time) error { return nil }
