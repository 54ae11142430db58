package script

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// Script is a compiled script. It never changes.
type Script struct {
	SHA  string // SHA-1 of the body in lower-case hexadecimal digits
	Body string
	// Declared says that the script begins with a line that declares its flags. NoWrites is the only
	// one of them that matters here.
	Declared, NoWrites bool

	chunk      string // its name in error messages
	proto      *lua.FunctionProto
	operations []operation
}

// scriptChunk is the name of a script in error messages.
const scriptChunk = "user_script"

// SHA returns the name that a script with this body has in EVALSHA.
func SHA(body []byte) string {
	sum := sha1.Sum(body)
	return hex.EncodeToString(sum[:])
}

// The scripts that were compiled last, by body. If there are too many, all are forgotten.
var compiled struct {
	sync.Mutex
	scripts map[string]*Script
	bytes   int
}

const (
	compiledScripts = 4096
	compiledBytes   = 32 << 20
)

// Compile compiles a script, unless it did so recently. problem is the error reply, or "".
func Compile(body []byte) (s *Script, problem string) {
	compiled.Lock()
	s = compiled.scripts[string(body)]
	compiled.Unlock()
	if s != nil {
		return s, ""
	}
	s = &Script{SHA: SHA(body), Body: string(body), chunk: scriptChunk}
	code, problem := s.readFlags()
	if problem == "" {
		problem = s.compile(code)
	}
	if problem != "" {
		return nil, problem
	}
	compiled.Lock()
	defer compiled.Unlock()
	if compiled.scripts == nil || len(compiled.scripts) >= compiledScripts || compiled.bytes > compiledBytes {
		compiled.scripts, compiled.bytes = make(map[string]*Script), 0
	}
	compiled.scripts[s.Body] = s
	compiled.bytes += len(body)
	return s, ""
}

var knownFlags = map[string]bool{"no-writes": true, "allow-oom": true, "allow-stale": true, "no-cluster": true, "allow-cross-slot-keys": true}

// readFlags reads a first line such as "#!lua flags=no-writes". It returns the rest of the body,
// which begins with that line's end, so that line numbers stay.
func (s *Script) readFlags() (code, problem string) {
	if !strings.HasPrefix(s.Body, "#!") {
		return s.Body, ""
	}
	end := strings.IndexByte(s.Body, '\n')
	if end < 0 {
		return "", "ERR Invalid script shebang"
	}
	s.Declared = true
	parts := strings.Split(s.Body[:end], " ")
	if parts[0] != "#!lua" {
		return "", "ERR Unexpected engine in script shebang: " + parts[0]
	}
	for _, part := range parts[1:] {
		list, ok := strings.CutPrefix(part, "flags=")
		if !ok {
			return "", "ERR Unknown lua shebang option: " + part
		}
		for _, flag := range strings.Split(list, ",") {
			if flag != "" && !knownFlags[flag] {
				return "", "ERR Unexpected flag in script shebang: " + flag
			}
			s.NoWrites = s.NoWrites || flag == "no-writes"
		}
	}
	return s.Body[end:], ""
}

func (s *Script) compile(code string) (problem string) {
	proto, operations, err := compile(code, scriptChunk)
	if err != nil {
		return "ERR Error compiling script (new function): " + err.Error()
	}
	s.proto, s.operations = proto, operations
	return ""
}

// compile compiles a chunk to a function that returns the chunk's function. It has to be called
// with the function that concatenates strings (see rewriter).
func compile(code, name string) (proto *lua.FunctionProto, operations []operation, err error) {
	defer func() {
		// The compiler panics on some programs, such as those with too many registers.
		if p := recover(); p != nil {
			err = fmt.Errorf("%s:1: %v", name, p)
		}
	}()
	if fault := checkSyntax(code); fault != nil {
		return nil, nil, fmt.Errorf("%s:%d: %s", name, fault.line, fault.text)
	}
	chunk, err := parse.Parse(strings.NewReader(code), name)
	if err != nil { // "goto" is a name in Lua 5.1, but not here
		return nil, nil, fmt.Errorf("%s:1: %s", name, strings.TrimSpace(err.Error()))
	}
	w := rewriter{}
	inner := &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: chunk}
	if err := w.chunk(inner); err != nil {
		return nil, nil, fmt.Errorf("%s:%w", name, err)
	}
	lines := strings.Count(code, "\n") + 1
	inner.SetLine(1)
	inner.SetLastLine(lines)
	take := &ast.LocalAssignStmt{Names: []string{concatName}, Exprs: []ast.Expr{&ast.Comma3Expr{}}}
	give := &ast.ReturnStmt{Exprs: []ast.Expr{inner}}
	for _, n := range []ast.PositionHolder{take, take.Exprs[0], give} {
		n.SetLine(1)
		n.SetLastLine(lines)
	}
	proto, err = lua.Compile([]ast.Stmt{take, give}, name)
	if err != nil {
		return nil, nil, fmt.Errorf("%s:1: %s", name, compileText(err))
	}
	return proto, w.operations, nil
}

// compileText returns the reason in a compiler's error, without the position in gopher-lua's form.
func compileText(err error) string {
	text := err.Error()
	if e, ok := err.(*lua.CompileError); ok {
		text = e.Message
	}
	return strings.TrimSpace(text)
}
