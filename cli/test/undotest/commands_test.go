package undotest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// family has the commands for one type. K is the key that gets damaged, L another one, and T a distant time in seconds.
type family struct{ before, writes string }

const forAllTypes = `del K; unlink K L; rename K L; rename L K; renamenx L K; copy K L replace; copy L K; persist K;
	expireat K T; expireat K T nx; pexpireat K T001 gt; expire K 0; pexpire K 0; delprefix K;`

var families = map[string]family{
	"string": {"set K 10; set L 20", `set K 1; set K 2 nx; set K 3 xx; set K 4 keepttl; set K 5 exat T; setnx K 6;
		set K 7 ifeq 1; getset K 8; getdel K; getex K persist; mset K 1 L 2; msetnx K 9; msetex 1 K 9 nx; plset K 3;
		setex K 900000 1; psetex K 900000000 1; setifeq K 1 2; delifeq K 1; delex K ifeq 1; incr K; decr K; incrby K 5;
		decrby K 5; incrbyfloat K 0.5; append K 0; setrange K 1 7; increx K`},
	"bitmap": {"setbit K 1 1; setbit L 2 1", `setbit K 3 1; setbit K 1 0; setbitv2 K 4 1; bitfield K incrby u4 0 1;
		bitop or L K L; bitop not K K; bitclear K; bexpire K 900000; bpersist K`},
	"hyperloglog": {"pfadd K a; pfadd L b", "pfadd K c; pfadd K a d; pfmerge L K; pfmerge K L"},
	"hash": {"hset K a 1 b 2; hset L a 3", `hset K a 5; hset K a 1 c 6; hmset K b 7; hsetnx K a 0; hdel K a; hdel K a b;
		hgetdel K fields 1 a; hincrby K a 1; hincrbyfloat K a 0.5; hsetex K fnx fields 2 a 8 d 9; hclear K; hmclear K L;
		hsetex K keepttl fields 1 a 4; hgetex K exat T fields 1 a; hexpireat K T fields 1 a; hpersist K fields 1 a;
		hpexpireat K T001 nx fields 2 a b; hexpire K 0 fields 1 a; hpexpire K 0 fields 1 b`},
	"set": {"sadd K 1 2; sadd L 2 3", `sadd K 4; sadd K 1 5; sadd K 4 6; srem K 1; srem K 1 2; spop K 9; smove K L 1;
		smove L K 3; sunionstore L K L; sinterstore K K L; sdiffstore L L K; sort K store L; sclear K; smclear K L;
		sexpire K 900000; spersist K`},
	"zset": {"zadd K 1 a 2 b; zadd L 3 a", `zadd K 9 a; zadd K 9 a 4 d; zadd K gt 0 a; zadd K nx 5 a 6 c; zadd K xx 7 a 7 b;
		zadd K incr 1 a; zincrby K 1 a; zrem K a; zrem K a b; zpopmin K; zpopmax K; bzpopmin K 0.001; bzpopmax K 0.001;
		zmpop 2 K L min; bzmpop 0.001 1 K max; zremrangebyscore K 0 5; zremrangebyrank K 0 0; zremrangebylex K - +;
		zunionstore L 2 K L; zinterstore K 2 K L; zdiffstore L 2 K L; zrangestore L K 0 0; zclear K; zmclear K L;
		zexpire K 900000; zpersist K; zfixkey K`},
	"geo": {"geoadd K 1 1 a 2 2 b", `geoadd K 3 3 a; geoadd K nx 4 4 a; georadius K 1 1 900 km store L;
		georadiusbymember K b 900 km store L; geosearchstore L K fromlonlat 1 1 byradius 900 km`},
	"list": {"rpush K a b; rpush L c", `lpush K x; rpush K y; lpushx K x; rpushx K y; lpop K; rpop K 2; blpop K L 0.001;
		brpop K 0.001; lmpop 2 K L left; blmpop 0.001 1 K right; lset K 0 z; linsert K before b w; lrem K 0 a;
		ltrim K 1 -1; lmove K L left left; blmove L K left left 0.001; rpoplpush K L; brpoplpush K K 0.001; lclear K;
		lmclear K L; lexpire K 900000; lpersist K; lfixkey K`},
	"stream": {"xadd K 1-1 f v; xadd K 1-2 f v; xgroup create K g 0; xreadgroup group g c count 1 streams K >",
		`xadd K 2-* f w; xdel K 1-1; xtrim K maxlen 1; xsetid K 5-0; xgroup create K h 0 mkstream; xack K g 1-1;
		xreadgroup group g c streams K >; xclaim K g d 0 1-1; xautoclaim K g d 0 0; xdelex K ids 1 1-2;
		xackdel K g ids 1 1-1; xnack K g fail ids 1 1-1`},
	"json": {`json.set K $ {"n":1,"s":"a","a":[1,2],"b":true}`, `json.set K $ {"n":2}; json.set K $ {} nx; json.set K $.n 3;
		json.mset K $.n 4; json.merge K $ {"m":1}; json.del K; json.forget K $.n; json.clear K; json.toggle K $.b;
		json.numincrby K $.n 1; json.nummultby K $.n 2; json.strappend K $.s "b"; json.arrappend K $.a 3;
		json.arrinsert K $.a 0 4; json.arrpop K $.a; json.arrtrim K $.a 0 0; json.numpowby K $.n 2`},
}

func commandsIn(text string) (all []string) {
	for one := range strings.SplitSeq(text, ";") {
		if one = strings.TrimSpace(one); one != "" {
			all = append(all, one)
		}
	}
	return all
}

func TestOracleHasEveryWriteCommand(t *testing.T) {
	// These write no key themselves, or need a whole database or a dump.
	tried := strings.Fields(`eval evalsha fcall function ft.create ft.dropindex publish spublish
		flushdb flushall swapdb move restore`)
	for f := range maps.Values(families) {
		for _, one := range commandsIn(forAllTypes + f.writes) {
			if tried = append(tried, nameOf(one)); command.Lookup([]byte(nameOf(one))) == nil {
				t.Errorf("%s is no command", one)
			}
		}
	}
	for _, spec := range command.All() {
		if spec.Flags&command.Write != 0 && !slices.Contains(tried, spec.Name) {
			t.Errorf("no family has %s", spec.Name)
		}
	}
}
