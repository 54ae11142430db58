package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const (
	// orderTimeout is redis-py's default. A node doesn't notice a shorter cut.
	orderTimeout = 5 * time.Second
	// orderGrace covers a write that had left its node when the client closed the connection.
	orderGrace = 1500 * time.Millisecond
)

// orders are clients that raise a number, as an order passes through its states. After a timeout or an error, such a
// client closes its connection, and repeats the write at the next node. No write that it has given up may land later.
type orders struct {
	*Cluster
	stop  context.CancelFunc
	group sync.WaitGroup
	all   []*customer
}

// customer is one client of orders.
type customer struct {
	key      string
	acked    int
	timeouts int
}

// startOrders starts a client at each node. It returns to that node every few seconds, so that faults find it there.
func startOrders(c *Cluster, every time.Duration) *orders {
	ctx, stop := context.WithCancel(c.T.Context())
	o := &orders{Cluster: c, stop: stop}
	c.T.Cleanup(o.group.Wait)
	nodes := c.Nodes
	for home := range nodes {
		cu := &customer{key: c.Key(home%c.opts.Partitions, fmt.Sprint("order ", home))}
		o.all = append(o.all, cu)
		o.group.Go(func() {
			for at := home; ctx.Err() == nil; {
				switch err := o.raise(ctx, cu, nodes[at], every, at != home); {
				case err == nil:
					at = home
				case errors.Is(err, os.ErrDeadlineExceeded):
					cu.timeouts++
					fallthrough
				default:
					at = (at + 1) % len(nodes)
					_ = wait.For(ctx, orderGrace) // the loop sees the end of ctx
				}
			}
		})
	}
	return o
}

// raise writes on one connection until an error, or three times if the client is away from its own node.
func (o *orders) raise(ctx context.Context, cu *customer, n *Node, every time.Duration, away bool) error {
	conn, err := n.Connect(time.Second)
	if err != nil {
		return errors.New("no connection")
	}
	defer conn.Close()
	for i := 0; !away || i < 3; i++ {
		was, err := conn.Do(orderTimeout, "SET", cu.key, strconv.Itoa(cu.acked+1), "GET")
		if err != nil {
			return err
		}
		o.judge(cu, was)
		if cu.acked++; wait.For(ctx, every) != nil {
			break
		}
	}
	return nil
}

func (o *orders) judge(cu *customer, stored string) {
	if n, _ := strconv.Atoi(stored); n < cu.acked {
		o.Logf("VIOLATION: %s went back from %d to %s", cu.key, cu.acked, stored)
		o.T.Errorf("at %.3f, %s went back from %d to %s", time.Since(o.journal.began).Seconds(), cu.key, cu.acked, stored)
	}
}

// check ends the orders, and returns the number of their timeouts.
func (o *orders) check() (timeouts int) {
	o.stop()
	o.group.Wait()
	do := connected(o.Cluster, o.Leader(0))
	for _, cu := range o.all {
		if o.judge(cu, do("GET", cu.key)); cu.acked == 0 {
			o.T.Errorf("%s was never written", cu.key)
		}
		timeouts += cu.timeouts
	}
	o.T.Logf("the orders had %d timeouts", timeouts)
	return timeouts
}

func TestOrdersNeverGoBack(t *testing.T) {
	Run(t, Options{Nodes: 4, Partitions: 2}, func(c *Cluster) {
		o := startOrders(c, 500*time.Millisecond)
		for _, n := range c.Nodes {
			c.Sleep(5 * time.Second)
			n.Isolate(true)
			c.Sleep(9 * time.Second)
			n.Isolate(false)
			c.Await("the node's return", c.Settled)
		}
		if timeouts := o.check(); timeouts < len(c.Nodes) {
			c.T.Errorf("%d timeouts, want one for each node", timeouts)
		}
	})
}
