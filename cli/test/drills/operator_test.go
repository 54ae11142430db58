package drills

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// operator has a machine of their own, and so their own state files.
type operator struct{ dir string }

// mishap is what happens to a tool at one of its calls.
type mishap string

const (
	kill    mishap = "is killed"          // its connections close
	crash   mishap = "loses its machine"  // its connections stay open for a while
	suspend mishap = "loses its network"  // its calls wait until the network is back
	notice  mishap = "has reached a call" // nothing
)

// switchPosts is the usual number of POST requests of a switchover.
const switchPosts = 5

// trap names a call of a tool. Only POST requests change a cluster's role, so the calls are counted from one.
type trap struct {
	mishap       mishap
	posts, calls int    // the call is that many writes to the network after that many POST requests
	sent         bool   // the call is on its way when the mishap comes
	from         string // the count begins with the first write that contains this
	after        string // the count begins when the tool has printed this
}

func (d *drill) drawTrap(m mishap, posts int) *trap {
	t := &trap{mishap: m, posts: d.rng.IntN(posts + 1), sent: d.oneIn(2)}
	if t.calls = pick(d, 0, 0, d.rng.IntN(20)); t.posts == 0 {
		t.calls = d.rng.IntN(200)
	}
	if m == kill && d.oneIn(2) {
		t.mishap = crash
	}
	return t
}

// run is an operator's switchover, failover or failback.
type run struct {
	*process
	d      *drill
	by     *operator
	out    *screen
	host   *memnet.Host
	trap   *trap // nil for an undisturbed run
	sprung atomic.Bool

	mu sync.Mutex // guards the counts of trap
}

// operate starts a command that switches between two clusters, at any site that works. trap may be nil.
func (d *drill) operate(by *operator, from, to *cluster, line string, trap *trap) *run {
	d.must(os.MkdirAll(by.dir, 0o700))
	r := &run{d: d, by: by, out: d.story.of(by.dir), trap: trap}
	r.host = pick(d, d.office, d.office, d.primary.Host, to.Host).Neighbour()
	switch verb := strings.Fields(line)[1]; verb {
	case "failback":
		line += fmt.Sprintf(" --dir %s/failback-%d", by.dir, d.failbacks)
		fallthrough
	case "switchover", "failover":
		line += fmt.Sprintf(" --state %s/%s-%s-%s.json", by.dir, verb, from, to)
	}
	if trap != nil {
		d.tell("the next command has the trap %+v", *trap)
	}
	r.process = d.spawnOn(r.dial, r.out, line)
	return r
}

// dead reports whether the run was killed. Goroutines can't be, so it goes on without a screen and a network, and
// its operator goes on with a copy of the files.
func (r *run) dead() bool { return r.out.off.Load() }

// finishOrKilled waits for the mishap of a run, or else for its end.
func (d *drill) finishOrKilled(r *run, codes ...int) {
	d.await(5*time.Minute, func() error {
		if r.running() && !r.dead() {
			return fmt.Errorf("%s doesn't end", r.line)
		}
		return nil
	})
	if !r.dead() {
		d.finish(r.process, codes...)
	}
}

// reaches counts a write to the network, and reports whether the trap names it.
func (r *run) reaches(written []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.trap
	if t == nil || !bytes.Contains(written, []byte(t.from)) || !strings.Contains(r.out.String(), t.after) {
		return false
	}
	t.from, t.after = "", ""
	if t.posts > 0 && bytes.HasPrefix(written, []byte("POST ")) {
		t.posts--
	}
	if t.posts > 0 {
		return false
	}
	t.calls--
	return t.calls == -1
}

func (r *run) spring(written []byte) {
	call, _, _ := bytes.Cut(written, []byte(" HTTP/1.1"))
	r.d.tell("the command of %s %s at %.120q", r.by.dir, r.trap.mishap, call)
	switch r.trap.mishap {
	case suspend:
		r.host.Isolate(true)
	case kill, crash:
		if err := os.CopyFS(r.by.dir+"+", os.DirFS(r.by.dir)); err != nil {
			r.d.Error(err)
		}
		r.by.dir += "+"
		r.out.off.Store(true)
		r.interrupt()
	}
	r.sprung.Store(true)
}

func (r *run) dial(ctx context.Context, address string) (net.Conn, error) {
	if r.dead() {
		return nil, syscall.ENETDOWN
	}
	conn, err := r.host.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return trapped{conn, r}, nil
}

// trapped is a connection of a run.
type trapped struct {
	net.Conn
	r *run
}

func (c trapped) Write(b []byte) (int, error) {
	if c.r.reaches(b) {
		if c.r.trap.sent {
			defer c.r.spring(b)
		} else {
			c.r.spring(b)
		}
	}
	if c.r.dead() {
		_ = c.SetDeadline(time.Now()) // gRPC spins until its reader fails too
		return 0, syscall.ENETDOWN
	}
	return c.Conn.Write(b)
}

func (c trapped) Close() error {
	if c.r.dead() && c.r.trap.mishap == crash {
		time.AfterFunc(20*time.Second, func() { c.Conn.Close() })
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}
