package sentinel

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

// This file answers the commands that concern the client's own connection.

const wrongPass = "WRONGPASS invalid username-password pair or user is disabled."

func (q *request) auth() {
	if q.logIn(q.args) {
		q.r.OK()
	}
}

// logIn checks a password, which may follow a user's name. It appends the error if that is wrong.
func (q *request) logIn(login []string) bool {
	user := ""
	if len(login) == 2 {
		user = login[0]
	}
	if !q.server.o.Admits(q.nc, user, []byte(login[len(login)-1])) {
		q.r.Error(wrongPass)
		return false
	}
	q.user = user
	return true
}

func (c *client) userName() string { return cmp.Or(c.user, acl.Default) }

func (c *client) protocol() int64 {
	if c.resp3 {
		return 3
	}
	return 2
}

func (q *request) hello() {
	if len(q.args) > 0 {
		switch proto, err := strconv.Atoi(q.args[0]); {
		case err != nil:
			q.r.Error("ERR Protocol version is not an integer or out of range")
			return
		case proto != 2 && proto != 3:
			q.r.Error("NOPROTO unsupported protocol version")
			return
		case !q.helloOptions(q.args[1:]):
			return
		default:
			q.resp3, q.r.RESP3 = proto == 3, proto == 3
		}
	}
	q.r.Map(6)
	bulks(q.r, "server", "redis", "version", version, "proto")
	q.r.Int(q.protocol())
	q.r.BulkString("id")
	q.r.Int(q.id)
	bulks(q.r, "mode", "sentinel", "modules")
	q.r.Array(0)
}

// helloOptions applies AUTH and SETNAME. It appends the error if one fails.
func (q *request) helloOptions(args []string) (ok bool) {
	for ok = true; ok && len(args) > 0; {
		switch option := strings.ToLower(args[0]); {
		case option == "auth" && len(args) >= 3:
			ok, args = q.logIn(args[1:3]), args[3:]
		case option == "setname" && len(args) >= 2:
			ok, args = q.rename(args[1]), args[2:]
		default:
			q.r.Error(fmt.Sprintf("ERR Syntax error in HELLO option '%.40s'", args[0]))
			return false
		}
	}
	return ok
}

func (q *request) ping() {
	switch {
	case q.subscribed() && !q.resp3: // then every reply looks like a message
		q.r.Array(2)
		bulks(q.r, "pong", strings.Join(q.args, ""))
	case len(q.args) > 0:
		q.r.BulkString(q.args[0])
	default:
		q.r.Status("PONG")
	}
}

func (q *request) quit() {
	q.quits = true
	q.r.OK()
}

// rename sets the client's name. It appends the error if that is invalid.
func (q *request) rename(name string) bool {
	if strings.ContainsFunc(name, func(r rune) bool { return r < '!' || r > '~' }) {
		q.r.Error("ERR Client names cannot contain spaces, newlines or special characters.")
		return false
	}
	q.clientName = name
	return true
}

func (q *request) setName() {
	if q.rename(q.args[0]) {
		q.r.OK()
	}
}

func (q *request) getName() {
	if q.clientName == "" {
		q.r.Null()
	} else {
		q.r.BulkString(q.clientName)
	}
}

func (q *request) describeClient() {
	q.r.Verbatim(fmt.Sprintf("id=%d addr=%s laddr=%s name=%s age=%d sub=%d psub=%d cmd=%s user=%s resp=%d\n",
		q.id, q.nc.RemoteAddr(), q.nc.LocalAddr(), q.clientName, time.Since(q.began)/time.Second,
		len(q.channels), len(q.patterns), q.name, q.userName(), q.protocol()))
}

// choice returns the first argument in lower case, if it is one of two words. Otherwise it appends an error,
// and returns "".
func (q *request) choice(one, other string) string {
	if word := strings.ToLower(q.args[0]); word == one || word == other {
		return word
	}
	q.r.Error(command.ErrSyntax)
	return ""
}

func (q *request) noEvict() {
	if q.choice("on", "off") != "" {
		q.r.OK()
	}
}

// setTracking answers CLIENT TRACKING, which rueidis sends on every connection. A Sentinel has no keys, so only
// the flags are kept.
func (q *request) setTracking() {
	switch q.choice("on", "off") {
	case "":
		return
	case "off":
		q.tracking = nil
	default:
		q.tracking = []string{"on"}
		for _, flag := range []string{"bcast", "optin", "optout", "noloop"} {
			if slices.ContainsFunc(q.args, func(arg string) bool { return strings.EqualFold(arg, flag) }) {
				q.tracking = append(q.tracking, flag)
			}
		}
	}
	q.r.OK()
}

func (q *request) caching() {
	if !slices.Contains(q.tracking, "optin") && !slices.Contains(q.tracking, "optout") {
		q.r.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT " +
			"mode enabled")
	} else if q.choice("yes", "no") != "" {
		q.r.OK()
	}
}

// redirection returns 0 for a tracking client, and otherwise -1.
func (c *client) redirection() int64 { return min(int64(len(c.tracking)), 1) - 1 }

func (q *request) trackingInfo() {
	flags := q.tracking
	if flags == nil {
		flags = []string{"off"}
	}
	q.r.Map(3)
	q.r.BulkString("flags")
	q.r.Set(len(flags))
	bulks(q.r, flags...)
	q.r.BulkString("redirect")
	q.r.Int(q.redirection())
	q.r.BulkString("prefixes")
	q.r.Array(0)
}
