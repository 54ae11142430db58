package sentinel

import (
	"context"
	"crypto/sha1"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

const (
	noSuchMaster = "ERR No such master with that name"
	wrongPass    = "WRONGPASS invalid username-password pair or user is disabled."
	// version is that of the Redis whose Sentinel the replies follow.
	version = "7.2.0"
)

// answer appends the reply to a command.
func (c *client) answer(ctx context.Context, r *command.Reply, raw [][]byte) {
	args := make([]string, len(raw))
	for i := range raw {
		args[i] = string(raw[i])
	}
	switch name, rest := strings.ToLower(args[0]), args[1:]; {
	case name == "sentinel" && len(rest) > 0:
		c.server.sentinel(ctx, r, strings.ToLower(rest[0]), rest[1:])
	case (name == "subscribe" || name == "psubscribe") && len(rest) > 0, name == "unsubscribe", name == "punsubscribe":
		c.subscribe(r, name, rest)
	case name == "auth" && (len(rest) == 1 || len(rest) == 2):
		if c.logIn(r, rest) {
			r.OK()
		}
	case name == "hello":
		c.hello(r, rest)
	case name == "ping":
		c.ping(r, rest)
	case name == "role":
		r.Array(2)
		r.BulkString("sentinel")
		r.Array(1)
		r.BulkString(c.server.o.Namespace)
	case name == "info":
		r.Verbatim(c.server.info(ctx))
	case name == "quit":
		c.quits = true
		r.OK()
	case name == "client" && len(rest) > 0 &&
		(strings.EqualFold(rest[0], "setname") || strings.EqualFold(rest[0], "setinfo")):
		r.OK()
	default:
		r.Error(fmt.Sprintf("ERR unknown command %.40q, or wrong number of arguments: this is a Sentinel's port",
			args[0]))
	}
}

// logIn checks a password, which may follow a user's name. It appends the error if that is wrong.
func (c *client) logIn(r *command.Reply, login []string) bool {
	user := ""
	if len(login) == 2 {
		user = login[0]
	}
	ok := c.server.o.Admits(c.nc, user, []byte(login[len(login)-1]))
	if !ok {
		r.Error(wrongPass)
	}
	return ok
}

func (c *client) hello(r *command.Reply, args []string) {
	if len(args) > 0 && args[0] != "2" && args[0] != "3" {
		r.Error("NOPROTO unsupported protocol version")
		return
	}
	for i := 1; i < len(args); i += 2 {
		switch option := strings.ToLower(args[i]); {
		case option == "auth" && i+2 < len(args):
			if i++; !c.logIn(r, args[i:i+2]) {
				return
			}
		case option != "setname" || i+1 == len(args):
			r.Error(fmt.Sprintf("ERR Syntax error in HELLO option %.40q", args[i]))
			return
		}
	}
	if len(args) > 0 {
		c.resp3 = args[0] == "3"
	}
	proto := int64(2)
	if r.RESP3 = c.resp3; c.resp3 {
		proto = 3
	}
	r.Map(6)
	bulks(r, "server", "redis", "version", version, "proto")
	r.Int(proto)
	r.BulkString("id")
	r.Int(0)
	bulks(r, "mode", "sentinel", "modules")
	r.Array(0)
}

func (c *client) ping(r *command.Reply, args []string) {
	switch {
	case c.subscribed() && !c.resp3: // then every reply looks like a message
		r.Array(2)
		bulks(r, "pong", strings.Join(args, " "))
	case len(args) > 0:
		r.BulkString(args[0])
	default:
		r.Status("PONG")
	}
}

func (s *Server) info(ctx context.Context) string {
	master, status := s.o.Master(ctx), "ok"
	if master == "" {
		status = "odown"
	}
	return fmt.Sprintf("# Server\r\nredis_version:%s\r\nredis_mode:sentinel\r\n\r\n"+
		"# Sentinel\r\nsentinel_masters:1\r\n"+
		"master0:name=%s,status=%s,address=%s,slaves=0,sentinels=%d\r\n",
		version, s.o.Namespace, status, master, len(s.o.Others())+1)
}

// sentinel answers a subcommand of SENTINEL.
func (s *Server) sentinel(ctx context.Context, r *command.Reply, name string, args []string) {
	known := len(args) == 1 && args[0] == s.o.Namespace
	switch name {
	case "masters":
		if master := s.o.Master(ctx); master == "" {
			r.Array(0)
		} else {
			r.Array(1)
			s.describeMaster(r, master)
		}
	case "get-master-addr-by-name":
		if host, port, err := net.SplitHostPort(s.o.Master(ctx)); err != nil || !known {
			r.NullArray()
		} else {
			r.Array(2)
			bulks(r, host, port)
		}
	case "master", "replicas", "slaves", "sentinels":
		if known {
			s.describe(ctx, r, name)
		} else {
			r.Error(noSuchMaster)
		}
	case "failover":
		r.Error("ERR a person or a script decides on that: run zankv-repair switchover or failover")
	default:
		r.Error(fmt.Sprintf("ERR unknown subcommand %.40q: want GET-MASTER-ADDR-BY-NAME, MASTERS, MASTER, "+
			"REPLICAS or SENTINELS", name))
	}
}

// describe appends the master, its replicas, or the other Sentinels.
func (s *Server) describe(ctx context.Context, r *command.Reply, what string) {
	switch what {
	case "master":
		if master := s.o.Master(ctx); master == "" {
			r.Error("MASTERDOWN no cluster that this node reaches takes writes")
		} else {
			s.describeMaster(r, master)
		}
	case "sentinels":
		others := s.o.Others()
		r.Array(len(others))
		for _, address := range others {
			describeNode(r, runID(address), address, "sentinel")
		}
	default:
		r.Array(0)
	}
}

func (s *Server) describeMaster(r *command.Reply, address string) {
	describeNode(r, s.o.Namespace, address, "master", "role-reported", "master", "num-slaves", "0",
		"num-other-sentinels", strconv.Itoa(len(s.o.Others())), "quorum", "1")
}

// describeNode appends a map. more has further names and values.
func describeNode(r *command.Reply, name, address, flags string, more ...string) {
	host, port, _ := net.SplitHostPort(address)
	fields := append([]string{"name", name, "ip", host, "port", port, "runid", runID(address), "flags", flags}, more...)
	r.Map(len(fields) / 2)
	bulks(r, fields...)
}

// runID returns 40 hexadecimal digits that stand for an address.
func runID(address string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(address))) }
