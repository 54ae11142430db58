package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cli/test/robustness"
)

// history records concurrent reads and writes of one key in each partition, by two clients at each
// node. Unlike a Writer's, their commands overlap on the same key.
type history struct {
	c       *Cluster
	clients []*historyClient
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

type historyClient struct {
	robustness.Recorder
	node     *Node
	conn     *Conn // nil after an error
	random   *rand.Rand
	answered atomic.Int64
}

const (
	// All clients start each round together, and send roundCommands commands without a pause.
	historyRound  = 500 * time.Millisecond
	roundCommands = 4
	// keyLife is how long the clients use one set of keys. It bounds the checker's search, which
	// doubles with each write of unknown outcome.
	keyLife = 10 * time.Second
)

// record starts the clients of a history.
func record(c *Cluster) *history {
	h := &history{c: c}
	// Virtual time stands still while commands run. A counter keeps their real order, so that a read
	// must see a write that returned just before it.
	var clock atomic.Int64
	now := func() int64 { return clock.Add(1) }
	for i := range 2 * len(c.Nodes) {
		h.clients = append(h.clients, &historyClient{
			Recorder: robustness.Recorder{Client: i, Now: now},
			node:     c.Nodes[i/2], random: rand.New(rand.NewPCG(1, uint64(i))),
		})
	}
	c.T.Cleanup(h.stop)
	h.resume()
	return h
}

// resume continues after stop, on new connections.
func (h *history) resume() {
	var ctx context.Context
	ctx, h.cancel = context.WithCancel(context.Background())
	for _, client := range h.clients {
		h.wg.Go(func() { client.run(ctx) })
	}
}

// stop waits for the running commands, and closes the connections.
func (h *history) stop() {
	h.cancel()
	h.wg.Wait()
}

// progress waits until each client has got another answer. A history without answers is
// linearizable, too.
func (h *history) progress(when string) {
	h.c.T.Helper()
	before := make([]int64, len(h.clients))
	for i, client := range h.clients {
		before[i] = client.answered.Load()
	}
	h.c.Await("answers "+when, func() error {
		for i, client := range h.clients {
			if client.answered.Load() == before[i] {
				return fmt.Errorf("client %d has none from %s", i, client.node)
			}
		}
		return nil
	})
}

// check stops the clients, and fails the test unless their history is linearizable.
func (h *history) check() {
	h.c.T.Helper()
	h.stop()
	var all robustness.History
	for _, client := range h.clients {
		all = append(all, client.History()...)
	}
	// No time limit: the virtual clock stands still while the checker computes.
	h.c.Must(robustness.CheckLinearizable(all, 0, h.c.T.ArtifactDir()))
}

func (k *historyClient) run(ctx context.Context) {
	defer k.disconnect()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(time.Now().Truncate(historyRound).Add(historyRound))):
		}
		if k.conn == nil {
			var err error
			if k.conn, err = k.node.Connect(historyRound); err != nil {
				continue // the node is down
			}
		}
		for i := 0; i < roundCommands && k.conn != nil; i++ {
			_ = k.Do(k.next(), k.send) // send returns no error
		}
	}
}

func (k *historyClient) disconnect() {
	if k.conn != nil {
		_ = k.conn.Close() // the first Close can't fail
		k.conn = nil
	}
}

func (k *historyClient) next() robustness.Input {
	c := k.node.c
	name := "history" + strconv.FormatInt(time.Now().Truncate(keyLife).Unix(), 10)
	in := robustness.Input{Op: robustness.Get, Key: c.Key(k.random.IntN(c.opts.Partitions), name)}
	switch k.random.IntN(5) {
	case 0:
		in.Op, in.Value = robustness.Set, strconv.Itoa(k.random.IntN(1e9))
	case 1, 2:
		in.Op = robustness.Incr
	}
	return in
}

// send runs a command. After any error its outcome counts as unknown.
func (k *historyClient) send(in robustness.Input) (robustness.Output, error) {
	args := []string{in.Op.String(), in.Key}
	if in.Op == robustness.Set {
		args = append(args, in.Value)
	}
	reply, err := k.conn.Do(commandTimeout, args...)
	if err != nil {
		k.disconnect()
		return robustness.Output{Unknown: true, Why: err.Error()}, nil
	}
	k.answered.Add(1)
	n, _ := strconv.ParseInt(reply, 10, 64) // only INCR's reply counts
	return robustness.Output{Absent: reply == Nil, Value: reply, N: n}, nil
}
