package apply

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Command is a Redis command.
type Command struct {
	words [][]byte
	// payload is the index of the word that is a serialised value, or 0. size is that value's.
	payload, size int
}

// NewCommand returns a command. Each word is a string or a []byte.
func NewCommand(name string, words ...any) *Command {
	c := &Command{words: [][]byte{[]byte(name)}}
	for _, w := range words {
		switch w := w.(type) {
		case []byte:
			c.words = append(c.words, w)
		case string:
			c.words = append(c.words, []byte(w))
		}
	}
	return c
}

// Args returns the words for a Redis client.
func (c *Command) Args() []any {
	all := make([]any, len(c.words))
	for i, w := range c.words {
		all[i] = w
	}
	return all
}

// shown returns commands without their serialised values. They can only be printed.
func shown(commands []*Command) (all []*Command) {
	for _, c := range commands {
		if c.payload > 0 {
			c = &Command{words: slices.Clone(c.words), payload: c.payload, size: c.size}
			c.words[c.payload] = nil
		}
		all = append(all, c)
	}
	return all
}

// Line returns the command as a line of redis-cli's input. Any bytes survive that.
func (c *Command) Line() string {
	line := slices.Clone(c.words[0])
	for _, w := range c.words[1:] {
		line = append(line, ` "`...)
		for _, b := range w {
			switch {
			case b == '"' || b == '\\':
				line = append(line, '\\', b)
			case b < ' ' || b > '~':
				line = fmt.Appendf(line, `\x%02x`, b)
			default:
				line = append(line, b)
			}
		}
		line = append(line, '"')
	}
	return string(line)
}

// Words returns the command's words for people and JSON. Binary words are in base64 after
// "base64:". Of a serialised value only the length is shown.
func (c *Command) Words() []string {
	all := make([]string, len(c.words))
	for i, w := range c.words {
		switch {
		case c.payload > 0 && i == c.payload:
			all[i] = fmt.Sprintf("<%d bytes of DUMP>", c.size)
		case utf8.Valid(w):
			all[i] = string(w)
		default:
			all[i] = "base64:" + base64.StdEncoding.EncodeToString(w)
		}
	}
	return all
}

// String returns the command as typed into redis-cli, except for a serialised value.
func (c *Command) String() string {
	words := c.Words()
	for i, w := range words {
		if i != c.payload && (w == "" || strings.ContainsAny(w, " \"'\\") || strconv.Quote(w) != `"`+w+`"`) {
			words[i] = strconv.Quote(w)
		}
	}
	return strings.Join(words, " ")
}
