package robustness

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
)

// Entry is a key's content in a canonical form: equal content gives equal entries, whether read
// from the store or a feed.
type Entry struct {
	Type     string // as TYPE answers
	Value    string // a string's value, or a collection's quoted elements, separated by spaces
	ExpireAt int64  // ms since 1970, 0 for none
}

// Collected encodes a collection's elements for Entry.Value. It sorts them, except those of a list.
func Collected(kind string, elements []string) string {
	quoted := make([]string, len(elements))
	for i, e := range elements {
		quoted[i] = strconv.Quote(e)
	}
	if kind != "list" {
		slices.Sort(quoted)
	}
	return strings.Join(quoted, " ")
}

// Joined returns an element's name and its value or score as one string.
func Joined(name, value string) string { return name + "\x00" + value }

// foldedEntry returns a key's content according to the feed.
func foldedEntry(f *event.Fold, key string) Entry {
	m, _ := f.Get([]byte(key))
	e := Entry{Type: m.Type.String(), Value: string(m.Value), ExpireAt: m.ExpireAt}
	switch m.Type {
	case event.TypeString:
		return e
	case event.TypeBitmap:
		e.Type, e.Value = "string", foldedBitmap(f, key, m.Count)
		return e
	}
	var elements []string
	for el := range f.Elements([]byte(key)) {
		switch m.Type {
		case event.TypeHash:
			elements = append(elements, Joined(string(el.Sub), string(el.Value)))
		case event.TypeList:
			elements = append(elements, string(el.Value))
		case event.TypeZSet:
			elements = append(elements, Joined(string(el.Sub), strconv.FormatFloat(el.Score, 'g', -1, 64)))
		default:
			elements = append(elements, string(el.Sub))
		}
	}
	e.Value = Collected(e.Type, elements)
	return e
}

// foldedBitmap joins a bitmap's segments into the string that clients see.
func foldedBitmap(f *event.Fold, key string, size uint64) string {
	value := make([]byte, size)
	for el := range f.Elements([]byte(key)) {
		copy(value[uint64(binary.BigEndian.Uint32(el.Sub))*event.SegmentBytes:], el.Value)
	}
	return string(value)
}

// streamEntry returns an entry of XRANGE's answer, an id and a list of fields and values, as one
// string.
func streamEntry(entry []any) string {
	s := entry[0].(string)
	for _, text := range entry[1].([]any) {
		s = Joined(s, text.(string))
	}
	return s
}

// reading holds the pipelined commands that read one key.
type reading struct {
	kind    string
	text    *redis.StringCmd
	hash    *redis.MapStringStringCmd
	list    *redis.StringSliceCmd
	members *redis.ZSliceCmd
	entries *redis.Cmd
	expiry  *redis.DurationCmd
}

// content returns the key's content. ok is false if the key has disappeared in the meantime.
func (r *reading) content() (e Entry, ok bool, err error) {
	e.Type = r.kind
	var elements []string
	switch {
	case r.text != nil:
		e.Value, err = r.text.Result()
	case r.hash != nil:
		for field, value := range r.hash.Val() {
			elements = append(elements, Joined(field, value))
		}
		err = r.hash.Err()
	case r.list != nil:
		elements, err = r.list.Result()
	case r.members != nil:
		for _, z := range r.members.Val() {
			elements = append(elements, Joined(z.Member.(string), strconv.FormatFloat(z.Score, 'g', -1, 64)))
		}
		err = r.members.Err()
	case r.entries != nil:
		var entries []any
		entries, err = r.entries.Slice()
		for _, entry := range entries {
			elements = append(elements, streamEntry(entry.([]any)))
		}
	}
	if r.text == nil {
		e.Value = Collected(e.Type, elements)
		ok = len(elements) > 0
	}
	if at := r.expiry.Val(); at > 0 {
		e.ExpireAt = at.Milliseconds()
	}
	return e, ok || r.text != nil && err == nil, err
}
