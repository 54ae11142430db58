package conformance

import (
	"cmp"
	_ "embed"
	"fmt"
	"strings"
)

// scriptLines has a Lua script a line, in groups that begin with "# name".
//
//go:embed testdata/scripts.txt
var scriptLines string

var scripts = family{name: "scripts", cases: scriptCases(), differences: scriptDifferences, templates: scriptTemplates, domains: scriptDomains}

func scriptCases() map[string][]string {
	const one, two = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "7f923f79fe76194c868d7e1d0820de36700eb649" // of "return 1" and "return 2"
	cases := map[string][]string{
		"arguments": {
			`eval "return {KEYS[1],KEYS[2],ARGV[1],ARGV[2]}" 1 a b c`, `eval "return {KEYS[1],KEYS[2],ARGV[1],#ARGV}" 2 a b`, `eval`, `eval "return 1"`, `eval "return 1" x`, `eval "return 1" 1`, `eval "return 1" -1`,
			`eval "return 1" 01`, `eval "return 1" 2 a`, `eval "return redis.call('set',KEYS[1],ARGV[1])" 1 k v`, `get k`, `eval "return #KEYS" 3 a a a`, `eval_ro "return redis.call('get',KEYS[1])" 1 k`, `eval_ro "return redis.call('set',KEYS[1],1)" 1 k`,
			`eval_ro "return {redis.pcall('del',KEYS[1]), redis.call('exists',KEYS[1])}" 1 k`, `eval "return {{err='\\r\\nx\\r\\n'},{ok='\\r\\nx\\r\\n'},redis.error_reply('\\r\\nA x\\r\\n')}" 0`, `eval "" 0`, `eval "return KEYS" 0`,
		},
		"by name": {
			`script flush`, `script exists ` + one + ` ` + two, `evalsha ` + one + ` 0`, `evalsha ` + one + ` x`, `evalsha x x`, `evalsha x 0`, `evalsha_ro ` + one + ` 0`, `script load "return 1"`, `script exists ` + one + ` ` + two, `evalsha ` + one + ` 0`,
			`evalsha ` + strings.ToUpper(one) + ` 0`, `evalsha_ro ` + one + ` 1 k`, `script exists ` + strings.ToUpper(one), `eval "return 2" 0`, `evalsha ` + two + ` 0`, `script exists ` + two + ` x ` + one, `script load "return"`, `script load "x ="`, `script load`, `script load a b`,
			`script exists`, `script flush sync`, `script exists ` + one + ` ` + two, `evalsha ` + two + ` 0`, `script flush async`, `script flush now`, `script flush sync async`, `script kill`, `script`, `script nosuch`,
		},
		"flags": {
			`eval "#!lua\nreturn 1" 0`, `eval "#!lua flags=no-writes\nreturn redis.call('set','k',1)" 0`, `eval "#!lua flags=no-writes\nreturn redis.call('get','k')" 0`, `eval_ro "#!lua\nreturn 1" 0`, `eval_ro "#!lua flags=no-writes,allow-stale\nreturn 1" 0`,
			`eval "#!lua flags=nosuch\nreturn 1" 0`, `eval "#!lua x=1\nreturn 1" 0`, `eval "#!python\nreturn 1" 0`, `eval "#!lua\n\nreturn x" 0`, `eval "#!lua" 0`,
			`eval "#!lua \t flags=no-writes \r\nreturn redis.call('set','k',1)" 0`, `eval "#!lua 'flags=no-writes' flags=\"allow-oom\"\nreturn 1" 0`,
			`eval "#!lua \"flags\nreturn 1" 0`, `eval "#! lua\nreturn 1" 0`, `eval "#!LUA\nreturn 1" 0`, `eval "#!lua FLAGS=no-writes\nreturn 1" 0`,
		},
		"effects": {
			`eval "redis.call('set',KEYS[1],1) error('x')" 1 k`, `get k`, `eval "redis.call('incr',KEYS[1]) return redis.call('incr',KEYS[1])" 1 k`, `eval "redis.call('rpush',KEYS[1],'a','b') redis.call('lpop',KEYS[1]) return redis.call('lrange',KEYS[1],0,-1)" 1 l`,
			`eval "redis.call('set','undeclared',ARGV[1]) return redis.call('get','undeclared')" 0 v`, `get undeclared`, `eval "return redis.call('del',unpack(redis.call('keys','*')))" 0`, `dbsize`, `mset a 1 b 2 c 3`, `eval "return redis.call('dbsize')" 0`,
			`eval "redis.call('flushdb') redis.call('set','x',1) return {redis.call('dbsize'),redis.call('exists','a')}" 0`, `dbsize`, `eval "redis.call('hset',KEYS[1],'f',1) return redis.call('hgetall',KEYS[1])" 1 h`,
			`eval "redis.call('zadd',KEYS[1],1.5,'m') return redis.call('zrange',KEYS[1],0,-1,'withscores')" 1 z`, `eval "redis.setresp(3) return redis.call('zrange',KEYS[1],0,-1,'withscores')" 1 z`, `eval "redis.setresp(3) return redis.call('hgetall',KEYS[1])" 1 h`,
			`eval "local c,n='0',0 repeat local r=redis.call('scan',c) c=r[1] n=n+#r[2] until c=='0' return n" 0`, `eval "return redis.call('hscan',KEYS[1],0)" 1 h`, `eval "return redis.call('scan','x')" 0`, `eval "return redis.call('type',KEYS[1])" 1 z`,
			`eval "return redis.call('object','encoding',KEYS[1])" 1 x`, `eval "return redis.call('object','nosuch',KEYS[1])" 1 x`, `eval "return redis.call('lpush',KEYS[1],1)" 1 x`,
		},
	}
	cases["functions"] = functionCases()
	var name string
	for _, line := range strings.Split(strings.TrimSpace(scriptLines), "\n") {
		if group, ok := strings.CutPrefix(line, "# "); ok {
			name = "lua " + group
			continue
		}
		cases[name] = append(cases[name], fmt.Sprintf("eval %q 0", line))
	}
	return cases
}

// functionCases are about FUNCTION and FCALL. Redis returns several functions in any order, so no
// list has more than one.
func functionCases() []string {
	lines := []string{`function flush`}
	for _, code := range []string{
		"", "x", "#!lua", "#!lua\n", "#!lua name=a", "#!lua name=a name=b\n", "#!lua x=a\n", "#!lua name=a-b\nx", "#!js name=a\nx", "#!lua name=\nx", "#!LUA name=a\n", "#!lua name=a\n", "#!lua name=a\nx =", "#!lua name=a\nx = 1", "#!lua name=a\nreturn y",
		"#!lua \t NAME=\"a\" \r\n", "#!lua 'name=a\n", "#! lua name=a\n", "#!lua 'name=a b'\n",
		"#!lua name=a\nerror('boom')", "#!lua name=a\nredis.call('get','x')", "#!lua name=a\nlocal x = redis.LOG_NOTICE + redis.REDIS_VERSION_NUM redis.log(1, 'x')",
	} {
		lines = append(lines, fmt.Sprintf("function load %q", code))
	}
	for _, arguments := range []string{
		"'f'", "", "1,2", "'f',2", "{}", "{x=1}", "{[{}]=1}", "{function_name='f'}", "{function_name={}}", "{callback=function() end}", "{function_name='f',callback=1}", "{function_name='f',callback=function() end,flags={'x'}}", "{function_name='f',callback=function() end,flags=1}",
		"{function_name='f',callback=function() end,description={}}", "'a b',function() end", "'f',function() end) redis.register_function('f',function() end", "'f',function() return redis.call('set','x',1) end",
	} {
		lines = append(lines, fmt.Sprintf("function load %q", "#!lua name=a\nredis.register_function("+arguments+")"))
	}
	library := func(name, function, body, more string) string {
		return fmt.Sprintf("function load replace %q", "#!lua name="+name+"\nlocal n = 0 redis.register_function{function_name='"+function+"',callback=function(keys,args) "+body+" end"+more+"}")
	}
	return append(lines,
		`function list`, `function stats`, `function load "#!lua name=a\nredis.register_function('f',function() end)"`, `fcall f 0`, `get x`, `fcall_ro f 0`, `fcall nosuch 0`, `fcall f x`, `fcall f 1`, `fcall f -1`, `fcall f`,
		library("b", "f", "", ""), library("a", "g", "return {keys[1],args[1],#keys}", ",description='what g does',flags={'no-writes'}"), `fcall f 0`, `fcall g 1 k v`, `fcall_ro g 1 k v`, `function list withcode`, `function list libraryname A*`, `function list libraryname x`, `function list libraryname`, `function list x`,
		library("a", "g", "return redis.call('set',keys[1],1)", ",flags={'no-writes'}"), `fcall g 1 k`, library("a", "g", "return KEYS", ""), `fcall g 0`, library("a", "g", "return redis.register_function('x',1)", ""), `fcall g 0`, library("a", "g", "return nil + 1", ""), `fcall g 0`,
		library("a", "g", "redis.call('incr',keys[1]) return redis.call('get',keys[1])", ""), `fcall g 1 n`, `fcall g 1 n`,
		library("a", "Count", "n = n + 1 return n", ""), `fcall count 0`, `fcall COUNT 0`, `fcall_ro count 0`, library("b", "cOUNT", "", ""),
		library("a", "g", "error('x')", ""), `fcall G 0`, `eval "return redis.register_function" 0`, `function delete x`, `function delete a`, `fcall g 0`, `function kill`, `function flush x`, `function load a b`, `function load`, `function restore x`, `function restore x y`, `function restore x flush y`, `function restore`, `function dump x`, `function flush async`, `function list`, `function nosuch`)
}

var scriptDifferences = []Difference{
	{Line: `eval "return redis.call('echo',3.1)" 0`, Ours: "$3\r\n3.1\r\n", Redis: "$18\r\n3.1000000000000001\r\n",
		Reason: "Redis 7.2 writes numbers with the fewest digits, 7.0 with 17"},
	sinceRedis72(`rpush k a`, "'blpop',KEYS[1],0", "*2\r\n$1\r\nk\r\n$1\r\na\r\n"),
	sinceRedis72(`rpush k a`, "'blmove',KEYS[1],KEYS[1],'left','right',0", "$1\r\na\r\n"),
	sinceRedis72(`zadd k 1 a`, "'bzpopmin',KEYS[1],0", "*3\r\n$1\r\nk\r\n$1\r\na\r\n$1\r\n1\r\n"),
	sinceRedis72(`del k`, "'brpop',KEYS[1],0", ""),
	sinceRedis72(`del k`, "'brpoplpush',KEYS[1],KEYS[1],0", ""),
	sinceRedis72(`del k`, "'bzpopmax',KEYS[1],0", ""),
	sinceRedis72(`del k`, "'wait',1,0", ":0\r\n"),
	{Line: `script debug no`, Ours: "-ERR scripts can't be debugged here\r\n", Redis: "+OK\r\n", Reason: "there is no debugger"},
}

// sinceRedis72 is a call that Redis 7.0 refuses in scripts. It never waits there. An empty reply stands
// for null.
func sinceRedis72(setup, call, reply string) Difference {
	return Difference{
		Setup: []string{setup}, Line: `eval "return redis.call(` + call + `) or 'null'" 1 k`,
		Ours: cmp.Or(reply, "$4\r\nnull\r\n"), Redis: "-ERR This Redis command is not allowed from script", Reason: "Redis 7.2 allows it",
	}
}

// scriptTemplates use %s for a script, %k for a key and %v for a value.
var scriptTemplates = strings.Join([]string{
	`eval %s 1 %k %v`, `eval %s 1 %k %v`, `eval %s 1 %k %v`, `eval %s 2 %k %k %v`, `eval %s 0`, `eval_ro %s 1 %k %v`, `set %k %v`, `rpush %k %v`, `hset %k %v %v`, `del %k`, `get %k`,
}, "|")

var scriptDomains = map[byte][]string{
	'k': {"a", "b", "{a}b", "k\x00"},
	'v': {"", "x", "7", "-12", "3.25", "\r\n\xff", "{\"a\":[1,2]}"},
	's': {
		"return redis.call('set',KEYS[1],ARGV[1])", "return redis.call('incr',KEYS[1])", "return redis.pcall('incr',KEYS[1])", "return redis.call('get',KEYS[1])",
		"redis.call('append',KEYS[1],ARGV[1]) return redis.call('strlen',KEYS[1])", "return {KEYS,ARGV}", "return redis.call('type',KEYS[1])",
		"if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"redis.call('del',KEYS[1]) redis.call('rpush',KEYS[1],ARGV[1],'x') return redis.call('lrange',KEYS[1],0,-1)",
		"redis.call('set',KEYS[2],ARGV[1]) return redis.call('incrby',KEYS[2],5)", "return tonumber(ARGV[1])", "return ARGV[1] + 1", "return cjson.decode(ARGV[1])", "return cjson.encode(ARGV)",
		"return #ARGV[1] .. ARGV[1]", "return {pcall(redis.call,'lpop',KEYS[1])}", "redis.call('lpush',KEYS[1],1) return redis.call('nosuch')", "return string.rep(ARGV[1],3)", "return {err=ARGV[1]}", "return {ok=ARGV[1]}",
	},
}
