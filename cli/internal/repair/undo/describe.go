package undo

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// A line of the plan shows so many elements of each side, and so many characters of each value.
const shownElements, shownCharacters = 8, 128

// describe returns a known content for people, on one line. It shows where the other one differs.
func describe(c, other *content) string {
	if !c.exists() {
		return "absent"
	}
	text := c.kind.String()
	switch {
	case divided(c.kind):
		text += listed(len(c.elements), "", differing(c, sameKind(other, c)),
			func(name string) string { return c.describeElement(name, other) })
	case c.kind.OneValue():
		text += " " + excerpt(string(c.decoded().String), string(sameKind(other, c).decoded().String))
	default:
		items, others, skipped := c.items(), sameKind(other, c).items(), ""
		count := len(items)
		for count > shownElements && len(items) > 0 && len(others) > 0 && items[0] == others[0] {
			items, others, skipped = items[1:], others[1:], "… "
		}
		text += listed(count, skipped, items, func(item string) string { return item })
	}
	return text + until(c.expireAt)
}

// sameKind returns c if it can be compared with another content, and otherwise an absent one.
func sameKind(c, as *content) *content {
	if c.kind != as.kind {
		return &content{}
	}
	return c
}

func listed(count int, skipped string, names []string, show func(string) string) string {
	if len(names) == 0 {
		return fmt.Sprintf(" of %d", count)
	}
	var shown []string
	for _, name := range names[:min(len(names), shownElements)] {
		shown = append(shown, show(name))
	}
	if more := len(names) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf(" of %d (%s%s)", count, skipped, strings.Join(shown, ", "))
}

func (c *content) describeElement(name string, other *content) string {
	switch e := c.elements[name]; {
	case !e.exists:
		return "no " + quoted(name)
	case c.kind == event.TypeHash:
		return quoted(name) + " = " + excerpt(e.value, other.elements[name].value) + until(int64(e.score))
	case c.kind == event.TypeZSet:
		return quoted(name) + " = " + strconv.FormatFloat(e.score, 'g', 16, 64)
	}
	return quoted(name)
}

// items describes the items of a list, or the entries and groups of a stream.
func (c *content) items() (all []string) {
	v := c.decoded()
	for _, item := range v.Items {
		all = append(all, quoted(string(item.Name)))
	}
	if v.Stream == nil {
		return all
	}
	for _, e := range v.Stream.Entries {
		all = append(all, string(e.ID.Append(nil))+" "+quoted(string(bytes.Join(e.Fields, []byte(" ")))))
	}
	for _, g := range v.Stream.Groups {
		all = append(all, fmt.Sprintf("group %s at %s with %d pending",
			quoted(string(g.Name)), g.Last.Append(nil), len(g.Pending)))
	}
	return all
}

// decoded is empty for an absent key. The planner has reported other errors before.
func (c *content) decoded() rdb.Value {
	dump, _ := c.dump()
	v, _ := rdb.Decode(dump, apply.MaxPayload)
	return v
}

// excerpt quotes a value. If it begins like the other one for long, it starts shortly before their difference.
func excerpt(s, other string) string {
	same := 0
	for same < min(len(s), len(other)) && s[same] == other[same] {
		same++
	}
	if same < shownCharacters*3/4 || s == other {
		return quoted(s)
	}
	return "…" + quoted(s[same-shownCharacters/4:])
}

func quoted(s string) string {
	if utf8.RuneCountInString(s) > shownCharacters {
		return fmt.Sprintf("%.*q…", shownCharacters, s)
	}
	return strconv.Quote(s)
}

func until(ms int64) string {
	if ms == 0 {
		return ""
	}
	return " until " + time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}
