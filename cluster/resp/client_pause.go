package resp

import (
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Bits of Server.hooked: states that every command has to check. The word is zero nearly always, so
// the check is cheap.
const (
	hookMonitor = 1 << iota // a connection is in MONITOR
	hookPause               // CLIENT PAUSE
	hookGrowth              // see Holds
)

// setHook sets or clears a bit. The caller holds the lock of the state behind it.
func (s *Server) setHook(hook uint32, on bool) {
	if on {
		s.hooked.Or(hook)
	} else {
		s.hooked.And(^hook)
	}
}

// hooks runs before each command: it waits for a pause or a hold to end, and shows the command to monitors. A
// problem is the error to reply instead of running the command.
func (c *conn) hooks(spec *command.Spec, args [][]byte) (problem string) {
	hooked := c.srv.hooked.Load()
	if hooked == 0 {
		return ""
	}
	if hooked&(hookPause|hookGrowth) != 0 && pausable(spec) {
		began := c.srv.now()
		if hooked&hookPause != 0 {
			c.awaitPause(c.tx.mayWrite(spec))
		}
		c.awaitHold(spec, args)
		c.followUsers() // the client may have lost its rights meanwhile
		if c.srv.now().Sub(began) >= longWait && c.presence.look(0) {
			c.srv.stats.abandoned.Add(1)
			c.closing = true
		}
		if c.closing {
			return "ERR the connection was closed while it was paused"
		}
		if c.session.needsPassword(spec) {
			return c.session.passwordNeeded()
		}
		if problem := c.permit(spec, args); problem != "" {
			return problem
		}
	}
	if hooked&hookMonitor != 0 {
		if c.round.scripts.shown { // the lines of the script come first
			c.round.finish()
		}
		feedMonitors(c, spec, args)
	}
	return ""
}

// pause is the state of CLIENT PAUSE.
type pause struct {
	mu      sync.Mutex
	until   time.Time
	all     bool          // reads are paused, too
	changed chan struct{} // closed and replaced when a waiting connection has to check again
}

// set begins a pause or extends the current one, in time or to all commands. As in Redis, a second
// CLIENT PAUSE never shortens it.
func (p *pause) set(s *Server, until time.Time, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := s.now()
	if p.until.Before(now) {
		p.all = false
	}
	if until.After(p.until) {
		p.until = until
	}
	p.all = p.all || all
	s.setHook(hookPause, p.until.After(now))
	p.wakeLocked()
}

func (p *pause) end(s *Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until, p.all = time.Time{}, false
	s.setHook(hookPause, false)
	p.wakeLocked()
}

// wake makes paused connections check again whether they have to wait.
func (p *pause) wake() {
	p.mu.Lock()
	p.wakeLocked()
	p.mu.Unlock()
}

func (p *pause) wakeLocked() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// left returns how long a command still has to wait, and a channel that is closed when it must
// check again.
func (p *pause) left(s *Server, write bool) (time.Duration, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := p.until.Sub(s.now())
	if left <= 0 {
		p.until, p.all = time.Time{}, false
		s.setHook(hookPause, false)
		return 0, nil
	}
	if !write && !p.all {
		return 0, nil
	}
	return left, p.changed
}

// pausable is false for the subcommands of CLIENT, so that a pause can be ended.
func pausable(spec *command.Spec) bool {
	return len(spec.Name) < 7 || spec.Name[:7] != "client|"
}

// awaitPause waits until the pause is over, the connection is killed, or the server closes.
func (c *conn) awaitPause(write bool) {
	for {
		left, changed := c.srv.paused.left(c.srv, write)
		if left <= 0 {
			return
		}
		// CLIENT KILL sets killed and then closes the channel. If that was an earlier channel, nothing
		// would end the wait.
		if c.killed.Load() {
			c.closing = true
			return
		}
		c.round.finish()
		c.working.Store(0)
		c.flush()
		c.meter.account()
		c.rest()
		c.srv.stats.blocked.Add(1)
		timer := time.NewTimer(left)
		select {
		case <-timer.C:
		case <-changed:
		case <-c.srv.stop:
			c.closing = true
		}
		timer.Stop()
		c.srv.stats.blocked.Add(-1)
		c.resume()
		c.working.Store(c.srv.holds.stamp())
		c.meter.restart()
		c.refresh()
		if c.closing = c.closing || c.killed.Load() || c.out.broken != nil; c.closing {
			return
		}
	}
}

func clientPause(who *session, r *command.Reply, args [][]byte) {
	all := true
	switch {
	case len(args) > 4:
		r.Error(wrongSubcommand(args))
		return
	case len(args) == 4 && isWord(args[3], "write"):
		all = false
	case len(args) == 4 && !isWord(args[3], "all"):
		r.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
		return
	}
	ms, ok := command.ParseInt(args[2])
	switch {
	case !ok || ms > maxPause:
		r.Error("ERR timeout is not an integer or out of range")
	case ms < 0:
		r.Error("ERR timeout is negative")
	default:
		who.srv.paused.set(who.srv, who.srv.now().Add(time.Duration(ms)*time.Millisecond), all)
		r.OK()
	}
}

// maxPause is the longest pause in ms. It fits into a time.Duration with room to spare.
const maxPause = int64(1<<63-1) / 2 / int64(time.Millisecond)

func clientUnpause(who *session, r *command.Reply, _ [][]byte) {
	who.srv.paused.end(who.srv)
	r.OK()
}
