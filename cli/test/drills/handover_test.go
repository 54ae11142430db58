package drills

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// handover is a planned switch from the primary to the standby. The application tries all clusters meanwhile.
type handover struct {
	*drill
	forward, back string // the commands
	// onlyLocks says that the application writes no key that outlives the switch.
	onlyLocks bool
	moved     bool                 // the standby has taken a write
	held      map[string]time.Time // until when each lock is certainly held
	locks     int
	// request is what the application sends besides locks. It reports whether a cluster took it.
	request func(*cluster) bool
	// deposed says that the standby is an old primary that may still be open. The application avoids it.
	deposed bool
}

func (d *drill) prepareSwitch() *handover {
	if d.kafka != nil {
		d.link(d.standby)
	}
	d.catchUp()
	h := d.newHandover(d.command("switchover"))
	h.back, h.onlyLocks = h.forward+" --abort", d.oneIn(3)
	return h
}

func (d *drill) newHandover(line string) *handover {
	return &handover{
		drill: d, forward: line, held: map[string]time.Time{}, locks: 1000 * d.next(),
		request: func(c *cluster) bool { return d.write(c, pick(d, d.counter(), pick(d, d.names()...))) },
	}
}

// switchWith plays a scene of a planned switch. Then an operator ends what it has left.
func (d *drill) switchWith(scene func(*handover)) {
	h := d.prepareSwitch()
	scene(h)
	h.settle()
}

// settle follows status until one cluster is the primary. That is the standby, unless the switch was undone.
func (h *handover) settle() {
	h.serveFor(time.Second)
	h.askStatus(h.bob)
	if !h.tryAll() {
		h.Fatal("no cluster is open")
	}
	if h.moved {
		h.primary.successor = h.standby
		h.primary, h.standby, h.report = h.standby, h.primary, nil
	}
	h.reconnect()
	h.catchUp()
	if s := h.status(); len(s.Namespaces) != 1 || s.Namespaces[0].Primary != h.primary.ID ||
		s.Namespaces[0].Switch != nil || s.Namespaces[0].Next != "" {
		h.Fatalf("status doesn't just name %s as the primary: %s", h.primary, s)
	}
}

// took checks that a cluster may take a write.
func (h *handover) took(c *cluster) {
	if c == h.standby {
		h.moved = true
	} else if h.moved || c != h.primary {
		h.Fatalf("%s takes a write, although another cluster is the primary", c)
	}
}

// lock asks a cluster for a new lock, and for the last few again. It returns false if the cluster is closed.
func (h *handover) lock(c *cluster, client *redis.Client) (open bool) {
	sent := time.Now().Truncate(time.Millisecond)
	replies, _ := client.Pipelined(h.ctx, func(p redis.Pipeliner) error {
		for i := h.locks - 3; i <= h.locks+1; i++ {
			p.Do(h.ctx, "set", fmt.Sprint("lock:", i), c.ID, "nx", "px", briefLife.Milliseconds())
		}
		return nil
	})
	for _, reply := range replies {
		switch key, err := reply.Args()[1].(string), reply.Err(); {
		case errors.Is(err, redis.Nil) || h.refused(err):
		case err != nil:
			h.Fatalf("%s in %s: %v", key, c, err)
		case time.Now().Before(h.held[key]):
			h.Fatalf("%s grants %s, which is held for another %v", c, key, time.Until(h.held[key]))
		default:
			h.took(c)
			open, h.held[key] = true, sent.Add(briefLife)
		}
	}
	if open {
		h.locks++
	}
	return open
}

// try is lock with a new connection, which no closing can have broken.
func (h *handover) try(c *cluster) bool {
	client := c.Client(0)
	defer client.Close()
	return h.lock(c, client)
}

// tryAll reports whether any cluster is open.
func (h *handover) tryAll() (open bool) {
	for _, c := range h.clusters() {
		open = h.try(c) || open
	}
	return open
}

// serve lets the application work until done returns true. It slows down with time, to save CPU time.
func (h *handover) serve(done func() bool) {
	for began := time.Now(); !done(); pass(max(30*time.Millisecond, (time.Since(began)-5*time.Second)/20)) {
		if time.Since(began) > 5*time.Minute {
			h.Fatal("the switch doesn't end")
		}
		for _, c := range h.clusters() {
			if h.deposed && c == h.standby || !h.lock(c, c.clients[0]) || h.onlyLocks {
				continue
			}
			if h.request(c) {
				h.took(c)
			}
		}
	}
}

func (h *handover) serveFor(d time.Duration) {
	end := time.Now().Add(d)
	h.serve(func() bool { return time.Now().After(end) })
}

var askedSyncer = regexp.MustCompile(`zankv-cdc sync( --\w+ [\w.:,]*\w)+ --settings`)

// watch serves until a run has ended, or its trap has sprung. It starts the reverse link if the run asks for it.
func (h *handover) watch(r *run) {
	h.serve(func() bool {
		if h.syncers[h.standby.ID] == nil && askedSyncer.MatchString(r.String()) {
			h.syncers[h.standby.ID] = []*process{h.spawnSyncer(h.standby, askedSyncer.FindString(r.String()))}
		}
		return !r.running() || r.sprung.Swap(false)
	})
}

func (h *handover) launch(by *operator, line string, trap *trap) *run {
	return h.operate(by, h.primary, h.standby, line, trap)
}

// conclude serves until a run has ended, and checks its exit code unless it was killed.
func (h *handover) conclude(r *run, codes ...int) {
	h.Helper()
	for r.running() && !r.dead() {
		h.watch(r)
	}
	if r.dead() {
		return
	}
	h.finish(r.process, codes...)
	if r.code == 0 && !slices.Contains(strings.Fields(r.line), "--abort") && !h.try(h.standby) {
		h.Fatalf("%s: exit code 0, but %s is closed", r.line, h.standby)
	}
}
