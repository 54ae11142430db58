package conformance

import (
	"bytes"
	_ "embed"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

var (
	//go:embed testdata/lua.grammar
	luaGrammar string
	//go:embed testdata/prelude.lua
	luaPrelude string
)

// TestLuaPrograms runs generated programs here and in Redis. The replies must be equal byte for byte.
func TestLuaPrograms(t *testing.T) {
	t.Setenv("LC_ALL", "C") // Redis compares Lua's strings by its locale
	addr := StartRedis(t)
	t.Run("RESP2", func(t *testing.T) { comparePrograms(t, newLayer(t, false), Dial(t, addr)) })
	t.Run("RESP3", func(t *testing.T) { comparePrograms(t, newLayer(t, true), Dial(t, addr, "hello 3")) })
}

// TestLuaSyntaxErrors damages generated programs and compares what the compilers say. It doesn't
// run them, because a damaged loop may never end.
func TestLuaSyntaxErrors(t *testing.T) {
	ours, oracle := newLayer(t, false), Dial(t, StartRedis(t))
	g, draw := parseGrammar(t, luaGrammar), rand.New(rand.NewPCG(testkit.Seed(t), 3))
	programs, refused := testkit.Rounds(t, 1000), 0
	for range programs {
		code := g.text(draw, "block") + "\n" + g.text(draw, "block")
		from := draw.IntN(len(code))
		to := min(from+draw.IntN(4), len(code))
		code = code[:from] + g.text(draw, "token") + code[to:]
		load := [][]byte{[]byte("script"), []byte("load"), []byte(code)}
		got, want := ours.Do(load...), oracle.Do(load...)
		if !bytes.Equal(got, want) {
			t.Fatalf("%q, and Redis says %q, for\n%s", got, want, code)
		}
		if want[0] == '-' {
			refused++
		}
	}
	if refused < programs/2 {
		t.Errorf("%d of %d damaged programs have a syntax error, want at least half", refused, programs)
	}
}

// program is a generated Lua program. Each statement is valid without the others.
type program struct {
	statements []string
	ending     string
	function   bool // it runs by FCALL, not by EVAL
}

func newProgram(g grammar, draw *rand.Rand) program {
	p := program{ending: g.text(draw, "ending"), function: draw.IntN(5) == 0}
	for range 4 + draw.IntN(8) {
		p.statements = append(p.statements, g.text(draw, "statement")+";\n")
	}
	return p
}

// String returns the code that follows the prelude.
func (p program) String() string { return strings.Join(p.statements, "") + p.ending }

// programInput is the rest of the command line: KEYS and ARGV.
const programInput = "2 text list 3 010"

// run runs the program on an empty key space and returns the reply.
func (p program) run(t *testing.T, target Target) node {
	t.Helper()
	if r := target.Do([]byte("flushdb")); string(r) != "+OK\r\n" {
		t.Fatalf("FLUSHDB: %q", r)
	}
	code := luaPrelude + p.String()
	call := [][]byte{[]byte("eval"), []byte(code)}
	if p.function {
		code = "#!lua name=generated\nredis.register_function('program', function(KEYS, ARGV) " + code + " end)"
		if r := target.Do(append(commandtest.Words("function load replace"), []byte(code))...); r[0] == '-' {
			t.Fatalf("FUNCTION LOAD: %q", r)
		}
		call = commandtest.Words("fcall program")
	}
	reply, _ := parseReply(target.Do(append(call, commandtest.Words(programInput)...)...))
	return reply
}

// shrink removes each statement without which the program still fails.
func (p program) shrink(fails func(program) bool) program {
	for i := len(p.statements) - 1; i >= 0; i-- {
		shorter := p
		shorter.statements = slices.Delete(slices.Clone(p.statements), i, i+1)
		if fails(shorter) {
			p = shorter
		}
	}
	return p
}

func comparePrograms(t *testing.T, ours, oracle Target) {
	g, draw := parseGrammar(t, luaGrammar), rand.New(rand.NewPCG(testkit.Seed(t), 3))
	differ := func(p program) string { return firstDifference(p.run(t, ours), p.run(t, oracle)) }
	programs, finished, results := testkit.Rounds(t, 1000), 0, 0
	var p program
	defer func() { // also if the program ends a server
		if t.Failed() {
			t.Logf("the last program, after testdata/prelude.lua (FCALL: %t, input: %s):\n%s", p.function, programInput, p)
		}
	}()
	for range programs {
		p = newProgram(g, draw)
		got, want := p.run(t, ours), p.run(t, oracle)
		if difference := firstDifference(got, want); difference != "" {
			p = p.shrink(func(p program) bool { return differ(p) != "" })
			t.Fatalf("%s\nafter shortening the program: %s", difference, differ(p))
		}
		if strings.Contains(want.text, "Error compiling") {
			t.Fatalf("the grammar is wrong: %s", want.text)
		}
		if want.kind == '*' {
			finished++
			results += len(want.parts[0].parts)
		}
	}
	t.Logf("%d of %d programs ran to their end, with %d results", finished, programs, results)
	if finished < programs*9/10 || results < programs*10 {
		t.Error("want 9 of 10 programs to run to their end, and 10 results for each program")
	}
}

// firstDifference describes the first parts in which two replies differ. It is empty if they are equal.
func firstDifference(got, want node) string {
	for i := range min(len(got.parts), len(want.parts)) {
		if difference := firstDifference(got.parts[i], want.parts[i]); difference != "" {
			return difference
		}
	}
	if got.kind == want.kind && got.text == want.text {
		return ""
	}
	return fmt.Sprintf("got %.500s, and Redis says %.500s", got, want)
}
