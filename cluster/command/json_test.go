package command_test

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// shown writes a reply in RESP2 as text: [1 nil "x"] or an error.
func shown(reply string) (text, rest string) {
	line, rest, _ := strings.Cut(reply, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch {
	case line[0] == '+' || line[0] == '-':
		return line[1:], rest
	case line[0] == ':':
		return line[1:], rest
	case n < 0:
		return "nil", rest
	case line[0] == '$':
		return rest[:n], rest[n+2:]
	}
	var parts []string
	for range n {
		text, rest = shown(rest)
		parts = append(parts, text)
	}
	return "[" + strings.Join(parts, " ") + "]", rest
}

const nestedJSON = `{"a":["foo"],"nested1":{"a":["hello",null,"world"]},"nested2":{"a":31}}`

// TestJSON has the replies that the tests of RedisJSON 2.6 expect (tests/pytest/test_multi.py), in its order, and
// error texts from its source. Members keep their order here when others are removed.
func TestJSON(t *testing.T) {
	e := newExecutor(t)
	for _, c := range [][2]string{
		// DEL
		{`json.set d1 $ {"a":1,"nested":{"a":2,"b":3}}`, `OK`}, {`json.del d1 $..a`, `2`}, {`json.get d1 $`, `[{"nested":{"b":3}}]`},
		{`json.set d2 $ {"a":{"a":2,"b":3},"b":["a","b"],"nested":{"b":[true,"a","b"]}}`, `OK`}, {`json.forget d2 $..a`, `1`}, {`json.get d2 $`, `[{"b":["a","b"],"nested":{"b":[true,"a","b"]}}]`},
		{`json.set d3 $ [{"ciao":["non_ancora"],"nested":[{"ciao":[1,"a"]},{"ciao":[2,"a"]},{"ciaoc":[3]},{"ciao":[4,"a"]},{"e":[5]}]}]`, `OK`},
		{`json.del d3 $.[0]["nested"]..ciao`, `3`}, {`json.get d3 $`, `[[{"ciao":["non_ancora"],"nested":[{},{},{"ciaoc":[3]},{},{"e":[5]}]}]]`},
		{`json.del d3`, `1`}, {`json.get d3 $`, `nil`}, {`json.del none ..a`, `0`}, {`exists d3`, `0`},
		{`json.set d2 $ [1,2,3]`, `OK`}, {`json.del d2 $[1,2,0]`, `3`}, {`json.get d2`, `[]`}, {`json.set d2 . [true,{"answer":42},null]`, `OK`}, {`json.del d2 [-1]`, `1`}, {`json.get d2`, `[true,{"answer":42}]`},
		// SET, GET
		{`json.set new $ 1 XX`, `nil`}, {`json.set new $ 1 NX`, `OK`}, {`json.set new $ 2 NX`, `nil`}, {`json.set new $ 3 xx`, `OK`}, {`json.get new`, `3`}, {`json.set new $ 1 NX XX`, `ERR syntax error`},
		{`json.set d2 $ {"a":1,"nested":{"a":2,"b":3}}`, `OK`}, {`json.set d2 $..a 4.2`, `OK`}, {`json.get d2 $`, `[{"a":4.2,"nested":{"a":4.2,"b":3}}]`},
		{`json.get d2 ..a ..b $.back_in_nov`, `{"..a":[4.2,4.2],"..b":[3],"$.back_in_nov":[]}`}, {`json.get d2 ..a ..b`, `{"..a":4.2,"..b":3}`}, {`json.get d2 ..a`, `4.2`},
		{`json.get d2 .a .nowhere`, `ERR Path '.nowhere' does not exist`}, {`json.get d2 .nowhere`, `ERR Path '$.nowhere' does not exist`}, {`json.get d2 $.nowhere`, `[]`}, {`json.get none ..tm $..nu`, `nil`},
		{`json.get d2 INDENT _ NEWLINE | SPACE = $.nested`, `[|_{|__"a":=4.2,|__"b":=3|_}|]`},
		{`json.set d2 $.nested.c [1] NX`, `OK`}, {`json.set d2 $.nested.c [2] NX`, `nil`}, {`json.set d2 .x.y 1`, `nil`}, {`json.set d2 $..none 1`, `Err wrong static path`}, {`json.set d2 $.nested.c[7] 1`, `ERR array index out of range`},
		{`json.get d2`, `{"a":4.2,"nested":{"a":4.2,"b":3,"c":[1]}}`}, {`json.set none .a 1`, `ERR new objects must be created at the root`}, {`json.get d2 nested.c.0`, `1`},
		{`json.set d2 . {`, `ERR invalid JSON at byte 1: expected a member's name`}, {`json.set d2 $[ 1`, `ERR invalid path "$[": expected a name in quotes, a number, * or ? at byte 2`},
		// DEBUG: the sizes are those of the text
		{`json.debug memory d2`, `42`}, {`json.debug MEMORY d2 .a`, `3`}, {`json.debug memory d2 $..a`, `[3 3]`}, {`json.debug memory d2 .x`, `ERR Path '$.x' does not exist`}, {`json.debug memory none`, `0`},
		{`json.debug memory none $.a`, `[]`}, {`json.debug memory`, `ERR wrong number of arguments for 'json.debug' command`}, {`json.debug fields d2`, "ERR unknown subcommand - try `JSON.DEBUG HELP`"},
		{`json.debug help`, `[MEMORY <key> [path] - reports memory usage HELP                - this message]`},
		// MGET, MSET, MERGE
		{`json.mset m1 $ {"a":1,"n":{"a":3}} m2 . {"a":4} m1 $.b 2`, `OK`}, {`set s x`, `OK`}, {`json.mget m1 s m2 none $..a`, `[[1,3] nil [4] nil]`}, {`json.mget m1 s m2 none .n.a`, `[3 nil nil nil]`}, {`json.get m1`, `{"a":1,"n":{"a":3},"b":2}`},
		{`json.mset m1 $ 1 none .a 2`, `ERR new objects must be created at the root`}, {`json.get m1 .a`, `1`}, {`json.mset m1 $`, `ERR wrong number of arguments for 'json.mset' command`},
		{`json.merge m1 $ {"a":null,"n":{"c":4}}`, `OK`}, {`json.merge m1 $.n.d {"x":1}`, `OK`}, {`json.get m1`, `{"n":{"a":3,"c":4,"d":{"x":1}},"b":2}`},
		// NUMINCRBY, NUMMULTBY
		{`json.set n $ {"a":"b","b":[{"a":2},{"a":5.0},{"a":"c"}]}`, `OK`}, {`json.numincrby n $..a 2`, `[null,4,7.0,null]`}, {`json.numincrby n $..a 2.5`, `[null,6.5,9.5,null]`}, {`json.numincrby n $.b[1].a 2`, `[11.5]`},
		{`json.numincrby n $.b[2].a 2`, `[null]`}, {`json.numincrby n $.b[1].a 3.5`, `[15.0]`}, {`json.nummultby n $.b[1].a 3`, `[45.0]`}, {`json.numincrby none $..a 2`, `ERR could not perform this operation on a key that doesn't exist`},
		{`json.set n $ {"a":"b","b":[{"a":2},{"a":5.0}]}`, `OK`}, {`json.numincrby n .b[0].a 3`, `5`}, {`json.nummultby n .b[0].a 3`, `15`}, {`json.numincrby n .a 3`, `ERR Path '$.a' does not exist or does not contains a number`},
		{`json.set n $ 9223372036854775807`, `OK`}, {`json.numincrby n . 1`, `ERR increment or decrement would overflow`}, {`json.nummultby n . -2`, `ERR increment or decrement would overflow`}, {`json.numincrby n . "1"`, `ERR bad input number`}, {`json.get n`, `9223372036854775807`},
		{`json.set n $ 1e308`, `OK`}, {`json.nummultby n . 10`, `ERR result is not a number`},
		// NUMPOWBY
		{`json.set n $ [2,-2,1.5,"a"]`, `OK`}, {`json.numpowby n $[*] 3`, `[8,-8,3.375,null]`},
		{`json.numpowby n [1] 21`, `-9223372036854775808`},
		{`json.numpowby n [0] 21`, `ERR increment or decrement would overflow`},
		{`json.numpowby n [0] -1`, `ERR increment or decrement would overflow`}, {`json.numpowby n [0] -1.0`, `0.125`},
		{`json.numpowby n [1] 0.5`, `ERR result is not a number`}, {`json.numpowby n [1] 0`, `1`},
		{`json.get n`, `[0.125,1,3.375,"a"]`},
		{`json.set n $ [0,1,-1]`, `OK`}, {`json.numpowby n $[*] 9223372036854775807`, `[0,1,-1]`},
		{`json.numpowby n $[*] 9223372036854775806`, `[0,1,1]`}, {`json.numpowby n $[*] "2"`, `ERR bad input number`},
		// STRAPPEND, STRLEN
		{`json.set t $ {"a":"foo","nested1":{"a":"hello"},"nested2":{"a":31}}`, `OK`}, {`json.strappend t $..a "bar"`, `[6 8 nil]`}, {`json.strappend t $.nested1.a "baz"`, `[11]`}, {`json.strappend t .*.a "é"`, `13`}, {`json.strlen t $..a`, `[6 13 nil]`},
		{`json.get t .nested1.a`, `"hellobarbazé"`}, {`json.strlen t ..a`, `6`}, {`json.strlen none .a`, `nil`}, {`json.strlen none $.a`, `ERR could not perform this operation on a key that doesn't exist`}, {`json.strlen t .nested1`, `WRONGTYPE wrong type of path value - expected string but found object`},
		{`json.strappend t .nested1 "x"`, `ERR Path '$.nested1' does not exist or not a string`}, {`json.strappend t .a 1`, `WRONGTYPE wrong type of path value - expected string but found integer`}, {`json.set t $ "abcd"`, `OK`}, {`json.strappend t "piu"`, `7`}, {`json.strlen t`, `7`},
		// ARRAPPEND, ARRINSERT, ARRLEN
		{`json.set a $ ` + nestedJSON, `OK`}, {`json.arrappend a $..a "bar" "racuda"`, `[3 5 nil]`}, {`json.arrappend a $.nested1.a "baz"`, `[6]`}, {`json.get a`, `{"a":["foo","bar","racuda"],"nested1":{"a":["hello",null,"world","bar","racuda","baz"]},"nested2":{"a":31}}`},
		{`json.set a $ ` + nestedJSON, `OK`}, {`json.arrappend a ..a "bar" "racuda"`, `5`}, {`json.arrappend a .nested2.a 1`, `ERR Path '.nested2.a' does not exist or not an array`},
		{`json.set a $ ` + nestedJSON, `OK`}, {`json.arrinsert a $..a 1 "bar" "racuda"`, `[3 5 nil]`}, {`json.arrinsert a $.nested1.a -2 "baz"`, `[6]`}, {`json.get a`, `{"a":["foo","bar","racuda"],"nested1":{"a":["hello","bar","racuda","baz",null,"world"]},"nested2":{"a":31}}`},
		{`json.arrinsert a .a 9 1`, `ERR index out of bounds`}, {`json.arrinsert a $..a 4 1`, `ERR index out of bounds`}, {`json.arrlen a $..a`, `[3 6 nil]`}, {`json.arrlen a .a`, `3`}, {`json.arrlen none ..a`, `nil`}, {`json.arrlen a .nested2.a`, `ERR Path '.nested2.a' does not exist or not an array`},
		{`json.set a $ []`, `OK`}, {`json.arrinsert a $ 0 1 2`, `[2]`}, {`json.get a`, `[1,2]`},
		{`json.set a $ ` + strings.Repeat("[", 128) + strings.Repeat("]", 128), `OK`}, {`json.arrappend a $` + strings.Repeat("[0]", 127) + ` []`, `ERR the document would have more than 128 levels`},
		{`json.set a $` + strings.Repeat("[0]", 127) + ` {}`, `OK`}, {`json.set a $` + strings.Repeat("[0]", 127) + ` {"a":[]}`, `ERR the document would have more than 128 levels`}, {`json.arrlen a`, `1`},
		// ARRPOP, ARRTRIM
		{`json.set a $ ` + nestedJSON, `OK`}, {`json.arrpop a $..a 1`, `["foo" null nil]`}, {`json.arrpop a $..a -1`, `[nil "world" nil]`}, {`json.arrpop a $.nested1.a -2`, `["hello"]`}, {`json.get a`, `{"a":[],"nested1":{"a":[]},"nested2":{"a":31}}`},
		{`json.set a $ [0,1,2]`, `OK`}, {`json.arrpop a`, `2`}, {`json.arrpop a $`, `[1]`}, {`json.arrpop a .`, `0`}, {`json.arrpop a .`, `nil`},
		{`json.set a $ ` + nestedJSON, `OK`}, {`json.arrtrim a $..a 1 -1`, `[0 2 nil]`}, {`json.arrtrim a $..a 1 1`, `[0 1 nil]`}, {`json.arrtrim a $.nested1.a 1 0`, `[0]`}, {`json.get a`, `{"a":[],"nested1":{"a":[]},"nested2":{"a":31}}`},
		// OBJKEYS, OBJLEN, TYPE
		{`json.set o $ {"nested1":{"a":{"foo":10,"bar":20}},"a":["foo"],"nested2":{"a":{"baz":50}}}`, `OK`}, {`json.objkeys o $..a`, `[nil [foo bar] [baz]]`}, {`json.objkeys o .*.a`, `[foo bar]`}, {`json.objkeys o`, `[nested1 a nested2]`},
		{`json.objkeys none ..a`, `nil`}, {`json.objkeys o $.nowhere`, `[]`}, {`json.objlen o $..a`, `[nil 2 1]`}, {`json.objlen o .*.a`, `2`}, {`json.objlen o .nowhere`, `nil`}, {`json.objlen none $..a`, `ERR Path '$..a' does not exist or not an object`}, {`json.objlen o`, `3`},
		{`json.set y $ [{},[],"str",42,1.2,false,null,18446744073709551615]`, `OK`}, {`json.type y $[*]`, `[object array string integer number boolean null integer]`}, {`json.type y .[1]`, `array`}, {`json.type y`, `array`}, {`json.type none ..a`, `nil`},
		// CLEAR, TOGGLE, RESP
		{`json.set o $ {"nested1":{"a":{"foo":10}},"a":["foo"],"nested2":{"a":"claro"},"nested3":{"a":7}}`, `OK`}, {`json.clear o $..a`, `3`}, {`json.clear o $..a`, `0`}, {`json.get o`, `{"nested1":{"a":{}},"a":[],"nested2":{"a":"claro"},"nested3":{"a":0}}`}, {`json.clear o`, `1`}, {`json.get o`, `{}`},
		{`json.set o $ {"a":["foo"],"nested1":{"a":false},"nested3":{"a":true}}`, `OK`}, {`json.toggle o $..a`, `[nil 1 0]`}, {`json.toggle o .nested1.a`, `false`}, {`json.toggle o .a`, `ERR Path '$.a' does not exist or not a bool`},
		{`json.set o $ {"a":{"b":10,"c":false,"d":{"e":null,"f":["x",-19.5]}}}`, `OK`}, {`json.resp o $.a`, `[[{ b 10 c false d [{ e nil f [[ x -19.5]]]]`}, {`json.resp o .a.d.f`, `[[ x -19.5]`},
		// ARRINDEX
		{`json.set i . [{"arr":[0,1,3.0,3,2,1,0,3]},{"n":{"arr":[5,4,3,2,1,0,1,2,3.0,2,4,5]}},{"arr":[2,4,6]},{"arr":"3"},{"arr":[]}]`, `OK`}, {`json.arrindex i $..arr 3`, `[3 2 -1 nil -1]`}, {`json.arrindex i $..arr 3.0`, `[2 8 -1 nil -1]`},
		{`json.arrindex i $..arr 5 7 -1`, `[-1 -1 -1 nil -1]`}, {`json.arrindex i $..arr 5 7 0`, `[-1 11 -1 nil -1]`}, {`json.arrindex i .[0].arr 9`, `-1`}, {`json.arrindex i .[3].arr 9`, `WRONGTYPE wrong type of path value - expected array but found string`}, {`json.arrindex none .a 9`, `ERR Path '.a' does not exist`},
		// other commands on a document, and other keys
		{`type i`, `ReJSON-RL`}, {`get i`, `WRONGTYPE Operation against a key holding the wrong kind of value`}, {`append i x`, `WRONGTYPE Operation against a key holding the wrong kind of value`}, {`setbit i 1 1`, `WRONGTYPE Operation against a key holding the wrong kind of value`}, {`hget i x`, `WRONGTYPE Operation against a key holding the wrong kind of value`},
		{`mget i s`, `[nil x]`}, {`json.get s`, `Existing key has wrong Redis type`}, {`json.set s $ 1`, `Existing key has wrong Redis type`}, {`json.keyexists i`, `1`}, {`json.keyexists s`, `0`}, {`object encoding i`, `raw`},
		{`expire o 100`, `1`}, {`json.set o $ [1]`, `OK`}, {`ttl o`, `100`}, {`json.arrappend o $ 2`, `[2]`}, {`ttl o`, `100`}, {`rename o p`, `OK`}, {`copy p q`, `1`}, {`type q`, `ReJSON-RL`}, {`json.get q`, `[1,2]`}, {`set q v`, `OK`}, {`type q`, `string`}, {`pexpireat p 1`, `1`}, {`json.get p`, `nil`},
	} {
		reply := string(e.Do(bytes.Fields([]byte(c[0]))...))
		if got, rest := shown(reply); got != c[1] || rest != "" {
			t.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
}

// TestJSONResp3: RedisJSON 2.6 replies numbers instead of their text, and JSON.TYPE within an array.
func TestJSONResp3(t *testing.T) {
	e := newExecutor(t)
	e.RESP3 = true
	for _, c := range [][2]string{
		{`json.set n $ [1,1.5,"x"]`, "+OK\r\n"}, {`json.numincrby n $.* 2`, "*3\r\n:3\r\n,3.5\r\n_\r\n"}, {`json.numincrby n .[0] 2`, "*1\r\n:5\r\n"}, {`json.type n .`, "*1\r\n$5\r\narray\r\n"}, {`json.type n $`, "*1\r\n*1\r\n$5\r\narray\r\n"},
	} {
		if got := string(e.Do(bytes.Fields([]byte(c[0]))...)); got != c[1] {
			t.Errorf("%s: %q, want %q", c[0], got, c[1])
		}
	}
}

// TestJSONEmitted: a document written at its root replaces the whole key; a change of a part doesn't. What
// changes nothing emits nothing.
func TestJSONEmitted(t *testing.T) {
	e := newExecutor(t)
	for _, c := range [][2]string{
		{`json.set d $ {"a":1}`, `set json {"a":1}`}, {`json.set d $ {"a":1}`, `set json {"a":1}`}, {`json.set d $.a 1`, ``}, {`json.set d $.a 2`, `setvalue json {"a":2}`}, {`json.merge d $ {"b":1}`, `setvalue json {"a":2,"b":1}`},
		{`json.numincrby d $.a 0`, ``}, {`json.clear d $.none`, ``}, {`json.del d $.b`, `setvalue json {"a":2}`}, {`json.del d $.none`, ``}, {`json.del d $`, `del json `}, {`json.merge d $ [1]`, `set json [1]`},
	} {
		e.Store.Emitted = nil
		e.Do(bytes.Fields([]byte(c[0]))...)
		got := ""
		for _, m := range e.Store.Emitted {
			got += fmt.Sprintf("%s %s %s", m.Op, m.Type, m.Value)
		}
		if got != c[1] {
			t.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
}

// TestJSONDump: a payload of DUMP makes the same document again, and RESTORE takes the JSON of others only if
// it is valid.
func TestJSONDump(t *testing.T) {
	e := newExecutor(t)
	e.Do(bytes.Fields([]byte(`json.set d $ {"a":[1,"é"]}`))...)
	payload, _ := shown(string(e.Do(words("dump d")...)))
	if got := string(e.Do(append(words("restore e 0"), []byte(payload))...)); got != "+OK\r\n" {
		t.Fatalf("restore: %q", got)
	}
	if got, _ := shown(string(e.Do(words("json.get e")...))); got != `{"a":[1,"é"]}` {
		t.Errorf("restored %s", got)
	}
	if m, _, _ := e.Store.Meta([]byte("e")); m.Type != event.TypeJSON {
		t.Errorf("type %s", m.Type)
	}
}
