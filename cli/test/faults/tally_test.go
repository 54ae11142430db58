package faults

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// tallyPatience is how long a tally waits for a reply.
const tallyPatience = time.Minute

// tallies are applications whose replies show each write that is lost or repeated. A wrong reply fails the test. So
// does an error or a lost connection, unless the client's node is excused. Then the tally begins again with new keys.
type tallies struct {
	*Cluster
	began time.Time
	every time.Duration
	stop  context.CancelFunc
	group sync.WaitGroup
	mu    struct {
		sync.Mutex
		excused map[*Node]bool
		rounds  map[*tally]int
		longest time.Duration // of the rounds at nodes that aren't excused
	}
}

// tally is one client.
type tally struct {
	node        *Node
	kind        string
	conn, other *Conn
	a, b        string // keys, in different partitions if there are several
}

// wrongReply is a reply that no single run of each command explains.
type wrongReply struct{ error }

// tallyKinds have the commands of round n, which counts from 1.
var tallyKinds = map[string]func(t *tally, n int) error{
	"pipeline": func(t *tally, n int) error {
		return t.conn.pipe(
			fmt.Sprint(2*n-1), []string{"INCR", t.a},
			fmt.Sprint(2*n-1), []string{"GET", t.a},
			"0", []string{"SETNX", t.a, "never"},
			fmt.Sprint(n), []string{"INCR", t.b},
			fmt.Sprint(2*n), []string{"INCR", t.a},
			fmt.Sprint(2*n), []string{"GET", t.a})
	},
	"transaction": func(t *tally, n int) error {
		return t.conn.pipe("OK", []string{"MULTI"}, "QUEUED", []string{"INCR", t.a}, "QUEUED", []string{"INCR", t.b},
			fmt.Sprint(n, n), []string{"EXEC"})
	},
	"script": func(t *tally, n int) error {
		return t.conn.pipe(fmt.Sprint(n), []string{"EVAL", "return redis.call('INCR', KEYS[1])", "1", t.a})
	},
	"several partitions": func(t *tally, _ int) error {
		if err := t.conn.pipe("OK", []string{"MSET", t.a, "1", t.b, "1"}); err != nil {
			return err
		}
		return t.conn.pipe("2", []string{"DEL", t.a, t.b})
	},
	"queue": func(t *tally, n int) error {
		job := strconv.Itoa(n)
		if n%16 == 0 {
			job += strings.Repeat(".", 64<<10)
		}
		popped := make(chan error, 1)
		go func() { popped <- t.other.pipe(t.a+" "+job, []string{"BLPOP", t.a, "0"}, "0", []string{"LLEN", t.a}) }()
		// The length in the reply tells whether the pop came first, so it is no measure.
		_, err := t.conn.Do(tallyPatience, "RPUSH", t.a, job)
		if err != nil {
			t.other.Close()
			<-popped
			return err
		}
		return <-popped
	},
}

// pipe sends commands at once. Each follows its expected reply.
func (c *Conn) pipe(script ...any) error {
	var all []byte
	for i := 1; i < len(script); i += 2 {
		all = appendCommand(all, script[i].([]string))
	}
	_ = c.SetDeadline(time.Now().Add(tallyPatience))
	if _, err := c.Write(all); err != nil {
		return err
	}
	for i := 0; i < len(script); i += 2 {
		if got, err := c.read(); err != nil {
			return fmt.Errorf("%.40s: %w", script[i+1], err)
		} else if got != script[i] {
			return wrongReply{fmt.Errorf("%.40s: got %.60q, want %.60q", script[i+1], got, script[i])}
		}
	}
	return nil
}

// startTallies starts a tally of each kind at each node.
func startTallies(c *Cluster, every time.Duration, excused ...*Node) *tallies {
	ctx, stop := context.WithCancel(c.T.Context())
	ts := &tallies{Cluster: c, began: time.Now(), every: every, stop: stop}
	ts.mu.excused, ts.mu.rounds = map[*Node]bool{}, map[*tally]int{}
	ts.excuse(excused...)
	c.T.Cleanup(ts.group.Wait)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, n := range c.Nodes {
		for kind := range tallyKinds {
			t := &tally{node: n, kind: kind}
			ts.mu.rounds[t] = 0
			ts.group.Go(func() {
				for ts.pause(ctx) == nil {
					ts.judge(t, ts.count(ctx, t))
				}
			})
		}
	}
	return ts
}

// pause waits between two rounds. The pauses grow, so that a long scene doesn't cost much more than a short one.
func (ts *tallies) pause(ctx context.Context) error {
	return wait.For(ctx, max(ts.every, time.Since(ts.began)/30))
}

// count runs rounds with new keys, until one fails or ctx ends.
func (ts *tallies) count(ctx context.Context, t *tally) (err error) {
	for _, conn := range []**Conn{&t.conn, &t.other} {
		if *conn, err = t.node.Connect(time.Second); err != nil {
			return err
		}
		defer (*conn).Close()
	}
	name := fmt.Sprint(t.kind, " at ", t.node, " since ", time.Now().UnixNano())
	t.a, t.b = ts.Key(0, name+" a"), ts.Key(ts.opts.Partitions-1, name+" b")
	for n := 1; err == nil && ctx.Err() == nil; n++ {
		began := time.Now()
		if err = tallyKinds[t.kind](t, n); err == nil {
			ts.mu.Lock()
			if ts.mu.rounds[t]++; !ts.mu.excused[t.node] {
				ts.mu.longest = max(ts.mu.longest, time.Since(began))
			}
			ts.mu.Unlock()
			_ = ts.pause(ctx)
		}
	}
	return err
}

func (ts *tallies) judge(t *tally, err error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if _, wrong := errors.AsType[wrongReply](err); wrong || err != nil && !ts.mu.excused[t.node] {
		ts.Logf("VIOLATION: %s at %s: %v", t.kind, t.node, err)
		ts.T.Errorf("at %.3f, %s at %s: %v", time.Since(ts.journal.began).Seconds(), t.kind, t.node, err)
	}
}

// excuse lets the clients of nodes fail from now on.
func (ts *tallies) excuse(nodes ...*Node) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, n := range nodes {
		ts.mu.excused[n] = true
	}
}

// advance waits until each tally that isn't excused has begun and finished a round.
func (ts *tallies) advance() {
	ts.T.Helper()
	due := map[*tally]int{}
	ts.Await("the tallies", func() error {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		var err error
		for t, rounds := range ts.mu.rounds {
			if due[t] == 0 {
				due[t] = rounds + 2
			}
			if rounds < due[t] && !ts.mu.excused[t.node] {
				err = fmt.Errorf("%s at %s stands still", t.kind, t.node)
			}
		}
		return err
	})
}

// end lets the rounds finish, and returns the longest one at a node that wasn't excused.
func (ts *tallies) end() time.Duration {
	ts.stop()
	ts.group.Wait()
	return ts.mu.longest
}
