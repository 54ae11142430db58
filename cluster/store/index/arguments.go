package index

import (
	"fmt"
	"strconv"
	"strings"
)

// arguments reads the arguments of a command in order. After the first error it has none left.
type arguments struct {
	rest [][]byte
	err  error
}

func (a *arguments) more() bool { return len(a.rest) > 0 }

func (a *arguments) fail(format string, args ...any) {
	if a.err == nil {
		a.err = fmt.Errorf("ERR "+format, args...)
	}
	a.rest = nil
}

// next returns the next argument. what describes it for the error if there is none.
func (a *arguments) next(what string) []byte {
	if !a.more() {
		a.fail("syntax error: %s is missing", what)
		return nil
	}
	arg := a.rest[0]
	a.rest = a.rest[1:]
	return arg
}

// longestWord is longer than every keyword.
const longestWord = 64

// peek returns the next argument in upper case, and leaves it. It returns "" at the end.
func (a *arguments) peek() string {
	if !a.more() {
		return ""
	}
	return strings.ToUpper(string(a.rest[0][:min(len(a.rest[0]), longestWord)]))
}

// word is next for a keyword. It returns upper case.
func (a *arguments) word(what string) string {
	word := a.peek()
	a.next(what)
	return word
}

// take passes over the next argument if it is a keyword.
func (a *arguments) take(word string) bool {
	found := a.peek() == word
	if found {
		a.next(word)
	}
	return found
}

// number returns the next argument, which must be an integer from least to most.
func (a *arguments) number(what string, least, most int) int {
	arg := a.next(what)
	n, err := strconv.Atoi(string(arg))
	if err != nil || n < least || n > most {
		a.fail("%s is %.32q: want an integer from %d to %d", what, arg, least, most)
		return least
	}
	return n
}

// list returns the arguments that follow their count.
func (a *arguments) list(option string) [][]byte {
	n := a.number("the count after "+option, 0, max(len(a.rest)-1, 0))
	list := a.rest[:n:n]
	a.rest = a.rest[n:]
	return list
}

func (a *arguments) unsupported(what string) { a.fail("%s is not supported", what) }

func size(args [][]byte) (n int) {
	for _, arg := range args {
		n += len(arg) + 1
	}
	return n
}
