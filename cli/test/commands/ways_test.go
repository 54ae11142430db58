package commands

import (
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/command"
)

// port is how a client connects.
type port string

const (
	namespacePort  port = "the namespace's port"
	sharedBound    port = "the shared port, logged in"
	sharedPrefixed port = "the shared port, with prefixed keys"
	clusterPort    port = "the cluster port"
	absentDatabase port = "a database that doesn't exist"
)

// role is the part that the client's node has in the partition of the call's first key.
type role string

const (
	atLeader       role = "the leader"
	atFollower     role = "a follower"
	withoutReplica role = "a node without a replica"
)

// wrapper is the command that carries a call.
type wrapper string

const (
	plain   wrapper = "a plain command"
	multi   wrapper = "MULTI"
	eval    wrapper = "EVAL"
	evalRO  wrapper = "EVAL_RO"
	fcall   wrapper = "FCALL"
	fcallRO wrapper = "FCALL_RO"
)

var (
	ports     = []port{namespacePort, sharedBound, sharedPrefixed, clusterPort, absentDatabase}
	roles     = []role{atLeader, atFollower, withoutReplica}
	wrappers  = []wrapper{plain, multi, eval, evalRO, fcall, fcallRO}
	protocols = []int{2, 3}
)

func (w wrapper) isScript() bool { return w != plain && w != multi }

// way is how a call reaches its command.
type way struct {
	namespace string
	port      port
	wrapper   wrapper
	role      role
	protocol  int
}

// drawWays returns a way for each port with each wrapper. Each namespace occurs with each role and each protocol.
func drawWays(draw *rand.Rand) (ways []way) {
	turns := draw.Perm(len(ports) * len(wrappers))
	for i, turn := range turns {
		ways = append(ways, way{
			port: ports[i/len(wrappers)], wrapper: wrappers[i%len(wrappers)], role: roles[turn%len(roles)],
			namespace: namespaces[turn/len(roles)%len(namespaces)],
			protocol:  protocols[turn/len(roles)/len(namespaces)%len(protocols)],
		})
	}
	return ways
}

// allows reports whether its flags let a command run in this way.
func (w way) allows(spec *command.Spec) bool {
	switch {
	case spec.Flags&command.NoScript != 0 && w.wrapper.isScript(), spec.Flags&command.NoMulti != 0 && w.wrapper == multi:
		return false
	case spec.Flags&command.Write != 0:
		return w.wrapper != evalRO && w.wrapper != fcallRO
	}
	return true
}

// aspects names the parts of a way, for counting.
func (w way) aspects() []string {
	return []string{
		"namespace " + w.namespace, string(w.port), string(w.wrapper), string(w.role), "RESP" + strconv.Itoa(w.protocol),
	}
}

func (w way) String() string { return strings.Join(w.aspects(), "; ") }

// prefix returns the text before each key that the client names.
func (w way) prefix() string {
	if w.port == sharedPrefixed {
		return w.namespace + ":"
	}
	return ""
}

func (w way) address(n *node) string {
	switch w.port {
	case sharedBound, sharedPrefixed:
		return n.ports.Redis.Addr().String()
	case clusterPort:
		return n.ports.Cluster[w.namespace].Addr().String()
	}
	return n.ports.Namespace[w.namespace].Addr().String()
}

// absent is the number of the database that doesn't exist.
const absent = 7

// greeting returns the commands that set a connection up. The first one is HELLO.
func (w way) greeting() []line {
	hello := line{"HELLO", strconv.Itoa(w.protocol)}
	switch w.port {
	case sharedBound:
		return []line{append(hello, "AUTH", w.namespace, "")}
	case absentDatabase:
		return []line{hello, {"SELECT", strconv.Itoa(absent)}}
	}
	return []line{hello}
}

// relay is Lua code that runs a call. Its arguments are the protocol's version and the call.
const (
	relay        = "redis.setresp(tonumber(ARGV[1])) return redis.call(unpack(ARGV, 2))"
	relayLibrary = "#!lua name=relay\nlocal function relay(KEYS, ARGV) " + relay + " end\n" +
		"redis.register_function('relay', relay)\n" +
		"redis.register_function{function_name='relay_ro', callback=relay, flags={'no-writes'}}"
)

// wrap returns the commands that carry a call, after some others. The last one's reply has the call's. A script
// declares key, unless it is keyless and the connection has a namespace.
func (w way) wrap(before []line, call line, key string, keyless bool) []line {
	switch w.wrapper {
	case plain:
		return append(before, call)
	case multi:
		return append(append([]line{{"MULTI"}}, before...), call, line{"EXEC"})
	}
	code := map[wrapper]string{eval: relay, evalRO: relay, fcall: "relay", fcallRO: "relay_ro"}[w.wrapper]
	script := line{string(w.wrapper), code, "0"}
	if !keyless || w.port == sharedPrefixed {
		script = line{string(w.wrapper), code, "1", w.prefix() + key}
	}
	return append(before, append(append(script, strconv.Itoa(w.protocol)), call...))
}
