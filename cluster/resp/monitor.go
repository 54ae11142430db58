package resp

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// monitorBuffer bounds the bytes that wait for a monitor. A slower client is disconnected, so that
// it doesn't hold up others.
const monitorBuffer = 1 << 20

// monitors holds all connections in MONITOR.
type monitors struct {
	mu  sync.Mutex
	all map[*conn]struct{}
}

// startMonitor answers MONITOR. If the connection is in MONITOR already, it only answers.
func startMonitor(c *conn, _ [][]byte) (problem string) {
	if c.tx.answering { // its lines would come between EXEC's replies
		return "ERR MONITOR isn't allowed for DENY BLOCKING client"
	}
	c.round.finish()
	c.replies.ok()
	c.openPushes()
	all := &c.srv.monitors
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.all == nil {
		all.all = make(map[*conn]struct{})
	}
	all.all[c] = struct{}{}
	c.monitor.Store(true)
	c.srv.setHook(hookMonitor, true)
	return ""
}

// endMonitor ends the connection's MONITOR, if any.
func endMonitor(c *conn) {
	if !c.monitor.Swap(false) {
		return
	}
	all := &c.srv.monitors
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.all, c)
	c.srv.setHook(hookMonitor, len(all.all) > 0)
}

// feedMonitors shows a command to all monitors that may see it. As in Redis, administrative
// commands aren't shown.
func feedMonitors(c *conn, spec *command.Spec, args [][]byte) {
	if spec.Flags&(command.SkipMonitor|command.Admin) != 0 && spec.Flags&command.Scripted == 0 {
		return
	}
	showMonitors(c, c.session.mu.database, c.nc.RemoteAddr().String(), redacted(spec, args))
}

// showMonitors shows a command of a client or its script. from is the client's address, or "lua".
func showMonitors(c *conn, database int, from string, args [][]byte) {
	owner := c.session.owner()
	var line []byte
	all := &c.srv.monitors
	all.mu.Lock()
	defer all.mu.Unlock()
	for m := range all.all {
		if !m.mayMonitor(owner) {
			continue
		}
		if line == nil {
			line = monitorLine(c.srv.now(), database, from, args)
		}
		m.pushes.add(line, monitorBuffer)
	}
}

// mayMonitor does the same as session.maySee, but another goroutine may call it.
func (c *conn) mayMonitor(o owner) bool {
	if !o.private && !c.session.confined.Load() {
		return true
	}
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	return c.session.mu.home == o.namespace && c.session.mu.authed
}

func monitorLine(now time.Time, database int, from string, args [][]byte) []byte {
	line := fmt.Appendf(nil, "+%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, database, from)
	for _, a := range args {
		line = append(line, ' ')
		line = appendQuoted(line, a)
	}
	return append(line, '\r', '\n')
}

// appendQuoted appends an argument, quoted as Redis does.
func appendQuoted(dst, arg []byte) []byte {
	dst = append(dst, '"')
	for _, b := range arg {
		switch {
		case b == '"' || b == '\\':
			dst = append(dst, '\\', b)
		case b >= ' ' && b <= '~':
			dst = append(dst, b)
		case b >= '\a' && b <= '\r' && b != '\v' && b != '\f':
			dst = append(dst, '\\', "abtn..r"[b-'\a'])
		default:
			dst = append(dst, '\\', 'x')
			if b < 16 {
				dst = append(dst, '0')
			}
			dst = strconv.AppendUint(dst, uint64(b), 16)
		}
	}
	return append(dst, '"')
}
