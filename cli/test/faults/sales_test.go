package faults

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

const buySeat = `-- declared keys only
if redis.call('SETNX', KEYS[1], ARGV[1]) == 1 then redis.call('PUBLISH', 'sold', KEYS[1] .. ' ' .. ARGV[1]) end`

// sales has a buyer and a subscriber at each node. The buyers compete for seats, and announce those that they get.
type sales struct {
	*Cluster
	stop  context.CancelFunc
	group sync.WaitGroup
	mu    sync.Mutex
	heard map[announcement]int
}

type announcement struct {
	at          *Node
	seat, buyer string
}

func startSales(c *Cluster, every time.Duration) *sales {
	ctx, stop := context.WithCancel(c.T.Context())
	s := &sales{Cluster: c, stop: stop, heard: map[announcement]int{}}
	c.T.Cleanup(s.group.Wait)
	for _, n := range c.Nodes {
		s.group.Go(func() {
			for wait.For(ctx, every) == nil {
				s.connect(ctx, n, func(conn *Conn) { s.listen(n, conn) })
			}
		})
		s.group.Go(func() {
			for seat := 0; wait.For(ctx, every) == nil; seat++ {
				s.group.Go(func() { s.connect(ctx, n, func(conn *Conn) { buy(conn, seat, n.Name) }) })
			}
		})
	}
	return s
}

func (s *sales) connect(ctx context.Context, n *Node, use func(*Conn)) {
	if conn, err := n.Connect(time.Second); err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		use(conn)
	}
}

func buy(conn *Conn, number int, buyer string) {
	seat := fmt.Sprint("seat:", number)
	script := []string{"EVAL", buySeat, "1", seat, buyer}
	for _, args := range [][][]string{
		{script},
		{{"MULTI"}, script, {"EXEC"}},
		{{"MULTI"}, {"SET", seat + buyer, buyer}, {"PUBLISH", "sold", seat + buyer + " " + buyer}, {"EXEC"}},
	}[number%3] {
		if _, err := conn.Do(time.Minute, args...); err != nil {
			return
		}
	}
}

func (s *sales) listen(n *Node, conn *Conn) {
	for reply, err := conn.Do(time.Hour, "SUBSCRIBE", "sold"); err == nil; reply, err = conn.read() {
		if message, ok := strings.CutPrefix(reply, "message sold "); ok {
			seat, buyer, _ := strings.Cut(message, " ")
			s.mu.Lock()
			s.heard[announcement{n, seat, buyer}]++
			s.mu.Unlock()
		}
	}
}

// check ends the sales. Each message must have come once, and be true.
func (s *sales) check() {
	s.stop()
	if s.group.Wait(); len(s.heard) == 0 {
		s.T.Error("no sale was announced")
	}
	do := connected(s.Cluster, s.Leader(0))
	for a, times := range s.heard {
		if owner := do("GET", a.seat); times > 1 || owner != a.buyer {
			s.T.Errorf("%s has heard %d times that %s has %s, which belongs to %s", a.at, times, a.buyer, a.seat, owner)
		}
	}
}

func TestDeposedLeaderPublishesNothing(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		s := startSales(c, 200*time.Millisecond)
		for range 3 {
			c.Sleep(2 * time.Second)
			old := c.Leader(0)
			old.CutOff(true)
			c.Sleep(2500 * time.Millisecond)
			old.CutOff(false)
		}
		c.Sleep(5 * time.Second)
		s.check()
	})
}
