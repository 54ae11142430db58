package script

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// Script is a script whose syntax is right. It never changes.
type Script struct {
	SHA  string // SHA-1 of the body in lower-case hexadecimal digits
	Body string
	// Declared says that the script begins with a line that declares its flags. NoWrites is the only
	// one of them that matters here.
	Declared, NoWrites bool

	code string // the body without that line
	id   uint64 // by which machines know the script
}

var lastID atomic.Uint64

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
	s = &Script{SHA: SHA(body), Body: string(body), id: lastID.Add(1)}
	if s.code, problem = s.readFlags(); problem == "" {
		problem = s.compile()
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
	parts := firstLineWords(s.Body[:end])
	if parts == nil {
		return "", "ERR Invalid engine in script shebang"
	}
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

// firstLineWords splits a line that begins with "#!". It returns nil if its quotes are wrong.
func firstLineWords(line string) (parts []string) {
	words, _ := command.SplitWords([]byte(line))
	for _, word := range words {
		parts = append(parts, string(word))
	}
	return parts
}

// compile checks the syntax. The machine that does so keeps the result, and the others compile the
// script when they first run it.
func (s *Script) compile() (problem string) {
	m := takeMachine()
	defer returnMachine(m)
	failed, err := m.run(compileScript, s.id, s.code, &Call{})
	switch {
	case err != nil:
		return err.Error()
	case failed != nil:
		return oneLine("ERR Error compiling script (new function): " + failed.text)
	}
	return ""
}
