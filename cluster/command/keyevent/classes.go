package keyevent

import "strings"

// Classes is a set of kinds of notifications, the value of notify-keyspace-events.
type Classes uint16

const (
	Generic  Classes = 1 << iota // g: commands on keys of any type
	String                       // $
	List                         // l
	Set                          // s
	Hash                         // h
	ZSet                         // z
	Expired                      // x
	Evicted                      // e: never sent, because nothing is evicted
	Stream                       // t
	Module                       // d
	New                          // n: a key was added
	Keyspace                     // K: messages in __keyspace@0__:<key>
	Keyevent                     // E: messages in __keyevent@0__:<event>
	Miss                         // m: never sent
)

// letters has the letter of each class, in the order of their bits.
const letters = "g$lshzxetdnKEm"

const (
	all     = Generic | String | List | Set | Hash | ZSet | Expired | Evicted | Stream | Module // A
	targets = Keyspace | Keyevent
)

// ParseClasses reads the letters that name classes. ok is false if one is unknown.
func ParseClasses(text string) (c Classes, ok bool) {
	for _, letter := range text {
		i := strings.IndexRune(letters, letter)
		switch {
		case letter == 'A':
			c |= all
		case i < 0:
			return 0, false
		default:
			c |= 1 << i
		}
	}
	return c, true
}

// Letters are those that ParseClasses knows, in Redis's order.
const Letters = "Ag$lshzxeKEtmdn"

// Valid reports whether ParseClasses can read a text.
func Valid(text string) bool {
	_, ok := ParseClasses(text)
	return ok
}

// String returns the letters as CONFIG GET shows them. As in Redis, A hides n.
func (c Classes) String() string {
	var text strings.Builder
	if c&all == all {
		text.WriteByte('A')
		c &^= all | New
	}
	for i := range letters {
		if c&(1<<i) != 0 {
			text.WriteByte(letters[i])
		}
	}
	return text.String()
}

// Sends reports whether the classes ask for any message.
func (c Classes) Sends() bool { return c&targets != 0 && c&^(targets|Evicted|Miss) != 0 }
