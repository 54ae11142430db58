package resp

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// Reads of a partition that another node leads are answered here if this node has a replica. Its
// state may be behind, so the leader is asked how far the replica must be. One question is on its way
// to a node at a time. It asks for all reads that waited when it was sent, of all connections and
// partitions, and later reads wait for the next one. Whenever the leader can't confirm a read, the
// read is forwarded like any other command.
//
// Clients whose reads were answered together send their next ones within a short time, one after the
// other. The first of them would get a question of its own. So a question lingers for a moment, until
// three quarters of the reads wait that were under way when the last answer came. With a single client,
// it never does.

const (
	// patience is how long a read waits for the leader's answer before it is forwarded.
	patience = 200 * time.Millisecond
	// askAgain is how long reads are forwarded after a line couldn't be opened.
	askAgain = 200 * time.Millisecond
	// linger is how long a question waits for more reads.
	linger = time.Millisecond
)

// asker asks one node for read points.
type asker struct {
	f    *forwarder
	node uint64
	kick chan struct{}

	mu struct {
		sync.Mutex
		next   question
		enough int       // the number of waiting lanes for which no question lingers
		asked  question  // on its way
		since  time.Time // when asked was sent, or when reads began to wait for a line; zero if none wait
		silent time.Time // the node couldn't be reached; don't ask before this time
	}
}

// question holds lanes that wait for a read point, and the places of their partitions.
type question struct {
	lanes  []unconfirmed
	places map[laneKey]int
	wire   []*forwardpb.Place
}

type unconfirmed struct {
	lane   *lane
	leader Node
	place  int
	done   func()
}

// mayReadHere reports whether a replica that doesn't lead may answer a lane.
func (l *lane) mayReadHere() bool {
	if l.atLeader || l.ns.ReadQuorum {
		return false
	}
	for _, k := range l.calls {
		if k.isWrite() || k.blocks() || k.Spec == command.WatchRead || k.Spec.Flags&(command.Scripted|command.OnIndex) != 0 {
			return false
		}
	}
	return true
}

// confirm asks the leader for a lane's read point, and calls done when the lane has it. If it doesn't
// get one, it forwards the lane.
func (f *forwarder) confirm(to Node, l *lane, done func()) {
	if a := f.askerOf(to); a == nil || !a.add(to, l, done) {
		f.send(to, l, done)
	}
}

// askerOf returns the asker for a node, and makes it if needed. It returns nil if the node can't be asked.
func (f *forwarder) askerOf(to Node) *asker {
	if !to.Lines {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.closed {
		return nil
	}
	a := f.mu.askers[to.ID]
	if a == nil {
		a = &asker{f: f, node: to.ID, kick: make(chan struct{}, 1)}
		f.mu.askers[to.ID] = a
		f.group.Go(func() { a.run(f.ctx) })
	}
	return a
}

// add adds a lane to the next question. It returns false if the node doesn't answer questions at the
// moment.
func (a *asker) add(to Node, l *lane, done func()) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.f.srv.now()
	if now.Before(a.mu.silent) || a.overdue(now) {
		return false
	}
	if a.mu.since.IsZero() {
		a.mu.since = now
	}
	q := &a.mu.next
	at := laneKey{l.ns, l.partition}
	place, ok := q.places[at]
	if !ok {
		if q.places == nil {
			q.places = make(map[laneKey]int)
		}
		place = len(q.places)
		q.places[at] = place
		q.wire = append(q.wire, &forwardpb.Place{
			Namespace: l.ns.Name, Partition: uint32(l.partition), Partitions: uint32(l.ns.Partitions),
		})
	}
	q.lanes = append(q.lanes, unconfirmed{l, to, place, done})
	if n := len(q.lanes); n == 1 || n == a.mu.enough {
		wakeup.Send(a.kick)
	}
	return true
}

// overdue reports whether an answer should have come. The caller holds the lock.
func (a *asker) overdue(now time.Time) bool {
	return !a.mu.since.IsZero() && now.Sub(a.mu.since) > patience
}

// run asks whenever reads wait, until the forwarder is closed.
func (a *asker) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.kick:
		}
		line, err := a.f.srv.opt.OpenLine(ctx, a.node)
		if err == nil {
			err = a.exchange(ctx, line)
			line.Close()
		}
		a.f.srv.opt.Logger.Debug("asking for read points failed", "node", a.node, "error", err)
		a.mu.Lock()
		if line == nil {
			a.mu.silent = a.f.srv.now().Add(askAgain)
		}
		lanes := a.takeLanes()
		a.mu.since = time.Time{}
		a.mu.Unlock()
		a.forward(lanes)
	}
}

// exchange sends a question and receives its answer in turn, until the line breaks.
func (a *asker) exchange(ctx context.Context, line Line) error {
	for {
		if err := a.gather(ctx); err != nil {
			return err
		}
		points, err := ask(line, a.begin())
		if err != nil {
			return err
		}
		a.answer(points)
	}
}

// gather returns when reads wait and the question needn't linger any more.
func (a *asker) gather(ctx context.Context) error {
	var late <-chan time.Time
	for {
		a.mu.Lock()
		waiting, enough := len(a.mu.next.lanes), a.mu.enough
		if waiting == 0 { // also after the lanes were forwarded, because the line took long to open
			a.mu.since = time.Time{}
		}
		a.mu.Unlock()
		if waiting > 0 && waiting >= enough {
			return nil
		}
		if waiting > 0 && late == nil {
			late = time.After(linger)
		}
		select {
		case <-a.kick:
		case <-late:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func ask(line Line, q *forwardpb.Question) ([]*forwardpb.Point, error) {
	question, err := proto.Marshal(q)
	if err != nil {
		return nil, err
	}
	answer, err := line.Ask(question)
	if err != nil {
		return nil, err
	}
	var points forwardpb.Points
	err = proto.Unmarshal(answer, &points)
	return points.Points, err
}

// begin makes the collected question the one that is on its way.
func (a *asker) begin() *forwardpb.Question {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.asked, a.mu.next = a.mu.next, question{}
	a.mu.since = a.f.srv.now()
	return &forwardpb.Question{Places: a.mu.asked.wire}
}

// answer gives the waiting lanes their points, and forwards those that got none.
func (a *asker) answer(points []*forwardpb.Point) {
	a.mu.Lock()
	q := a.mu.asked
	a.mu.asked, a.mu.since = question{}, time.Time{}
	if len(a.mu.next.lanes) > 0 {
		a.mu.since = a.f.srv.now()
	}
	a.mu.enough = (len(q.lanes) + len(a.mu.next.lanes)) * 3 / 4
	a.mu.Unlock()
	for _, u := range q.lanes {
		if u.place >= len(points) || points[u.place].Term == 0 {
			a.f.send(u.leader, u.lane, u.done)
			continue
		}
		p := points[u.place]
		u.lane.point = command.ReadPoint{Term: p.Term, Index: p.Index, Now: p.Now, History: p.History}
		u.done()
	}
}

// takeLanes removes and returns all waiting lanes. The caller holds the lock.
func (a *asker) takeLanes() []unconfirmed {
	lanes := append(a.mu.asked.lanes, a.mu.next.lanes...)
	a.mu.asked.lanes, a.mu.next = nil, question{}
	return lanes
}

func (a *asker) forward(lanes []unconfirmed) {
	for _, u := range lanes {
		a.f.send(u.leader, u.lane, u.done)
	}
}

// expire forwards the waiting lanes if the answer is overdue.
func (a *asker) expire(now time.Time) {
	var lanes []unconfirmed
	a.mu.Lock()
	if a.overdue(now) {
		lanes = a.takeLanes()
	}
	a.mu.Unlock()
	a.forward(lanes)
}

// readHere answers a lane from this node's replica, which has to reach the lane's read point first. If
// it doesn't, the leader answers the next attempt.
func (ls *lanes) readHere(l *lane) {
	reached := l.exec.Reach(l.point)
	for i, k := range l.calls {
		if i > 0 { // see preloadConfirmed
			maybePreload(l.exec, l.reqs, i)
		}
		k.AsOf = l.point.Now
		if !reached || !readBounded(l.exec, &k.Request, k.mayBeLarge(), &k.isLarge) {
			k.Outcome, l.atLeader = command.Elsewhere, true
		}
		k.AsOf = 0
	}
	l.point = command.ReadPoint{}
	if !l.atLeader {
		ls.srv.stats.confirmed.Add(uint64(len(l.calls)))
	}
}

// ReadPoints answers a question from another node's Line with a read point for each of its places. It may be
// called concurrently, and after Close.
func (s *Server) ReadPoints(question []byte) ([]byte, error) {
	var q forwardpb.Question
	if err := proto.Unmarshal(question, &q); err != nil {
		return nil, err
	}
	answer := &forwardpb.Points{Points: make([]*forwardpb.Point, len(q.Places))}
	for i, at := range q.Places {
		answer.Points[i] = &forwardpb.Point{}
		exec, _ := s.find(at.Namespace, at.Partition, at.Partitions)
		if exec == nil {
			continue
		}
		if p, ok := exec.ReadPoint(); ok {
			answer.Points[i] = &forwardpb.Point{Term: p.Term, Index: p.Index, Now: p.Now, History: p.History}
		}
	}
	return proto.Marshal(answer)
}
