package conflicts

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/conflict"
)

// content is the content of a register.
type content struct {
	exists bool
	kind   event.Type // of a whole key; a bitmap is a string
	value  []byte
	score  float64 // of a member; when a field expires
	items  []rdb.Item
	// expireAt is in ms since 1970; 0 for no expiry.
	expireAt int64
}

func (c *content) expired() bool { return c.expireAt != 0 && c.expireAt <= time.Now().UnixMilli() }

// complete reports whether the row has all content of a side.
func complete(s *conflict.Side, rec *conflict.Record) bool {
	if !s.Exists || rec.Register == conflict.RegisterExpiry {
		return true
	}
	if len(s.Digest) > 0 {
		return false
	}
	if rec.Register != conflict.RegisterKey || s.Type.OneValue() {
		return true
	}
	// A list's side may have only the pushed elements, and a bitmap's has segments instead of
	// bytes.
	return s.Count > 0 && uint64(len(s.Parts)) == s.Count && s.Type != event.TypeList && s.Type != event.TypeBitmap
}

func keyType(t event.Type) event.Type {
	if t == event.TypeBitmap {
		return event.TypeString
	}
	return t
}

func contentOf(s *conflict.Side) content {
	c := content{exists: s.Exists, kind: keyType(s.Type), value: s.Value, score: s.Score, expireAt: s.ExpireAt}
	for i := range s.Parts {
		p := &s.Parts[i]
		c.items = append(c.items, rdb.Item{Name: p.Sub, Value: p.Value, Score: p.Score})
	}
	return c
}

// is reports whether the content equals that of a side, as far as the row shows it.
func (c *content) is(s *conflict.Side, rec *conflict.Record) bool {
	if rec.Register == conflict.RegisterExpiry {
		return c.expireAt == s.ExpireAt
	}
	if c.exists != s.Exists || !s.Exists {
		return c.exists == s.Exists
	}
	if rec.Register == conflict.RegisterKey && c.kind != keyType(s.Type) {
		return false
	}
	if len(s.Digest) > 0 && s.Count == 0 {
		return bytes.Equal(s.Digest, digest(c.value))
	}
	if rec.Register == conflict.RegisterKey && !c.kind.OneValue() {
		return s.Count == uint64(len(c.items)) && (!complete(s, rec) || c.hasItems(s))
	}
	return bytes.Equal(c.value, s.Value) && c.score == s.Score
}

// expiryFits reports whether a whole key also has the expiry that the side wrote with it.
func (c *content) expiryFits(s *conflict.Side, rec *conflict.Record) bool {
	return rec.Register != conflict.RegisterKey || !s.Exists || rec.Op == event.OpValue || c.expireAt == s.ExpireAt
}

func (c *content) hasItems(s *conflict.Side) bool {
	have := make(map[string]*rdb.Item, len(c.items))
	for i := range c.items {
		have[string(c.items[i].Name)] = &c.items[i]
	}
	for i := range s.Parts {
		p := &s.Parts[i]
		if item := have[string(p.Sub)]; item == nil || !bytes.Equal(item.Value, p.Value) || item.Score != p.Score {
			return false
		}
	}
	return true
}

// digest returns the digest of a value without elements, as conflict.NewRecord computes it.
func digest(value []byte) []byte {
	sum := sha256.Sum256(append(binary.AppendUvarint(nil, uint64(len(value))), value...))
	return sum[:]
}

// payload returns the content in Redis's serialised form.
func (c *content) payload() []byte {
	w := rdb.Begin(nil, c.kind, uint64(len(c.items)))
	if c.kind == event.TypeHash && slices.ContainsFunc(c.items, func(item rdb.Item) bool { return item.Score != 0 }) {
		w = rdb.BeginFields(nil, uint64(len(c.items)))
	}
	if c.kind.OneValue() {
		w.Value(c.kind, c.value)
	}
	for i := range c.items {
		w.Item(c.kind, c.items[i].Name, c.items[i].Value, c.items[i].Score)
	}
	return w.End()
}

// text describes the content in a few words.
func (c *content) text(rec *conflict.Record) string {
	switch {
	case rec.Register == conflict.RegisterExpiry && c.expireAt == 0:
		return "no expiry"
	case rec.Register == conflict.RegisterExpiry:
		return "expiry " + instant(c.expireAt)
	case !c.exists:
		return "nothing"
	case rec.There.Type == event.TypeZSet && rec.Register == conflict.RegisterElement:
		return "score " + score(c.score)
	case rec.There.Type == event.TypeSet && rec.Register == conflict.RegisterElement:
		return "the member"
	case c.kind == event.TypeStream:
		return "a stream"
	case rec.Register == conflict.RegisterKey && !c.kind.OneValue():
		return fmt.Sprintf("a %s of %d", c.kind, len(c.items))
	}
	return strconv.Quote(clip(c.value))
}

func sideText(s *conflict.Side, rec *conflict.Record) string {
	c := contentOf(s)
	switch {
	case s.Exists && s.Type == event.TypeStream && rec.Register == conflict.RegisterKey:
		return "a stream"
	case s.Exists && s.Count > 0 && rec.Register == conflict.RegisterKey:
		return fmt.Sprintf("a %s of %d", s.Type, s.Count)
	case len(s.Digest) > 0:
		return fmt.Sprintf("%d bytes of SHA-256 %x", s.Size, s.Digest)
	}
	return c.text(rec)
}

func instant(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func score(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "+inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'g', -1, 64)
}

// clip shortens a text for messages.
func clip[T string | []byte](s T) string {
	const most = 80
	if len(s) > most {
		return string(s[:most]) + "…"
	}
	return string(s)
}
