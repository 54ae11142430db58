package event

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

// History is the id of a history: the life of one partition's log from its first entry. A position
// means something only within one history. So whoever stores a position stores the id beside it,
// and whoever continues from a position compares the ids first (Differs). The zero History means
// that the id isn't known: the data was written before histories had ids.
type History uint64

// String returns 16 hexadecimal digits, or "" if the id isn't known.
func (h History) String() string { return string(h.Append(nil)) }

// Append appends the text that String returns.
func (h History) Append(dst []byte) []byte {
	if h == 0 {
		return dst
	}
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(h))
	return hex.AppendEncode(dst, b[:])
}

// Differs reports whether two positions are known to be of different histories. An unknown id
// differs from none.
func (h History) Differs(other History) bool { return h != 0 && other != 0 && h != other }

// ParseHistory reads the form that String writes.
func ParseHistory(s string) (History, error) {
	h, ok := parseHistory([]byte(s))
	if !ok && s != "" {
		return 0, fmt.Errorf("history %q: want 16 hexadecimal digits, as in 9f2c51d0a7b3e644", s)
	}
	return h, nil
}

func parseHistory(text []byte) (h History, ok bool) {
	for _, c := range text {
		switch {
		case '0' <= c && c <= '9':
			c -= '0'
		case 'a' <= c && c <= 'f':
			c -= 'a' - 10
		default:
			return 0, false
		}
		h = h<<4 | History(c)
	}
	return h, len(text) == 16 && h != 0
}

// ParsePositionOf reads a position, optionally followed by @ and the id of its history: "2-1041" or
// "2-1041@9f2c51d0a7b3e644".
func ParsePositionOf(s string) (Position, History, error) {
	text, id, named := strings.Cut(s, "@")
	p, err := ParsePosition(text)
	if err != nil || !named {
		return p, 0, err
	}
	h, err := ParseHistory(id)
	if err == nil && h == 0 {
		err = fmt.Errorf("position %q: no history after the @", s)
	}
	return p, h, err
}

// CutChangeNumber removes the number of a change from a position as text shows it: "2-1041.3" becomes
// "2-1041", which ParsePositionOf reads. A history may follow. Any other text stays as it is.
//
// ParsePositionOf refuses the number, because a reader that continues after "2-1041.3" as after
// "2-1041" would skip the event's further changes.
func CutChangeNumber(s string) (whole string, found bool) {
	position, rest, dot := strings.Cut(s, ".")
	after := strings.TrimLeft(rest, "0123456789")
	if _, err := ParsePosition(position); err != nil || !dot || after == rest {
		return s, false
	}
	return position + after, true
}

// MarshalText returns the same text as String.
func (h History) MarshalText() ([]byte, error) { return h.Append(nil), nil }

// UnmarshalText reads the form that String writes.
func (h *History) UnmarshalText(text []byte) (err error) {
	*h, err = ParseHistory(string(text))
	return err
}
