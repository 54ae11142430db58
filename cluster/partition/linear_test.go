package partition

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// linearOp is one command on one key. Its result is the reply, empty if the outcome is unknown.
type linearOp struct{ command, key, value string }

const absent = ""

// linearModel models one key, which holds a number or is absent.
var linearModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(linearOp).key
			byKey[key] = append(byKey[key], op)
		}
		var all [][]porcupine.Operation
		for _, ops := range byKey {
			all = append(all, ops)
		}
		return all
	},
	Init: func() any { return absent },
	Step: func(state, input, output any) (bool, any) {
		reply, next := linearStep(state.(string), input.(linearOp))
		return output.(string) == "" || output.(string) == reply, next
	},
	Equal: func(a, b any) bool { return a == b },
	DescribeOperation: func(input, output any) string {
		op := input.(linearOp)
		return fmt.Sprintf("%s %s %s: %q", op.command, op.key, op.value, output)
	},
}

// linearStep returns a command's reply and the key's next state.
func linearStep(state string, op linearOp) (reply, next string) {
	switch op.command {
	case "get":
		if state == absent {
			return "$-1\r\n", state
		}
		return fmt.Sprintf("$%d\r\n%s\r\n", len(state), state), state
	case "set":
		return "+OK\r\n", op.value
	case "setnx":
		if state == absent {
			return ":1\r\n", op.value
		}
		return ":0\r\n", state
	case "del":
		if state == absent {
			return ":0\r\n", absent
		}
		return ":1\r\n", absent
	case "incr":
		n := 0
		if state != absent {
			_, _ = fmt.Sscan(state, &n)
		}
		return fmt.Sprintf(":%d\r\n", n+1), fmt.Sprint(n + 1)
	}
	panic(op.command)
}

// history records the clients' operations.
type history struct {
	sync.Mutex
	clock      atomic.Int64 // counts calls and returns; virtual time would make many of them simultaneous
	operations []porcupine.Operation
	beside     atomic.Int64 // reads that followers answered
}

func (h *history) add(client int, op linearOp, called int64, reply string) {
	returned := h.clock.Add(1)
	if reply == "" { // it may take effect at any time
		returned = math.MaxInt64
	}
	h.Lock()
	defer h.Unlock()
	h.operations = append(h.operations, porcupine.Operation{ClientId: client, Input: op, Call: called, Output: reply, Return: returned})
}

// readBeside reads a key from a replica that doesn't lead, if one that claims to lead gives it a read
// point. It returns false if there was no answer.
func (c *cluster) readBeside(h *history, number int, r *rand.Rand, replica *Replica) bool {
	leader := c.members[r.IntN(len(c.members))].live.Load()
	op := linearOp{command: "get", key: fmt.Sprint("k", r.IntN(3))}
	req, called := request(op.command, op.key), h.clock.Add(1)
	if leader == nil {
		return false
	}
	p, ok := leader.ReadPoint()
	if req.AsOf = p.Now; !ok || !replica.Reach(p) || !replica.Read(req) {
		return false
	}
	h.add(number, op, called, string(req.Reply.Buf))
	h.beside.Add(1)
	return true
}

// client runs commands on any replica that claims to lead, and reads on all, until stop is closed.
func (c *cluster) client(h *history, number int, r *rand.Rand, stop chan struct{}) {
	for ; ; pause(r.IntN(4)) {
		select {
		case <-stop:
			return
		default:
		}
		replica := c.members[r.IntN(len(c.members))].live.Load()
		if replica == nil || !replica.Leading() {
			if replica == nil || !c.readBeside(h, number, r, replica) {
				pause(1)
			}
			continue
		}
		op := linearOp{command: []string{"get", "get", "set", "incr", "del", "setnx"}[r.IntN(6)], key: fmt.Sprint("k", r.IntN(3))}
		args := []string{op.command, op.key}
		if op.command == "set" || op.command == "setnx" {
			op.value = fmt.Sprint(1000 * (1 + r.IntN(1000)))
			args = append(args, op.value)
		}
		req := request(args...)
		called := h.clock.Add(1)
		if op.command != "get" || r.IntN(2) == 0 || !replica.Read(req) {
			answer := make(chan struct{})
			replica.Submit([]*command.Request{req}, func() { close(answer) })
			select {
			case <-answer:
			case <-time.After(time.Minute):
				c.t.Errorf("client %d: %v got no answer within a minute", number, args)
				return
			}
		}
		switch req.Outcome {
		case command.Answered:
			if reply := string(req.Reply.Buf); strings.HasPrefix(reply, "-") {
				c.t.Errorf("client %d: %v: %q", number, args, reply)
			} else {
				h.add(number, op, called, reply)
			}
		case command.Unknown:
			h.add(number, op, called, "")
		case command.Elsewhere: // it never took effect, so it isn't in the history
		default:
			c.t.Errorf("client %d: %v: outcome %d", number, args, req.Outcome)
		}
	}
}

// inSeconds returns the end of a random test that usually takes that many virtual seconds.
func inSeconds(t *testing.T, usual int) time.Time {
	return time.Now().Add(time.Duration(testkit.Rounds(t, usual)) * time.Second)
}

// trouble causes one random fault that a cluster must survive, and describes it.
func (c *cluster) trouble(r *rand.Rand) string { return c.troubleAmong(c.members, r) }

// troubleAmong is trouble for some of the members.
func (c *cluster) troubleAmong(members []*member, r *rand.Rand) string {
	m := members[r.IntN(len(members))]
	leader := c.leader()
	switch kind := r.IntN(7); kind {
	case 0, 1:
		leader.replica.Group().HandOver(uint64(m.id))
		return fmt.Sprintf("transfer from %d to %d", leader.id, m.id)
	case 2:
		c.isolate(leader, true)
		pause(200 + r.IntN(400))
		c.isolate(leader, false)
		return fmt.Sprintf("leader %d cut off", leader.id)
	case 3: // others receive its messages, but it receives none
		for _, other := range c.members {
			c.cut(other, leader, true)
		}
		pause(200 + r.IntN(400))
		c.isolate(leader, false)
		c.cut(leader, leader, false)
		return fmt.Sprintf("leader %d deaf", leader.id)
	case 4:
		c.cut(leader, m, true)
		pause(100 + r.IntN(300))
		c.cut(leader, m, false)
		return fmt.Sprintf("cut from %d to %d", leader.id, m.id)
	case 5:
		m.shutdown()
		m.start()
		return fmt.Sprintf("restart of %d", m.id)
	default:
		m.crash(func(n int) int { return r.IntN(n) })
		pause(r.IntN(100))
		m.start()
		return fmt.Sprintf("crash of %d", m.id)
	}
}

// Eight clients use three keys while leaders change, nodes crash and the network is cut. One order
// of all commands must explain all replies, and all replicas must end up equal.
//
//zankv:test system
func TestLinearizable(t *testing.T) {
	alsoWithMisses(t, func(t *testing.T) {
		seed := testkit.Seed(t)
		c := newCluster(t, 3, func(o *Options) { o.ProposalTimeout = 300 * time.Millisecond })
		h, began := &history{}, time.Now()
		stop := make(chan struct{})
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() { c.client(h, i, rand.New(rand.NewPCG(seed, uint64(i))), stop) })
		}
		r := rand.New(rand.NewPCG(seed, 99))
		for until := inSeconds(t, 6); time.Now().Before(until); {
			t.Logf("%5d ms: %s", time.Since(began).Milliseconds(), c.trouble(r))
			pause(r.IntN(200))
		}
		close(stop)
		clients.Wait()
		c.leader()
		c.equal()
		for _, m := range c.members {
			m.equalsItsLog()
		}
		unknown := 0
		for _, op := range h.operations {
			if op.Output == "" {
				unknown++
			}
		}
		t.Logf("%d operations, %d of them of unknown outcome", len(h.operations), unknown)
		if !porcupine.CheckOperations(linearModel, h.operations) {
			t.Error("not linearizable")
		}
		if beside := h.beside.Load(); len(h.operations) < 200 || beside < 20 {
			t.Errorf("only %d operations, %d of them reads from followers: nothing was tested", len(h.operations), beside)
		}
	})
}
