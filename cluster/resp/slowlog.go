package resp

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/zankv/zankv/cluster/command"
)

// Redis's bounds for the part of a command that an entry keeps.
const (
	slowArgs     = 32
	slowArgBytes = 128
	slowShown    = 10 // default number of entries in SLOWLOG GET
)

// slowlog keeps the latest slow commands, ordered by time.
type slowlog struct {
	mu      sync.Mutex
	lastID  int64
	entries []slowEntry
}

type slowEntry struct {
	id, at, micros int64 // at: seconds since 1970
	args           shortLine
	addr, name     string
	owner          owner
}

// add adds an entry, whose id and arguments it sets, and drops the oldest ones beyond keep. When clients
// write at full speed, every command may be slow. So an entry takes over the memory of the one that it
// displaces.
func (l *slowlog) add(e slowEntry, args [][]byte, keep int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.id = l.lastID
	l.lastID++
	if len(l.entries) >= max(keep, 1) {
		e.args = l.entries[0].args
	}
	e.args.set(args)
	l.entries = append(l.entries, e)
	l.trimLocked(keep)
}

func (l *slowlog) trimLocked(keep int) {
	if extra := len(l.entries) - keep; extra > 0 {
		clear(l.entries[:extra]) // frees the texts; append moves the rest when it needs room
		l.entries = l.entries[extra:]
	}
}

func (l *slowlog) trim(keep int) {
	l.mu.Lock()
	l.trimLocked(keep)
	l.mu.Unlock()
}

func (l *slowlog) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

func (l *slowlog) reset() {
	l.mu.Lock()
	l.entries = nil
	l.mu.Unlock()
}

// latest returns up to n entries that a connection may see, newest first.
func (l *slowlog) latest(n int, who *session) (list []slowEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.entries) - 1; i >= 0 && len(list) < n; i-- {
		if e := l.entries[i]; who.maySee(e.owner) {
			e.args.text, e.args.lengths = slices.Clone(e.args.text), slices.Clone(e.args.lengths)
			list = append(list, e)
		}
	}
	return list
}

// shortLine is a command line within Redis's bounds.
type shortLine struct {
	text    []byte // the beginnings of the kept arguments
	lengths []int  // their whole lengths
	omitted int    // the number of further arguments
}

func (s *shortLine) set(args [][]byte) {
	s.text, s.lengths, s.omitted = s.text[:0], s.lengths[:0], 0
	if len(args) > slowArgs { // the last place says how many follow
		args, s.omitted = args[:slowArgs-1], len(args)-slowArgs+1
	}
	for _, a := range args {
		s.text, s.lengths = append(s.text, a[:min(len(a), slowArgBytes)]...), append(s.lengths, len(a))
	}
}

// words returns the arguments as SLOWLOG GET shows them.
func (s *shortLine) words() (words []string) {
	text := s.text
	for _, length := range s.lengths {
		word := string(text[:min(length, slowArgBytes)])
		text = text[len(word):]
		if length > slowArgBytes {
			word += fmt.Sprintf("... (%d more bytes)", length-slowArgBytes)
		}
		words = append(words, word)
	}
	if s.omitted > 0 {
		words = append(words, fmt.Sprintf("... (%d more arguments)", s.omitted))
	}
	return words
}

var hidden = []byte("(redacted)")

// redacted hides the secrets in a command line.
func redacted(spec *command.Spec, args [][]byte) [][]byte {
	if spec.Name == "acl|setuser" {
		return append(args[:2:2], slices.Repeat([][]byte{hidden}, len(args)-2)...)
	}
	if spec.Name != "auth" && spec.Name != "hello" {
		return args
	}
	args = slices.Clone(args)
	secret := spec.Name == "auth"
	for i := 1; i < len(args); i++ {
		switch {
		case secret:
			args[i] = hidden
		case isWord(args[i], "auth"):
			secret = true // this also hides names that follow in HELLO
		}
	}
	return args
}

func slowlogGet(who *session, r *command.Reply, args [][]byte) {
	n := int64(slowShown)
	if len(args) > 3 {
		r.Error(wrongSubcommand(args))
		return
	}
	if len(args) > 2 {
		var ok bool
		if n, ok = command.ParseInt(args[2]); !ok || n < -1 {
			r.Error("ERR count should be greater than or equal to -1")
			return
		}
	}
	if n < 0 {
		n = int64(who.srv.slowlog.len())
	}
	list := who.srv.slowlog.latest(int(min(n, 1<<30)), who)
	r.Array(len(list))
	for _, e := range list {
		r.Array(6)
		r.Int(e.id)
		r.Int(e.at)
		r.Int(e.micros)
		words := e.args.words()
		r.Array(len(words))
		for _, a := range words {
			r.BulkString(a)
		}
		r.BulkString(e.addr)
		r.BulkString(e.name)
	}
}

func slowlogLen(who *session, r *command.Reply, _ [][]byte) { r.Int(int64(who.srv.slowlog.len())) }

func slowlogReset(who *session, r *command.Reply, _ [][]byte) {
	who.srv.slowlog.reset()
	r.OK()
}

// owner is the namespace that a command ran in. If the namespace has a password, its commands are
// private.
type owner struct {
	namespace string
	private   bool
}

// isWord compares an argument with a word, ignoring case.
func isWord(arg []byte, word string) bool { return strings.EqualFold(string(arg), word) }
