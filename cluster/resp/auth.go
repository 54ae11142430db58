package resp

import (
	"strings"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/command"
)

// auth logs a client in, and binds a connection of the shared port to the user's namespace (see
// login.go). A namespace without a password accepts any, like Redis's nopass users. A password without
// a user name binds nothing: see auth_keys.go.
func auth(who *session, r *command.Reply, args [][]byte) {
	user := "default"
	switch {
	case len(args) > 3:
		r.Error(command.ErrSyntax)
		return
	case len(args) == 3:
		user = string(args[1])
	case who.mu.home == "":
		authKeys(who, r, args[1])
		return
	case who.home == nil || who.home.Password == "":
		r.Error(noPasswordSet)
		return
	}
	if !who.logIn(user, args[len(args)-1]) {
		r.Error(wrongPass)
		return
	}
	if who.surplus {
		r.Error(tooManyClients)
		return
	}
	r.OK()
}

// hello answers HELLO. If any part of it fails, nothing is changed.
func hello(who *session, r *command.Reply, args [][]byte) {
	if len(args) == 5 && string(args[2]) == direct.HelloOption {
		who.srv.contact.greetTool(who, r, string(args[1]), string(args[3]), string(args[4]))
		return
	}
	h, problem := parseHello(args)
	switch {
	case problem != "":
		r.Error(problem)
		return
	case h.auth && !who.logIn(h.user, h.password):
		r.Error(wrongPass)
		return
	case who.surplus:
		r.Error(tooManyClients)
		return
	case who.strict && who.refusal != "" && (who.home == nil || who.home.Password == ""):
		r.Error(who.passwordNeeded())
		return
	case who.strict:
		r.Error("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	who.mu.Lock()
	if h.named {
		who.mu.name = h.name
		who.label(h.name)
	}
	if h.version != 0 {
		who.mu.resp3 = h.version == 3
	}
	who.mu.Unlock()
	r.RESP3 = who.mu.resp3
	describeServer(who, r)
}

func describeServer(who *session, r *command.Reply) {
	proto, mode := int64(2), "standalone"
	if who.mu.resp3 {
		proto = 3
	}
	if who.kind == ClusterPort {
		mode = "cluster"
	}
	r.Map(7)
	r.BulkString("server")
	r.BulkString("redis")
	r.BulkString("version")
	r.BulkString(redisVersion)
	r.BulkString("proto")
	r.Int(proto)
	r.BulkString("id")
	r.Int(int64(who.id))
	r.BulkString("mode")
	r.BulkString(mode)
	r.BulkString("role")
	r.BulkString(helloRole(who))
	r.BulkString("modules")
	moduleList(who, r, nil)
}

type helloArgs struct {
	version  int64 // 0: unchanged
	auth     bool
	user     string
	password []byte
	named    bool
	name     string
}

func parseHello(args [][]byte) (h helloArgs, problem string) {
	if len(args) > 1 {
		n, ok := command.ParseInt(args[1])
		if !ok {
			return h, "ERR Protocol version is not an integer or out of range"
		}
		if n != 2 && n != 3 {
			return h, "NOPROTO unsupported protocol version"
		}
		h.version = n
	}
	for i := 2; i < len(args); i++ {
		switch left := len(args) - i - 1; {
		case strings.EqualFold(string(args[i]), "AUTH") && left >= 2:
			h.auth, h.user, h.password = true, string(args[i+1]), args[i+2]
			i += 2
		case strings.EqualFold(string(args[i]), "SETNAME") && left >= 1:
			h.named, h.name = true, string(args[i+1])
			if problem := checkName(h.name, badClientName); problem != "" {
				return h, problem
			}
			i++
		default:
			return h, "ERR Syntax error in HELLO option '" + string(args[i]) + "'"
		}
	}
	return h, ""
}

func setReadonly(who *session, r *command.Reply, args [][]byte) {
	who.readonly = strings.EqualFold(string(args[0]), "readonly")
	r.OK()
}
