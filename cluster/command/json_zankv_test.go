package command_test

import (
	"bytes"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// TestJSONOfZanKV has json.mkget and the original's spelling of paths. Bars separate the arguments.
func TestJSONOfZanKV(t *testing.T) {
	e := newExecutor(t)
	readOnly := "ERR " + jsondoc.ErrSearches.Error()
	for _, c := range [][2]string{
		{`json.set|d||{"l":[1],"u":[{"n":"a"},{"n":"b"}]}`, `OK`}, {`json.type|d|`, `object`}, {`json.objlen|d|`, `2`},
		{`json.set|d|a\.b|1`, `OK`}, {`json.set|d|名 字|{}`, `OK`}, {`json.set|d|名 字.-1|2`, `OK`},
		{`json.objkeys|d`, `[l u a.b 名 字]`}, {`json.get|d|名 字`, `{"-1":2}`}, {`json.numincrby|d|a\.b|2`, `3`},
		{`json.del|d|名 字.-1`, `1`}, {`json.del|d|名 字`, `1`}, {`json.del|d|a\.b`, `1`},
		// the end of an array
		{`json.set|d|l.-1|2`, `OK`}, {`json.set|d|l.2|3`, `OK`}, {`json.set|d|l.5|6`, `OK`}, {`json.set|d|l.0|0`, `OK`},
		{`json.set|d|l.-1|7|XX`, `nil`}, {`json.set|d|l.0|7|NX`, `nil`}, {`json.set|d|$.l.-1|7`, `nil`},
		{`json.set|d|l.x|7`, `nil`}, {`json.set|d|l.2147483647|7`, command.ErrTooLong},
		{`json.get|d|l`, `[0,2,3,null,null,6]`}, {`json.del|d|l.-1`, `1`}, {`json.del|d|$.l.-1`, `0`},
		{`json.get|d|l.#`, `5`}, {`json.set|d|l|[]`, `OK`}, {`json.del|d|l.-1`, `0`},
		{`json.mset|d|l.-1|1|d|l.-1|2`, `OK`},
		// Counted and collected values can be read, and not changed.
		{`json.get|d|l.#|u.#.n`, `{"l.#":2,"u.#.n":["a","b"]}`}, {`json.arrlen|d|u.#(n>a)#`, `1`},
		{`json.type|d|l.#`, `integer`}, {`json.del|d|l.#`, `0`}, {`json.set|d|u.#.n|1`, `nil`},
		{`json.clear|d|l.#`, `0`},
		{`json.numincrby|d|l.#|1`, `ERR Path '$.l.#' does not exist or does not contains a number`},
		{`json.del|d|u.#(n=a)`, readOnly}, {`json.set|d|l*|1`, readOnly}, {`json.arrpop|d|u.#(n=a)#`, readOnly},
		{`json.get|d|`, `{"l":[1,2],"u":[{"n":"a"},{"n":"b"}]}`},
		// several keys
		{`json.set|e|.|{"l":[]}`, `OK`}, {`set|s|x`, `OK`}, {`json.mkget|d|s|none|e|l.#`, `[2 nil nil 0]`},
		{`json.mkget|e|d|u.1.n`, `[nil "b"]`}, {`json.mkget|e|`, `[{"l":[]}]`},
		{`json.mkget|d`, `ERR wrong number of arguments for 'json.mkget' command`},
		{`json.del|d|`, `1`}, {`exists|d`, `0`},
	} {
		reply := string(e.Do(bytes.Split([]byte(c[0]), []byte("|"))...))
		if got, rest := shown(reply); got != c[1] || rest != "" {
			t.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
}
