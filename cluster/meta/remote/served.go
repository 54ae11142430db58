package remote

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
)

// nodeSession is the node's side of a session.
type nodeSession struct {
	server  *Server
	stream  remotepb.Registry_SessionServer
	process string

	ctx  context.Context // ends with the session
	stop context.CancelCauseFunc
	out  chan *remotepb.ServerMessage
	beat chan struct{} // signals that a heartbeat arrived
	// slots has an element for each request in progress.
	slots chan struct{}

	mu struct {
		sync.Mutex
		claims map[uint64]changefeed.Claim // keyed by the id of the request that claimed
	}
}

func newServed(s *Server, stream remotepb.Registry_SessionServer) *nodeSession {
	v := &nodeSession{
		server: s, stream: stream, out: make(chan *remotepb.ServerMessage, maxRequests), beat: make(chan struct{}, 1),
		slots: make(chan struct{}, maxRequests),
	}
	v.ctx, v.stop = context.WithCancelCause(stream.Context())
	v.mu.claims = map[uint64]changefeed.Claim{}
	return v
}

// hello waits for the process's hello and checks it.
func (v *nodeSession) hello() (*remotepb.Hello, error) {
	limit := time.AfterFunc(v.server.o.Patience, func() { v.stop(errSilent) })
	defer limit.Stop()
	first := make(chan *remotepb.ClientMessage, 1)
	v.server.group.Go(func() { // ends with the stream, at the latest when the handler returns
		m, err := v.stream.Recv()
		if err != nil {
			v.stop(err)
			return
		}
		first <- m
	})
	select {
	case m := <-first:
		if err := validHello(m.GetHello()); err != nil {
			return nil, err
		}
		return m.GetHello(), nil
	case <-v.ctx.Done():
		return nil, status.Convert(context.Cause(v.ctx)).Err()
	}
}

// run returns when the session is over: the process ended it, died or was silent for too long, or
// the node shuts down. It doesn't wait for transmit. If a process reads nothing, transmit is
// blocked until run returns and that ends the stream.
func (v *nodeSession) run() error {
	v.server.group.Go(v.receive)
	v.server.group.Go(func() {
		if err := v.transmit(); err != nil {
			v.stop(err)
		}
	})
	limit := time.NewTimer(v.server.o.Patience)
	defer limit.Stop()
	ended, why := v.server.ended.Done(), errSilent
	for {
		select {
		case <-v.beat:
			if why == errSilent {
				limit.Reset(v.server.o.Patience)
			}
		case <-ended: // transmit tells the process, which answers by ending the stream
			ended, why = nil, errEnds
			limit.Reset(min(farewellWithin, v.server.o.Patience))
		case <-limit.C:
			v.stop(why)
		case <-v.ctx.Done():
			return context.Cause(v.ctx)
		}
	}
}

// welcome returns the first message to the process.
func (v *nodeSession) welcome() *remotepb.ServerMessage {
	w := &remotepb.Welcome{Cluster: v.server.o.Cluster, PatienceMs: v.server.o.Patience.Milliseconds()}
	if v.server.o.Nodes != nil {
		nodes := v.server.o.Nodes()
		w.Nodes = nodes[:min(len(nodes), maxNodes)]
	}
	return &remotepb.ServerMessage{What: &remotepb.ServerMessage_Welcome{Welcome: w}}
}

// transmit is the only goroutine that sends on the stream. It sends answers, and views as they
// change.
func (v *nodeSession) transmit() error {
	if err := v.stream.Send(v.welcome()); err != nil {
		return err
	}
	views := v.server.o.Registry.Watch(v.ctx)
	d := newDiffer(func(c *remotepb.Changes) error {
		return v.stream.Send(&remotepb.ServerMessage{What: &remotepb.ServerMessage_Changes{Changes: c}})
	})
	watched := views
	var wait <-chan time.Time
	for {
		select {
		case m := <-v.out:
			if err := v.stream.Send(m); err != nil {
				return err
			}
		case view, ok := <-watched:
			if !ok {
				return status.Error(codes.Unavailable, "changefeed registry: the node's registry was closed")
			}
			if err := d.show(view); err != nil {
				return err
			}
			if view.Frozen { // another node may reach etcd
				return v.farewell("the node can't reach etcd")
			}
			watched, wait = nil, time.After(showEvery)
		case <-wait:
			watched, wait = views, nil
		case <-v.server.ended.Done():
			return v.farewell("the node ends")
		case <-v.ctx.Done():
			return context.Cause(v.ctx)
		}
	}
}

// farewell asks the process to end the session.
func (v *nodeSession) farewell(why string) error {
	f := &remotepb.Farewell{Why: why}
	return v.stream.Send(&remotepb.ServerMessage{What: &remotepb.ServerMessage_Farewell{Farewell: f}})
}

// receive handles the process's messages until the stream ends.
func (v *nodeSession) receive() {
	for {
		m, err := v.stream.Recv()
		if err == io.EOF {
			err = errLeft
		}
		if err == nil {
			err = v.take(m)
		}
		if err != nil {
			v.stop(err)
			return
		}
	}
}

var errLeft = status.Error(codes.Canceled, "the process ended it")

// take handles one message.
func (v *nodeSession) take(m *remotepb.ClientMessage) error {
	if b := m.GetBeat(); b != nil {
		wakeup.Send(v.beat)
		v.say(&remotepb.ServerMessage{What: &remotepb.ServerMessage_Beat{Beat: b}})
		return nil
	}
	r := m.GetRequest()
	if r == nil {
		return nil // from a later version
	}
	select {
	case v.slots <- struct{}{}:
	default:
		return status.Errorf(codes.ResourceExhausted, "changefeed registry: more than %d requests at once", maxRequests)
	}
	if v.ctx.Err() != nil {
		return context.Cause(v.ctx)
	}
	v.server.group.Go(func() {
		answer := v.serve(r)
		// before the answer, because the process may send the next request as soon as it has that
		<-v.slots
		v.say(&remotepb.ServerMessage{What: &remotepb.ServerMessage_Response{Response: answer}})
	})
	return nil
}

// say queues a message, unless the session ends first.
func (v *nodeSession) say(m *remotepb.ServerMessage) {
	select {
	case v.out <- m:
	case <-v.ctx.Done():
	}
}

// keep records a claim. It returns false if the session is over.
func (v *nodeSession) keep(id uint64, c changefeed.Claim) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.claims == nil || v.mu.claims[id] != nil {
		return false
	}
	v.mu.claims[id] = c
	return true
}

func (v *nodeSession) claimOf(id uint64) changefeed.Claim {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.claims[id]
}

func (v *nodeSession) forget(id uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.mu.claims, id)
}

// release gives back all claims and returns their number. After it, keep refuses new claims.
func (v *nodeSession) release() int {
	v.mu.Lock()
	claims := v.mu.claims
	v.mu.claims = nil
	v.mu.Unlock()
	var group sync.WaitGroup
	for _, c := range claims {
		group.Go(func() { v.giveBack(c) })
	}
	group.Wait()
	return len(claims)
}

func (v *nodeSession) giveBack(c changefeed.Claim) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(v.ctx), releaseWithin)
	defer cancel()
	if err := c.Release(ctx); err != nil {
		v.server.o.Logger.Warn("a process's claim wasn't given back; it ends by its lease", "process", v.process, "err", fmt.Sprint(err))
	}
}
