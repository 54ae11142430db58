package resp

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

const badClientName = "ERR Client names cannot contain spaces, newlines or special characters."

// printable reports whether a name may appear in CLIENT LIST.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < '!' || r > '~' })
}

func clientID(who *session, r *command.Reply, _ [][]byte) { r.Int(int64(who.id)) }

func clientGetName(who *session, r *command.Reply, _ [][]byte) {
	if name := who.mu.name; name != "" { // only this goroutine writes it
		r.BulkString(name)
	} else {
		r.Null()
	}
}

// longestName bounds a client's name, and the name and version of its library.
const longestName = 4096

// checkName returns the error for such a name, or "". unprintable is the one for a wrong character.
func checkName(name, unprintable string) (problem string) {
	switch {
	case len(name) > longestName:
		return "ERR the name is longer than " + strconv.Itoa(longestName) + " bytes"
	case !printable(name):
		return unprintable
	}
	return ""
}

func clientSetName(who *session, r *command.Reply, args [][]byte) {
	name := string(args[2])
	if problem := checkName(name, badClientName); problem != "" {
		r.Error(problem)
		return
	}
	who.mu.Lock()
	who.mu.name = name
	who.mu.Unlock()
	who.label(name)
	r.OK()
}

func clientSetInfo(who *session, r *command.Reply, args [][]byte) {
	value := string(args[3])
	var field *string
	switch strings.ToLower(string(args[2])) {
	case "lib-name":
		field = &who.mu.libName
	case "lib-ver":
		field = &who.mu.libVersion
	default:
		r.Error("ERR Unrecognized option '" + string(args[2]) + "'")
		return
	}
	unprintable := "ERR " + strings.ToLower(string(args[2])) + " cannot contain spaces, newlines or special characters."
	if problem := checkName(value, unprintable); problem != "" {
		r.Error(problem)
		return
	}
	who.mu.Lock()
	*field = value
	who.mu.Unlock()
	r.OK()
}

func clientNoEvict(who *session, r *command.Reply, args [][]byte) {
	clientSwitch(who, r, args, &who.mu.noEvict)
}
func clientNoTouch(who *session, r *command.Reply, args [][]byte) {
	clientSwitch(who, r, args, &who.mu.noTouch)
}

func clientSwitch(who *session, r *command.Reply, args [][]byte, value *bool) {
	on := strings.EqualFold(string(args[2]), "on")
	if !on && !strings.EqualFold(string(args[2]), "off") {
		r.Error(command.ErrSyntax)
		return
	}
	who.mu.Lock()
	*value = on
	who.mu.Unlock()
	r.OK()
}

func clientReply(c *conn, args [][]byte) (problem string) {
	switch strings.ToLower(string(args[2])) {
	case "on":
		c.replies.mode = replyOn
		c.replies.ok()
	case "off":
		c.replies.mode = replyOff
	case "skip":
		if c.replies.mode != replyOff {
			c.replies.mode = replySkipOne
		}
	default:
		return command.ErrSyntax
	}
	return ""
}

func clientInfo(c *conn, r *command.Reply, _ [][]byte) {
	c.meter.publish()
	r.Verbatim(c.line() + "\n")
}

// clientList answers CLIENT LIST: all connections of the node, those of a type, or those with
// certain ids.
func clientList(c *conn, r *command.Reply, args [][]byte) {
	ids, kind, problem := parseClientList(args[2:])
	if problem != "" {
		r.Error(problem)
		return
	}
	c.meter.publish()
	var text strings.Builder
	reaches := c.session.reach()
	for _, other := range c.srv.connections() {
		if reaches(other) && (ids == nil || slices.Contains(ids, other.session.id)) && (kind == "" || other.ofType(kind)) {
			text.WriteString(other.line())
			text.WriteByte('\n')
		}
	}
	r.Verbatim(text.String())
}

// parseClientList reads TYPE <type> or ID <id> …; nil ids and an empty kind mean all.
func parseClientList(args [][]byte) (ids []uint64, kind, problem string) {
	switch {
	case len(args) == 0:
		return nil, "", ""
	case len(args) == 2 && isWord(args[0], "type"):
		kind, problem = clientType(string(args[1]))
		return nil, kind, problem
	case len(args) > 1 && isWord(args[0], "id"):
		for _, a := range args[1:] {
			n, ok := command.ParseInt(a)
			if !ok || n < 1 {
				return nil, "", "ERR Invalid client ID"
			}
			ids = append(ids, uint64(n))
		}
		return ids, "", ""
	}
	return nil, "", command.ErrSyntax
}

// connections returns the open connections, ordered by id.
func (s *Server) connections() []*conn {
	s.mu.Lock()
	all := slices.AppendSeq(make([]*conn, 0, len(s.mu.conns)), maps.Values(s.mu.conns))
	s.mu.Unlock()
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.session.id, b.session.id) })
	return all
}

// line returns the connection's line of CLIENT LIST. Any goroutine may call it.
func (c *conn) line() string {
	s := &c.session
	s.mu.Lock()
	name, lib, version, user, resp3, database := s.mu.name, s.mu.libName, s.mu.libVersion, s.user(), s.mu.resp3, s.mu.database
	noEvict, noTouch := s.mu.noEvict, s.mu.noTouch
	s.mu.Unlock()
	idleSince := c.in.idle.Load()
	wait := c.blocked.Load()
	if wait != nil {
		idleSince = wait.since
	}
	queued, mode := c.tx.queued.Load(), c.tracking.mode.Load()
	flags := ""
	for _, f := range []struct {
		name string
		on   bool
	}{{"O", c.monitor.Load()}, {"P", c.subs.any()}, {"x", queued != notOpen}, {"b", wait != nil}, {"t", mode != nil}, {"R", mode.broken()}, {"B", mode != nil && mode.bcast}, {"e", noEvict}, {"T", noTouch}} {
		if f.on {
			flags += f.name
		}
	}
	flags = cmp.Or(flags, "N")
	cmdName := "NULL"
	if spec := c.meter.last.Load(); spec != nil {
		cmdName = spec.Name
	}
	proto := 2
	if resp3 {
		proto = 3
	}
	idle := max(c.srv.tick.Load()-idleSince, 0) * int64(tickEvery) / 1e9
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=0 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d "+
		"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d "+
		"lib-name=%s lib-ver=%s port=%s tot-cmds=%d",
		s.id, c.nc.RemoteAddr(), c.nc.LocalAddr(), name, int64(c.srv.now().Sub(s.born).Seconds()), idle, flags, database,
		c.subs.counts[pubsub.Channel].Load(), c.subs.counts[pubsub.Pattern].Load(), c.subs.counts[pubsub.Shard].Load(), queued,
		c.fixedBytes()+c.in.mem.Load()+c.in.backlog.size.Load(), cmdName, user, mode.target(), proto,
		lib, version, s.kind, c.meter.commands.Load())
}
