package undotest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// rule is the story of a key K. left is the reason why the plan leaves it, or "".
type rule struct{ before, bad, later, read, want, left string }

const far = "4000000000"

// rules are those that the model lacks. 20 seconds pass after the bad writes.
var rules = []rule{
	{"set K 1", "expire K 5", "", "get K; ttl K", "1 -1", ""},
	{"hset K a 1; expireat K " + far, "expire K 5", "hset K b 2", "hgetall K; expiretime K", "[a 1 b 2] " + far, ""},
	{"set K 7", "expire K 5", "incr K", "get K", "1", "incr built on"},
	{"set K 7", "expire K 5000", "incr K", "get K; ttl K", "8 -1", ""},
	{"set K 1", "expire K 5000", "set K 2 keepttl", "get K", "2", "set built on"},
	{"set K 1", "expire K 5000", "set K 2 keepttl; persist K", "get K", "2", "unsure"},
	{"hset K a 1 b 2", "hexpire K 5 fields 1 a", "", "hgetall K", "[a 1 b 2]", ""},
	{"hset K a 1", "hset K a 2", "hexpireat K " + far + " fields 1 a", "hget K a; hexpiretime K fields 1 a",
		"1 [" + far + "]", "unsure"},
	{"set K 1 ex 15", "del K", "", "exists K", "0", ""},
	{"set K 1 ex 15", "persist K", "", "exists K", "0", ""},
	{"hset K a 1; expire K 15", "hset K a 2", "hset K b 3", "hgetall K; ttl K", "[b 3] -1", ""},
	{"hset K a 1; expire K 15", "persist K", "hset K b 3", "hlen K", "2", "expiry has passed"},
	{"set K 1; set K2 2", "rename K K2", "", "mget K K2", "[1 2]", ""},
	{"set K 1", "set K bad", "rename K K2", "mget K K2", "[<nil> bad]", "rename moved"},
	{"", "sadd K bad", "smove K K2 bad", "smembers K2", "[bad]", "smove moved"},
	{"zadd K 5 a 6 b", "zadd K 0 a", "zremrangebyscore K 0 1", "zrange K 0 -1", "[b]", "zremrangebyscore built on"},
	{"sadd K a b", "srem K a", "spop K 5", "smembers K", "[]", "spop built on"},
	{"set K 1", "del K", "hset K a 1", "type K", "hash", "hset built on"},
	{"hset K a 1 n 5", "del K", "hincrby K n 1", "hgetall K", "[a 1 n 1]", "hincrby built on"},
	{"hset K a 1 n 5", "expire K 5", "hincrby K n 1", "hgetall K; ttl K", "[a 1 n 1] -1", "hincrby built on"},
	{"zadd K 5 a 6 b", "delprefix K", "zincrby K 1 a", "zmscore K a b", "[1 6]", "zincrby built on"},
	{"zadd K 5 a 6 b", "zadd K 0 a 0 b 0 c", "zincrby K 1 a", "zmscore K a b c", "[1 6 <nil>]", "zincrby built on"},
	{"pfadd K a", "pfadd K b", "", "pfcount K", "1", ""},
	{"xadd K 1-1 f v; xgroup create K g 0; xreadgroup group g c streams K >", "xack K g 1-1", "", "xpending K g",
		"[1 1-1 1-1 [[c 1]]]", ""},
	{"hset K\xff\"# \x00 \xfe", "hset K\xff\"# \x00 \x1b", "", "hget K\xff\"# \x00", "\xfe", ""},
}

// truncatedRules have their first writes in no log.
var truncatedRules = []rule{
	{"set K 1", "set K 2", "", "get K", "2", "isn't in the log"},
	{"set K 1", "set K 2", "set K 3", "get K", "3", "unsure"},
	{"set K 1", "expire K 5", "", "get K", "1", ""},
	{"", "set K 1", "", "exists K", "0", ""},
	{"rpush K a", "expire K 5000", "rpush K b", "lrange K 0 -1; ttl K", "[a b] -1", ""},
	{"rpush K a", "rpush K b", "", "llen K", "2", "isn't in the log"},
	{"hset K a 1", "hset K b 2", "hset K c 3", "hgetall K", "[a 1 c 3]", ""},
	{"hset K a 1", "hset K a 2", "", "hget K a", "2", "isn't in the log"},
	{"sadd K a b", "srem K a; sadd K c", "", "smembers K", "[a b]", ""},
	{"sadd K a b", "srem K a; del K", "", "exists K", "0", "isn't in the log"},
	{"zadd K 1 a 2 b", "zadd K 9 a", "", "zrange K 0 -1 withscores", "[a 1 b 2]", ""},
}

func TestRules(t *testing.T) {
	for source, all := range map[string][]rule{"log": rules, "archive": rules, "truncated": truncatedRules} {
		t.Run(source, func(t *testing.T) { withSite(t, 1, func(s *site) { s.playRules(source, all) }) })
	}
}

func (s *site) playRules(source string, all []rule) {
	of := func(i int, commands string) string {
		return strings.ReplaceAll(commands, "K", fmt.Sprint("k:", i, "."))
	}
	var before, bad, later, options string
	for i, r := range all {
		before, bad, later = before+";"+of(i, r.before), bad+";"+of(i, r.bad), later+";"+of(i, r.later)
	}
	if source == "archive" {
		s.backUp()
		options = " --backup backup"
	}
	if s.do(before); source == "truncated" {
		s.dropLog()
	}
	options += s.window(bad + "; wait")
	if s.do(later); source == "archive" {
		s.dropLog()
	}
	s.undo(6, options)
	s.apply(0)
	for i, r := range all {
		s.want(of(i, r.read), r.want)
		line := regexp.MustCompile(regexp.QuoteMeta(of(i, `leave "K"`)) + ".*").FindString(s.file("undo.txt"))
		if (line == "") != (r.left == "") || !strings.Contains(line, r.left) {
			s.Errorf("%+v: the plan has %q", r, line)
		}
	}
}

// The writes of apply must not hide the damage that its plan didn't select.
func TestSecondUndo(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("hset k a 1 b 2")
		window := s.window("hset k a bad; hdel k b")
		s.undo(0, window+" --op hdel")
		s.apply(0)
		s.undo(0, window+" --op hdel", "repairs 0 keys")
		s.undo(0, window)
		s.apply(0)
		s.want("hgetall k", "[a 1 b 2]")
	})
}

func TestRanges(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do(many("a", 1100, "1") + many("b", 1100, "2") + "; set c:1 3")
		s.backUp()
		s.dropLog()
		s.do("set a:1 new")
		window := s.window("delprefix a:; set a:2 bad; flushdb")
		s.do(many("b:1", 1100, "x") + "; delprefix b:1; set a:3 later")
		s.undo(6, window, "lacks up to 2200 keys")
		s.undo(6, window+" --backup backup --op range --command DELPREFIX --key a:9", "repairs 0 keys")
		s.undo(6, window+" --backup backup --table a,b", `unsure "a:3"`)
		s.apply(0)
		s.want("mget a:0 a:1 a:2 a:3 b:0 b:1 c:1; dbsize", "[1 new 1 later 2 <nil> <nil>] 1989")
	})
}
