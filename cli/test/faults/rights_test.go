package faults

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

const (
	noKey       = "-NOPERM No permissions to access a key"
	noChannel   = "-NOPERM No permissions to access a channel"
	scriptNoKey = "-ERR ACL failure in script: No permissions to access a key"
	rulesMoved  = "-NOPERM ACLs rules changed"
	loginApp    = "AUTH app secret"
)

// setRights changes a user, and waits until all nodes know.
func setRights(c *Cluster, name, rules string) {
	c.T.Helper()
	converse(c.Nodes[0], namespacePort, "AUTH admin secret", "OK", "ACL SETUSER "+name+" "+rules, "OK")
}

// withUsers runs a scene with the users admin, who may do everything, and app.
func withUsers(t *testing.T, o Options, rules string, scene func(c *Cluster)) {
	Run(t, o, func(c *Cluster) {
		converse(c.Nodes[0], namespacePort, "ACL SETUSER admin on >secret +@all ~* &*", "OK")
		setRights(c, "app", "on >secret "+rules)
		scene(c)
	})
}

// talker is a connection that stays open while rights change.
type talker struct {
	*Conn
	t *testing.T
}

func newTalker(n *Node, port int, dialogue ...string) talker {
	n.c.T.Helper()
	cl := talker{connectTo(n, port), n.c.T}
	cl.t.Cleanup(func() { cl.Close() })
	cl.say(dialogue...)
	return cl
}

// say is converse on this connection.
func (cl talker) say(dialogue ...string) {
	cl.t.Helper()
	for ; len(dialogue) > 0; dialogue = dialogue[2:] {
		cl.send(dialogue[0])
		cl.hears(dialogue[1])
	}
}

func (cl talker) send(lines ...string) {
	_ = cl.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(cl, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
		cl.t.Errorf("%q: %v", lines, err)
	}
}

// hears reads replies or messages. For an error, its beginning is enough.
func (cl talker) hears(all ...string) {
	cl.t.Helper()
	for _, want := range all {
		got, err := cl.read()
		if err != nil {
			got = "-" + err.Error()
		}
		if got != want && (err == nil || want == "" || !strings.HasPrefix(got, want)) {
			cl.t.Errorf("got %.200q, want %q", got, want)
		}
	}
}

// closed reports whether the node has closed the connection, or does so before a sweep could.
func (cl talker) closed() bool {
	_ = cl.SetDeadline(time.Now().Add(time.Millisecond))
	_, err := io.Copy(io.Discard, cl.replies)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// denials returns a node's ACL LOG as text.
func denials(n *Node) string {
	conn := newTalker(n, namespacePort, "AUTH admin secret", "OK")
	log, err := conn.Do(time.Minute, "ACL", "LOG", "100")
	n.c.Must(err)
	return log
}

func wantDenials(n *Node, wanted ...string) {
	n.c.T.Helper()
	log := denials(n)
	for _, want := range wanted {
		if !strings.Contains(log, want) {
			n.c.T.Errorf("%s: ACL LOG lacks %q: %s", n, want, log)
		}
	}
}

func TestRightsHoldOnAllPorts(t *testing.T) {
	const rules = "+@all -incr ~t:a* %R~t:r* %W~t:w* &news"
	withUsers(t, Options{}, rules, func(c *Cluster) {
		dialogue := []string{
			"SET t:a 1", "OK", "SET t:r 1", noKey, "GET t:r", Nil, "SET t:w 1", "OK", "GET t:w", noKey,
			"SET t:w 2 GET", noKey, "MGET t:a t:x", noKey, "stale.get t:x", noKey, "stale.getversion t:x", noKey,
			"WATCH t:x", noKey, "BLPOP t:x 1", noKey, "HCLEAR t:r", noKey, "FULLSCAN t: KV", noKey,
			"INCR t:a", "-NOPERM User app has no permissions to run the 'incr' command",
			"PUBLISH news m", "0", "PUBLISH other m", noChannel, "PSUBSCRIBE n*", noChannel,
			"MULTI", "OK", "GET t:queued", noKey, "EXEC", "-EXECABORT",
			"DELPREFIX t:", noKey, "DELPREFIX t:w", "1", "MONITOR", noKey, "PSYNC ? -1", noKey, "SLOWLOG GET", noKey,
			"XREAD STREAMS __cdc__:default:0 0", noKey, "KEYS *", "t:a",
		}
		leader := c.Leader(0)
		converse(leader, clusterPort, append([]string{loginApp, "OK"}, dialogue...)...)
		for _, n := range c.Nodes {
			converse(n, namespacePort, append([]string{loginApp, "OK"}, dialogue...)...)
		}
		converse(leader, redisPort, append([]string{"AUTH default/app secret", "OK", "SELECT 3", "OK", "GET t:x", noKey},
			dialogue...)...)
		wantDenials(leader, "reason key context toplevel object t:x username app", "context multi object t:queued",
			"reason command context toplevel object incr", "reason channel context toplevel object other")
	})
}

func TestRightsHoldInScripts(t *testing.T) {
	const library = "#!lua name=l\nredis.register_function('get', function(_, a) return redis.call('GET', a[1]) end)"
	withUsers(t, Options{}, "+@all -incr ~a* %R~r* &news", func(c *Cluster) {
		c.Nodes[0].Must("FUNCTION", "LOAD", library)
		sha := c.Nodes[0].Must("SCRIPT", "LOAD", "return redis.call('GET', ARGV[1])")
		c.Nodes[0].Must("SET", "x", "secret")
		for i, n := range c.Nodes {
			for _, database := range []string{"0", "5"} { // nothing creates database 5
				converse(n, namespacePort, loginApp, "OK", "SELECT "+database, "OK",
					"EVAL return(1) 1 x", noKey,
					"EVAL return(redis.call('GET','r')) 0", Nil,
					"EVAL return(redis.call('GET','x')) 1 a", scriptNoKey,
					"EVAL_RO return(redis.call('GET','x')) 1 a", scriptNoKey,
					"stale.eval_ro return(redis.call('GET','x')) 1 a", scriptNoKey,
					"EVAL return(redis.pcall('SET','r',1)) 0", scriptNoKey,
					"EVAL return(redis.call('SORT_RO','a','GET','*')) 0", scriptNoKey,
					"EVAL return(redis.call('DELPREFIX','x')) 0", scriptNoKey,
					"EVAL return(redis.call('INCR','a')) 0", "-ERR ACL failure in script: User app has no permissions",
					"EVAL return(redis.call('PUBLISH','other','m')) 0", "-ERR ACL failure in script: No permissions",
					"EVALSHA "+sha+" 0 x", scriptNoKey, "FCALL get 0 x", scriptNoKey, "FCALL get 0 r", Nil,
					"EVAL return{redis.acl_check_cmd('get','r'),redis.acl_check_cmd('set','wondered',1),"+
						"redis.acl_check_cmd('set')} 0", "1 (nil) (nil)",
					"MULTI", "OK", "EVAL return(redis.call('GET','queued')) 0", "QUEUED", "EXEC", scriptNoKey)
			}
			wantDenials(n, "reason key context lua object x username app", "context lua object queued",
				"reason command context lua object incr", "reason channel context lua object other")
			if log := denials(n); strings.Contains(log, "wondered") {
				c.T.Errorf("node %d: redis.acl_check_cmd has left an entry: %s", i, log)
			}

			// Each script of a pipeline has the user that sent it.
			const get = `EVAL "return redis.call('GET','x')" 0`
			cl := newTalker(n, namespacePort)
			cl.send(get, loginApp, get, "AUTH admin secret", get)
			cl.hears("secret", "OK", scriptNoKey, "OK", "secret")
		}
	})
}

func TestLeaderWithOldRightsRefusesScripts(t *testing.T) {
	withUsers(t, Options{}, "+@all ~*", func(c *Cluster) {
		leader := c.Leader(0)
		other := c.Nodes[0]
		if other == leader {
			other = c.Nodes[1]
		}
		leader.process.etcd.isolate(true)
		const unconfirmed = "-ERR the change is stored"
		converse(other, namespacePort, "AUTH admin secret", "OK", "ACL SETUSER app resetkeys ~a*", unconfirmed,
			"ACL SETUSER new on >secret +@all ~a*", unconfirmed)
		converse(leader, namespacePort, loginApp, "OK", "GET x", Nil)
		if c.Leader(0) != leader {
			c.T.Fatal("the node with the old rights doesn't lead any more")
		}
		for _, login := range []string{loginApp, "AUTH new secret"} {
			converse(other, namespacePort, login, "OK", "EVAL return(redis.call('GET','a')) 0", Nil,
				"EVAL return(redis.call('GET','x')) 0", scriptNoKey)
		}
	})
}

func TestRightsAreCheckedAgainAtExec(t *testing.T) {
	withUsers(t, Options{Partitions: 3}, "+@all ~* &*", func(c *Cluster) {
		n := c.Nodes[1]
		queue := []string{"MULTI", "OK", "SET a 1", "QUEUED", "SET b 1", "QUEUED", "PUBLISH news m", "QUEUED",
			"FLUSHDB", "QUEUED", "EVAL \"return redis.call('SET','c{a}',1)\" 1 a", "QUEUED"}
		bound := newTalker(n, namespacePort, append([]string{loginApp, "OK"}, queue...)...)
		setRights(c, "app", "resetkeys resetchannels ~a -flushdb")
		bound.send("EXEC")
		_, err := bound.read()
		for _, want := range []string{"touch the specified keys", "one of the channels", "execute the command",
			scriptNoKey[1:]} {
			if err == nil || !strings.Contains(err.Error(), want) {
				c.T.Errorf("EXEC: got %v, want %q", err, want)
			}
		}
		converse(n, namespacePort, "AUTH admin secret", "OK", "KEYS *", "a",
			"MULTI", "OK", loginApp, "QUEUED", "PUBLISH news m", "QUEUED", "EXEC", rulesMoved)
		wantDenials(n, "context multi object b username app")
	})
}

//zankv:test race
func TestWaitsEndWithTheirRights(t *testing.T) {
	withUsers(t, Options{Partitions: 3}, "+@all ~*", func(c *Cluster) {
		var waiting []talker
		wait := func(n *Node, line string, before ...string) talker {
			cl := newTalker(n, namespacePort, before...)
			cl.send(line, "GET x")
			return cl
		}
		for _, n := range c.Nodes {
			for _, line := range []string{"BLPOP x 0", "BLPOP a x y 0", "XREAD BLOCK 0 STREAMS s $",
				"XREAD BLOCK 0 STREAMS __cdc__:default:0 $"} {
				waiting = append(waiting, wait(n, line, loginApp, "OK"))
			}
			waiting = append(waiting, wait(n, "BLPOP x 0", loginApp, "OK", "SELECT 4", "OK"))
		}
		stays := wait(c.Nodes[1], "BLPOP a 0", loginApp, "OK")
		c.Sleep(time.Second)
		setRights(c, "app", "resetkeys ~a ~__cdc__:*")
		converse(c.Nodes[0], namespacePort, "AUTH admin secret", "OK", "RPUSH x 1", "1", "RPUSH a 1", "1", "LLEN x", "1")
		for _, cl := range waiting {
			cl.hears(noKey, noKey)
		}
		stays.hears("a 1", noKey)
	})
}

//zankv:test race
func TestListenersEndWithTheirRights(t *testing.T) {
	withUsers(t, Options{}, "+@all ~* &a &b &b*", func(c *Cluster) {
		listen := func(line, reply string) talker {
			return newTalker(c.Nodes[1], namespacePort, loginApp, "OK", line, reply)
		}
		lose := map[string]talker{
			"SUBSCRIBE":  listen("SUBSCRIBE b", "subscribe b 1"),
			"PSUBSCRIBE": listen("PSUBSCRIBE b*", "psubscribe b* 1"),
			"SSUBSCRIBE": listen("SSUBSCRIBE b", "ssubscribe b 1"), "MONITOR": listen("MONITOR", "OK"),
			"BCAST":  listen("CLIENT TRACKING ON BCAST", "OK"),
			"PREFIX": listen("CLIENT TRACKING ON BCAST PREFIX a PREFIX b", "OK"),
			"PSYNC":  newTalker(c.Nodes[1], namespacePort, loginApp, "OK"),
		}
		lose["PSYNC"].send("PSYNC ? -1")
		keep := []talker{listen("SUBSCRIBE a", "subscribe a 1"), listen("CLIENT TRACKING ON BCAST PREFIX ab", "OK")}
		c.Sleep(time.Second)
		for name, cl := range lose {
			if cl.closed() {
				c.T.Errorf("%s has ended with its rights intact", name)
			}
		}
		setRights(c, "app", "resetkeys resetchannels ~a* &a")
		for name, cl := range lose {
			if !cl.closed() {
				c.T.Errorf("%s goes on without the right to it", name)
			}
		}
		c.Sleep(time.Second)
		for i, cl := range keep {
			if cl.closed() {
				c.T.Errorf("listener %d has ended, although it has kept its rights", i)
			}
		}
	})
}

func TestNotificationsShowOnlyReadableKeys(t *testing.T) {
	withUsers(t, Options{}, "+@all %R~a* %W~w* &*", func(c *Cluster) {
		n := c.Nodes[0]
		n.Must("CONFIG", "SET", "notify-keyspace-events", "KEA")
		for _, other := range c.Nodes[1:] { // they follow a moment later
			c.Await("the setting is everywhere", func() error {
				if got := other.Must("CONFIG", "GET", "notify-keyspace-events"); !strings.Contains(got, "A") {
					return errors.New(got)
				}
				return nil
			})
		}
		all := newTalker(c.Nodes[1], namespacePort, loginApp, "OK", "PSUBSCRIBE *", "psubscribe * 1")
		sets := newTalker(c.Nodes[2], namespacePort, loginApp, "OK",
			"SUBSCRIBE __keyevent@0__:set", "subscribe __keyevent@0__:set 1")
		for _, key := range []string{"x", "w", "x__:a", "a"} {
			n.Must("SET", key, "1")
		}
		all.hears("pmessage * __keyspace@0__:a set", "pmessage * __keyevent@0__:set a")
		sets.hears("message __keyevent@0__:set a")
	})
}

func TestIndexesNeedTheRightToTheirPrefixes(t *testing.T) {
	withUsers(t, Options{Partitions: 3}, "+@all ~a:* %R~r:*", func(c *Cluster) {
		converse(c.Nodes[0], namespacePort, "HSET a:1 n 1", "1", "HSET r:1 n 1", "1", "HSET x:1 n 1", "1",
			"FT.CREATE all SCHEMA n NUMERIC", "OK", "FT.CREATE mixed PREFIX 2 a: x: SCHEMA n NUMERIC", "OK")
		converse(c.Nodes[1], namespacePort, loginApp, "OK",
			"FT.CREATE more SCHEMA n NUMERIC", noKey, "FT.CREATE own PREFIX 1 a: SCHEMA n NUMERIC", "OK",
			"FT.CREATE read PREFIX 1 r: SCHEMA n NUMERIC", "OK",
			"FT.SEARCH all * LIMIT 0 0", noKey, "FT.SEARCH mixed *", noKey, "FT.INFO mixed", noKey,
			"FT.SEARCH none *", "-Unknown index name", "FT.SEARCH own *", "1 a:1 n 1",
			"FT.SEARCH read * NOCONTENT", "1 r:1",
			"HIDX.FROM x WHERE n>0", noKey, "HIDX.FROM default:x WHERE n>0", noKey,
			"FT.DROPINDEX mixed", noKey, "FT.DROPINDEX read DD", noKey, "FT.DROPINDEX read", "OK",
			"FT.DROPINDEX own DD", "OK", "DBSIZE", "2")
		wantDenials(c.Nodes[1], "object x:* username app")
	})
}
