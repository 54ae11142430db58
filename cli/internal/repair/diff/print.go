package diff

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// Contents describes what two clusters, a and b, have of the key. Values are quoted, so it is always
// one line.
func (d *Difference) Contents(a, b string) string {
	line := fmt.Sprintf("%s: %s  %s: %s", a, Describe(&d.A), b, Describe(&d.B))
	if d.A.Type == event.TypeStream && d.B.Type == event.TypeStream && d.A.Count == d.B.Count &&
		slices.EqualFunc(d.A.Preview, d.B.Preview, bytes.Equal) {
		line += "  later entries or consumer groups may differ"
	}
	if d.Conflict != "" {
		line += "  " + d.Conflict
	}
	return line
}

// Describe describes one side's state in a few words.
func Describe(s *contents.State) string {
	text := "absent"
	switch {
	case s.Type.OneValue():
		text = quoted(s.Preview, s.Count)
	case s.Exists():
		text = fmt.Sprintf("%s of %d", s.Type, s.Count)
		if s.Type != event.TypeBitmap && len(s.Preview) > 0 {
			text += " " + elements(s)
		}
	case s.Version.Time > 0:
		text = "deleted"
	}
	if s.ExpireAt != 0 && s.Exists() {
		text += ", expires " + time.UnixMilli(s.ExpireAt).UTC().Format("2006-01-02T15:04:05.000Z07:00")
	}
	if v := s.Newest(); v.Time != 0 {
		text += fmt.Sprintf(", written %s by %s", time.Unix(0, v.Time).UTC().Format("2006-01-02T15:04:05.000Z07:00"), v.Cluster)
	}
	if s.Position != "" {
		text += " at " + s.Position
	}
	return text
}

func quoted(parts [][]byte, size uint64) string {
	if len(parts) == 0 {
		return fmt.Sprintf("%d B", size)
	}
	if uint64(len(parts[0])) < size {
		return strconv.Quote(string(parts[0])) + "…"
	}
	return strconv.Quote(string(parts[0]))
}

// shown is how many words of a collection are shown.
const shown = 6

func elements(s *contents.State) string {
	var words []string
	for _, word := range s.Preview[:min(len(s.Preview), shown)] {
		words = append(words, strconv.Quote(string(word)))
	}
	per := 1
	if s.Type == event.TypeHash || s.Type == event.TypeZSet {
		per = 2
	}
	if s.Type == event.TypeStream { // an id, and at least one field with its value
		per = 3
	}
	if uint64(len(words)/per) < s.Count || len(s.Preview) > shown {
		words = append(words, "…")
	}
	return "(" + strings.Join(words, " ") + ")"
}

// sideJSON is a state in the form of --json. Versions and positions are strings, as in the feed.
type sideJSON struct {
	Exists   bool     `json:"exists"`
	Type     string   `json:"type,omitempty"`
	Content  []string `json:"content,omitempty"`
	Count    uint64   `json:"count,omitempty"`
	ExpireAt int64    `json:"expire_at,omitempty"`
	Version  string   `json:"version"`
	Position string   `json:"position,omitempty"`
}

// JSON returns the difference for --json. As in the feed, "enc":"base64" says that the key and all
// content are base64, because one of them isn't UTF-8.
func (d *Difference) JSON() any {
	show, encoding := func(p []byte) string { return string(p) }, ""
	for _, part := range append(append([][]byte{d.Key}, d.A.Preview...), d.B.Preview...) {
		if !utf8.Valid(part) {
			show, encoding = base64.StdEncoding.EncodeToString, "base64"
		}
	}
	of := func(s *contents.State) sideJSON {
		out := sideJSON{Exists: s.Exists(), Count: s.Count, ExpireAt: s.ExpireAt, Version: "absent", Position: s.Position}
		if s.Exists() {
			out.Type = s.Type.String()
		}
		for _, part := range s.Preview {
			out.Content = append(out.Content, show(part))
		}
		if v := s.Newest(); v.Time != 0 {
			out.Version = fmt.Sprintf("%d@%s", v.Time, v.Cluster)
		}
		return out
	}
	return struct {
		Encoding string   `json:"enc,omitempty"`
		Key      string   `json:"key"`
		Database int      `json:"db,omitempty"`
		A        sideJSON `json:"a"`
		B        sideJSON `json:"b"`
		Unsent   bool     `json:"unsent,omitempty"`
		Conflict string   `json:"conflict,omitempty"`
	}{encoding, show(d.Key), d.Database, of(&d.A), of(&d.B), d.Unsent[0] || d.Unsent[1], d.Conflict}
}
