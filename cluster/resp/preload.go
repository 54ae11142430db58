package resp

import (
	"bytes"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Preloader is an Executor whose reads may wait for a disk. A connection runs its reads one after the other, so it
// first has their rows loaded side by side.
type Preloader interface {
	// SlowDisk reports whether preloading pays at the moment.
	SlowDisk() bool
	// Preload returns when the caches have the rows of some commands, which have passed Spec.Check.
	Preload(commands []command.Queued)
}

const (
	// These bound the reads that are preloaded together. The caches must keep their rows until they run.
	preloadedReads, preloadedArgs = 128, 2048
	// slowCommand is the time from which a read has probably waited for the disk.
	slowCommand = 100 * time.Microsecond
)

// onSlowDisk returns an executor, which may be nil, as a Preloader. It returns nil if that doesn't pay.
func onSlowDisk(exec Executor) Preloader {
	if p, ok := exec.(Preloader); ok && p.SlowDisk() {
		return p
	}
	return nil
}

// preloads collects reads by their executors.
type preloads struct {
	reads map[Preloader][]command.Queued
	count int
}

func (ps *preloads) add(exec Executor, spec *command.Spec, args [][]byte) {
	p := onSlowDisk(exec)
	if p == nil || !namesKeys(spec) || spec.Flags&command.Write != 0 && !exec.Leading() {
		return
	}
	if ps.reads == nil {
		ps.reads = map[Preloader][]command.Queued{}
	}
	ps.reads[p], ps.count = append(ps.reads[p], command.Queued{Spec: spec, Args: args}), ps.count+1
}

func namesKeys(spec *command.Spec) bool { return spec != nil && spec.Scope == command.ScopeKeys }

// run preloads in all partitions at once. A single read looks after itself.
func (ps *preloads) run() {
	if ps.count < 2 {
		return
	}
	var group sync.WaitGroup
	for p, reads := range ps.reads {
		group.Go(func() { p.Preload(reads) })
	}
	group.Wait()
}

// addRequests adds the first requests of a lane.
func (ps *preloads) addRequests(exec Executor, reqs []*command.Request) {
	if onSlowDisk(exec) == nil {
		return
	}
	left := preloadedArgs
	for _, req := range reqs[:min(len(reqs), preloadedReads)] {
		if left -= len(req.Args); left >= 0 && req.Outcome != command.Answered {
			ps.add(exec, req.Spec, req.Args)
		}
	}
}

// maybePreload is called before the i-th read of a lane, and preloads the next ones from time to time.
func maybePreload(exec Executor, reqs []*command.Request, i int) {
	if i%preloadedReads == 0 {
		var ps preloads
		ps.addRequests(exec, reqs[i:])
		ps.run()
	}
}

// preloadConfirmed preloads the first reads of all lanes that this node's followers answer.
func preloadConfirmed(lanes []*lane) {
	var ps preloads
	for _, l := range lanes {
		if l.point.Term != 0 {
			ps.addRequests(l.exec, l.reqs)
		}
	}
	ps.run()
}

// preloadParts preloads the parts of a read over several partitions.
func preloadParts(backend Backend, whole *call) {
	if whole.isWrite() { // the lanes of a write run side by side
		return
	}
	var ps preloads
	for _, k := range whole.parts {
		if exec := backend.Executor(k.ns, k.partition); exec != nil {
			if onSlowDisk(exec) == nil { // they all have the same disk
				return
			}
			ps.add(exec, k.Spec, k.Args)
		}
	}
	ps.run()
}

// preload preloads a command and those that follow in the buffer, unless an earlier call has covered it. That includes
// writes, because a large read between them divides them into rounds.
func (la *lookahead) preload(in *input, t *target, spec *command.Spec, args [][]byte) {
	if in.parser.pos <= la.preloaded || in.parser.pos == len(in.buf) {
		return
	}
	var ps preloads
	if ps.add(in.srv.backend.Executor(t.ns, t.partition), spec, args); ps.count == 0 {
		return
	}
	p := newParser(in.parser.maxBulk, in.parser.maxQuery)
	p.pos = in.parser.pos
	for n, left := 0, preloadedArgs; n < preloadedReads; n, left = n+1, left-p.count() {
		if whole, _ := p.next(in.buf, false); !whole || p.count() == 0 || p.count() > left {
			break
		}
		next := make([][]byte, p.count())
		for i := range next {
			next[i] = p.arg(in.buf, i)
		}
		ps.addLine(in.srv, t, next)
		la.preloaded = p.pos
	}
	ps.run()
}

// addLine adds a command line that nobody has checked, for the namespace of t.
func (ps *preloads) addLine(srv *Server, t *target, args [][]byte) {
	spec, _, _ := command.Resolve(args, &command.DefaultLimits)
	if !namesKeys(spec) {
		return
	}
	keys := spec.KeyPositions(nil, args)
	if len(keys) == 0 {
		return
	}
	if t.prefixed {
		for _, at := range keys {
			args[at] = args[at][bytes.IndexByte(args[at], ':')+1:]
		}
	}
	ps.add(srv.backend.Executor(t.ns, t.ns.partition(args[keys[0]])), spec, args)
}
