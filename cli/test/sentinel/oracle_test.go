package sentinel

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// sameReplies are sent in order on one connection. Both servers must give the same replies, apart from the
// addresses and ids.
const sameReplies = `PING;PING hello;PING a b;ROLE;ROLE x;PUBLISH a b;AUTH;AUTH default any
HELLO 4;HELLO x;HELLO 2 NOSUCH;ACL;ACL WHOAMI;ACL NOSUCH
SENTINEL;SENTINEL NOSUCH;SENTINEL MYID;SENTINEL PENDING-SCRIPTS;SENTINEL MASTER;SENTINEL MASTER other
SENTINEL GET-MASTER-ADDR-BY-NAME default;sentinel get-master-addr-by-name other
SENTINEL CKQUORUM default;SENTINEL CKQUORUM other
SENTINEL REPLICAS other;SENTINEL SLAVES other;SENTINEL SENTINELS other
CLIENT;CLIENT NOSUCH;CLIENT GETNAME;CLIENT SETNAME me;CLIENT GETNAME;CLIENT SETNAME "a b"
CLIENT NO-EVICT on;CLIENT NO-EVICT perhaps;CLIENT GETREDIR;CLIENT TRACKINGINFO;CLIENT CACHING yes
CLIENT TRACKING perhaps;CLIENT TRACKING ON OPTIN;CLIENT GETREDIR;CLIENT TRACKINGINFO;CLIENT CACHING yes
CLIENT TRACKING OFF;CLIENT TRACKING ON BCAST NOLOOP;CLIENT TRACKING OFF;COMMAND INFO nosuch
SUBSCRIBE;UNSUBSCRIBE;SUBSCRIBE a;SUBSCRIBE a;PSUBSCRIBE b*;PING;PING hello;ROLE;CLIENT GETNAME
UNSUBSCRIBE;PUNSUBSCRIBE b*;PUNSUBSCRIBE`

// sameFields must have the same fields, with other values. sameTypes must begin with the same type.
const (
	sameFields = `HELLO;SENTINEL MASTER default;SENTINEL MASTERS;SENTINEL SENTINELS default;INFO sentinel`
	sameTypes  = `CLIENT ID;CLIENT INFO;CLIENT LIST;CLIENT HELP;ACL HELP;SENTINEL HELP;SENTINEL REPLICAS default
INFO;COMMAND;COMMAND COUNT;COMMAND LIST;COMMAND DOCS;COMMAND HELP`
)

// refused are Redis's other commands. following.md describes them.
const refused = `SHUTDOWN;COMMAND GETKEYS;COMMAND GETKEYSANDFLAGS
ACL CAT;ACL DELUSER;ACL DRYRUN;ACL GENPASS;ACL GETUSER;ACL LIST;ACL LOAD;ACL LOG;ACL SAVE;ACL SETUSER;ACL USERS
CLIENT KILL;CLIENT PAUSE;CLIENT UNPAUSE;CLIENT UNBLOCK;CLIENT REPLY
SENTINEL CONFIG;SENTINEL DEBUG;SENTINEL FAILOVER default;SENTINEL FLUSHCONFIG;SENTINEL INFO-CACHE
SENTINEL IS-MASTER-DOWN-BY-ADDR;SENTINEL MONITOR;SENTINEL REMOVE;SENTINEL RESET;SENTINEL SET;SENTINEL SIMULATE-FAILURE`

func lines(script string) []string {
	return strings.FieldsFunc(script, func(r rune) bool { return r == ';' || r == '\n' })
}

// reply is a value of RESP. An aggregate's text is empty.
type reply struct {
	kind  byte
	text  string
	parts []reply
}

var idsAndPorts = regexp.MustCompile(`\b([0-9a-f]{40}|\d{4,5})\b`)

func (r reply) String() string {
	return fmt.Sprintf("%c%s%v", r.kind, idsAndPorts.ReplaceAllString(r.text, "?"), r.parts)
}

// fields returns the type and the names of a map, of the first of several, or of INFO's lines.
func (r reply) fields() string {
	if len(r.parts) > 0 && len(r.parts[0].parts) > 0 {
		return "*" + r.parts[0].fields()
	}
	names := regexp.MustCompile(`(?m)^\w+:|\w+=`).FindAllString(r.text, -1)
	for pair := range slices.Chunk(r.parts, 2) {
		names = append(names, pair[0].text+string(pair[1].kind))
	}
	return fmt.Sprintf("%c%v", r.kind, names)
}

type connection struct {
	t  *testing.T
	nc net.Conn
	in *bufio.Reader
}

func dial(t *testing.T, address string) *connection {
	nc, err := net.Dial("tcp", address)
	must(t, address, err)
	t.Cleanup(func() { _ = nc.Close() })
	must(t, address, nc.SetDeadline(time.Now().Add(testkit.Patience)))
	return &connection{t, nc, bufio.NewReader(nc)}
}

func (c *connection) do(line string) reply {
	_, err := io.WriteString(c.nc, line+"\r\n")
	must(c.t, line, err)
	return c.next()
}

func (c *connection) next() reply {
	line, err := c.in.ReadString('\n')
	must(c.t, "a reply", err)
	r := reply{kind: line[0], text: strings.TrimSpace(line[1:])}
	switch n, _ := strconv.Atoi(r.text); {
	case n < 0:
	case r.kind == '$' || r.kind == '=':
		text := make([]byte, n+2)
		_, err := io.ReadFull(c.in, text)
		must(c.t, "a string", err)
		r.text = string(text[:n])
	case r.kind == '%':
		n *= 2
		fallthrough
	case r.kind == '*' || r.kind == '>' || r.kind == '~':
		for r.text = ""; len(r.parts) < n; {
			r.parts = append(r.parts, c.next())
		}
	}
	return r
}

// startRedisSentinels starts a master with a replica, and three Sentinels.
func startRedisSentinels(t *testing.T) (master *processes.Redis, addresses []string) {
	start := func(args ...string) *processes.Redis {
		r, err := processes.StartRedis(bounded(t), "redis-server", t.TempDir(), args...)
		must(t, "redis-server", err)
		t.Cleanup(r.Kill)
		return r
	}
	master = start("--repl-diskless-sync-delay", "0")
	replica := start("--replicaof", "127.0.0.1", strconv.Itoa(master.Port))
	must(t, "the replica", replica.AwaitOutput(bounded(t), "Finished with success"))
	ports, err := freeport.Find(3)
	must(t, "ports", err)
	var all []*processes.Process
	for _, port := range ports {
		dir := t.TempDir()
		file := filepath.Join(dir, "sentinel.conf")
		must(t, file, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %d\ndir %s\n"+
			"sentinel monitor default 127.0.0.1 %d 1\n", port, dir, master.Port), 0o600))
		p := processes.New("redis-sentinel", file+".log", "redis-server", file, "--sentinel")
		keepRunning(t, p)
		all, addresses = append(all, p), append(addresses, "127.0.0.1:"+strconv.Itoa(port))
	}
	must(t, "the replica", all[0].AwaitOutput(bounded(t), "+slave"))
	for _, port := range ports[1:] {
		must(t, "the Sentinels", all[0].AwaitOutput(bounded(t), fmt.Sprintf("127.0.0.1 %d @", port)))
	}
	return master, addresses
}

func TestRedisIsTheOracle(t *testing.T) {
	master, theirs := startRedisSentinels(t)
	c := startCluster(t, "dc-a")
	testkit.Await(t, "one master", func() error {
		_, err := agreedMaster(t.Context(), c)
		return err
	})
	for _, protocol := range []string{"2", "3"} {
		compareReplies(t, dial(t, c.Sentinels()[0]), dial(t, theirs[0]), protocol)
	}

	known := strings.ToLower(strings.Join(lines(sameReplies+";"+sameFields+";"+sameTypes+";"+refused), " ;"))
	for _, name := range dial(t, theirs[0]).do("COMMAND LIST").parts {
		command := strings.Replace(name.text, "|", " ", 1)
		if !strings.Contains(";"+known+" ", ";"+command+" ") && command != "client setinfo" { // 7.0 lacks it
			t.Errorf("%s isn't compared", name.text)
		}
	}

	// Only the first of Redis's Sentinels notices the death in time, and so leads the failover.
	leader, follower := subscribe(t, theirs[0]), subscribe(t, theirs[1])
	dial(t, theirs[0]).do("SENTINEL SET default down-after-milliseconds 2000")
	master.Kill()
	want, also := eventsOfFailover(leader, "+sdown slave"), eventsOfFailover(follower, "+slave slave")
	maps.DeleteFunc(want, func(event string, _ int) bool { // the leader's own steps, and the election
		own := also[event] == 0 && !strings.Contains(event, "down ")
		return own || strings.HasPrefix(event, "+vote-for-leader") || strings.HasPrefix(event, "-role-change")
	})
	dead, err := c.Master(bounded(t))
	must(t, "the master", err)
	ours := subscribe(t, c.Nodes[(dead.Number+1)%3].Sentinel("default"))
	dead.Kill()
	if got := eventsOfFailover(ours, "+sdown slave"); !slices.Equal(inOrder(got), inOrder(want)) {
		t.Errorf("the events are\n%q, want\n%q", inOrder(got), inOrder(want))
	}
}

func compareReplies(t *testing.T, ours, theirs *connection, protocol string) {
	compare := func(script string, aspect func(reply) string) {
		for _, line := range lines(script) {
			if got, want := aspect(ours.do(line)), aspect(theirs.do(line)); got != want {
				t.Errorf("RESP%s: %s: got\n%s, want\n%s", protocol, line, got, want)
			}
		}
	}
	compare("HELLO "+protocol+";"+sameFields, reply.fields)
	compare(sameTypes, func(r reply) string { return string(r.kind) })
	compare(sameReplies, reply.String)
	for _, line := range lines(refused) {
		if got := ours.do(line); got.kind != '-' {
			t.Errorf("%s: got %s, want an error", line, got)
		}
	}
}

func subscribe(t *testing.T, address string) *connection {
	c := dial(t, address)
	c.do("PSUBSCRIBE *")
	return c
}

// eventsOfFailover reads events up to the one with a prefix, and returns their ranks from 1. The old master's
// port appears as OLD, and the new one's as NEW.
func eventsOfFailover(c *connection, last string) map[string]int {
	var events []string
	var ports *strings.Replacer
	for len(events) == 0 || !strings.HasPrefix(events[len(events)-1], last) {
		message := c.next().parts
		if words := strings.Fields(message[3].text); message[2].text == "+switch-master" {
			ports = strings.NewReplacer(words[2], "OLD", words[4], "NEW")
		}
		events = append(events, message[2].text+" "+message[3].text)
	}
	ranks := map[string]int{}
	for i, event := range events {
		if strings.HasPrefix(event, "+new-epoch") {
			event = "+new-epoch"
		}
		ranks[ports.Replace(event)] = i + 1
	}
	return ranks
}

func inOrder(ranks map[string]int) []string {
	return slices.SortedFunc(maps.Keys(ranks), func(a, b string) int { return ranks[a] - ranks[b] })
}
