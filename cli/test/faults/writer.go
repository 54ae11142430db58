package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// commandTimeout is how long the writer waits for a reply.
	commandTimeout = 3 * time.Second
	// overwritten is the number of keys in each partition that are written again and again.
	overwritten = 4
	// maxViolations bounds the violations that are reported.
	maxViolations = 10
)

// Load describes the requests of a Writer.
type Load struct {
	// Every is the time between two writes to each partition (200 ms).
	Every time.Duration
	// TTL makes every fourth write one of a key that expires after 1 to 2 times this duration. Slack
	// is by how much it may expire early or late.
	TTL, Slack time.Duration
}

// Writer writes to all partitions through all nodes, and remembers the outcome of each write. It
// doesn't wait for one write before it begins the next. After each write it reads that key and an
// earlier one through other nodes, and checks the values.
type Writer struct {
	c     *Cluster
	load  Load
	nodes []*Node // those that the cluster had at the start
	stop  context.CancelFunc
	wg    sync.WaitGroup
	mu    struct {
		sync.Mutex
		random     *rand.Rand
		writes     int
		keys       [][]*key      // by partition; the first ones are overwritten
		acks       [][]time.Time // by partition
		values     []string      // KEY=VALUE of the acknowledged writes
		idle       map[*Node][]*Conn
		violations []error
		failures   []error
	}
}

// Write starts a Writer with the default load.
func (c *Cluster) Write() *Writer { return c.WriteLoad(Load{}) }

// WriteLoad starts a Writer. A cluster can have only one.
func (c *Cluster) WriteLoad(load Load) *Writer {
	if load.Every == 0 {
		load.Every = 200 * time.Millisecond
	}
	w := &Writer{c: c, load: load, nodes: slices.Clone(c.Nodes), stop: func() {}}
	w.mu.random, w.mu.idle = rand.New(rand.NewPCG(1, 1)), map[*Node][]*Conn{}
	w.mu.keys, w.mu.acks = make([][]*key, c.opts.Partitions), make([][]time.Time, c.opts.Partitions)
	for p := range w.mu.keys {
		for i := range overwritten {
			w.mu.keys[p] = append(w.mu.keys[p], newKey(c.Key(p, "again"+strconv.Itoa(i))))
		}
	}
	c.T.Cleanup(w.Stop)
	w.Resume()
	return w
}

// Resume continues after Stop. From then on the writer also uses the nodes that were added meanwhile.
func (w *Writer) Resume() {
	w.Stop()
	w.nodes = slices.Clone(w.c.Nodes)
	var ctx context.Context
	ctx, w.stop = context.WithCancel(context.Background())
	w.wg.Go(func() {
		tick := time.NewTicker(w.load.Every)
		defer tick.Stop()
		for {
			for p := range w.c.opts.Partitions {
				w.wg.Go(func() { w.writeAndRead(p) })
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
}

// Stop begins no more writes, and waits for those that have begun.
func (w *Writer) Stop() {
	w.stop()
	w.wg.Wait()
	for n, conns := range w.mu.idle {
		for _, conn := range conns {
			_ = conn.Close() // the first Close can't fail
		}
		delete(w.mu.idle, n)
	}
}

// Acknowledged returns the number of acknowledged writes.
func (w *Writer) Acknowledged() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, acks := range w.mu.acks {
		n += len(acks)
	}
	return n
}

// TakeFailures returns the errors of the commands that have failed since its last call.
func (w *Writer) TakeFailures() (all []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all, w.mu.failures = w.mu.failures, nil
	return all
}

// LongestGap returns the longest time between since and now in which a partition acknowledged no write.
func (w *Writer) LongestGap(partition int, since time.Time) (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, at := range w.mu.acks[partition] {
		if at.After(since) {
			longest, since = max(longest, at.Sub(since)), at
		}
	}
	return max(longest, time.Since(since))
}

// Progress waits until each partition has acknowledged another write.
func (w *Writer) Progress() {
	w.c.T.Helper()
	since := time.Now()
	w.c.Await("a write to each partition", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for p, acks := range w.mu.acks {
			if len(acks) == 0 || !acks[len(acks)-1].After(since) {
				return fmt.Errorf("%s has acknowledged none", Partition(p))
			}
		}
		return nil
	})
}

func (w *Writer) writeAndRead(partition int) {
	k, value, ttl := w.nextWrite(partition)
	command := []string{"SET", k.name, value}
	if ttl > 0 {
		command = append(command, "PX", strconv.FormatInt(ttl.Milliseconds(), 10))
	}
	began := time.Now()
	_, _, err := w.send(command...)
	w.mu.Lock()
	if !errors.Is(err, errNotSent) {
		k.wrote(value, began, ttl, err == nil)
	}
	if err == nil {
		w.mu.acks[partition] = append(w.mu.acks[partition], time.Now())
		w.mu.values = append(w.mu.values, k.name+"="+value)
	}
	w.mu.Unlock()
	w.readAndRelease(k)
	if k := w.takeAny(partition); k != nil {
		w.readAndRelease(k)
	}
}

// nextWrite takes a key, and chooses a value that no other write has.
func (w *Writer) nextWrite(partition int) (k *key, value string, ttl time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.writes++
	value = strconv.Itoa(w.mu.writes)
	if k = w.mu.keys[partition][w.mu.random.IntN(overwritten)]; k.busy || w.mu.random.IntN(2) == 0 {
		k = newKey(w.c.Key(partition, "once"+value))
		w.mu.keys[partition] = append(w.mu.keys[partition], k)
		if w.load.TTL > 0 && w.mu.random.IntN(2) == 0 {
			ttl = (w.load.TTL + time.Duration(w.mu.random.Int64N(int64(w.load.TTL)))).Truncate(time.Millisecond)
		}
	}
	k.busy = true
	return k, value, ttl
}

// takeAny takes a random key of a partition, or returns nil if that one is busy.
func (w *Writer) takeAny(partition int) *key {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := w.mu.keys[partition][w.mu.random.IntN(len(w.mu.keys[partition]))]
	if k.busy {
		return nil
	}
	k.busy = true
	return k
}

func (w *Writer) readAndRelease(k *key) {
	began := time.Now()
	value, n, err := w.send("GET", k.name)
	w.mu.Lock()
	defer w.mu.Unlock()
	if k.busy = false; err == nil {
		w.judgeLocked(k, value, began, n)
	}
}

func (w *Writer) judgeLocked(k *key, value string, began time.Time, n *Node) {
	if err := k.read(value, began, w.load.Slack); err != nil {
		if len(w.mu.violations) < maxViolations {
			w.c.Logf("VIOLATION through %s: %v", n, err)
		}
		w.mu.violations = append(w.mu.violations, fmt.Errorf("at %.3f through %s: %w", time.Since(w.c.journal.began).Seconds(), n, err))
	}
}

var errNotSent = errors.New("no node takes a connection")

// send sends a command to a random node that takes a connection.
func (w *Writer) send(command ...string) (reply string, n *Node, err error) {
	defer func() {
		if err != nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.mu.failures = append(w.mu.failures, fmt.Errorf("%v: %w", command, err))
		}
	}()
	conn, n := w.connect()
	if conn == nil {
		return "", nil, errNotSent
	}
	if reply, err = conn.Do(commandTimeout, command...); err != nil {
		_ = conn.Close() // the first Close can't fail
		return "", n, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.idle[n] = append(w.mu.idle[n], conn)
	return reply, n, nil
}

func (w *Writer) connect() (*Conn, *Node) {
	w.mu.Lock()
	order := w.mu.random.Perm(len(w.nodes))
	w.mu.Unlock()
	for _, i := range order {
		n := w.nodes[i]
		if conn := w.takeIdle(n); conn != nil {
			return conn, n
		}
		if conn, err := n.Connect(100 * time.Millisecond); err == nil {
			return conn, n
		}
	}
	return nil, nil
}

func (w *Writer) takeIdle(n *Node) *Conn {
	w.mu.Lock()
	defer w.mu.Unlock()
	idle := w.mu.idle[n]
	if len(idle) == 0 {
		return nil
	}
	w.mu.idle[n] = idle[1:]
	return idle[0]
}
