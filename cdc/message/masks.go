package message

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
)

// masks hide parts of the rows that a value is made of, before anything is made of them. A nil
// masks hides nothing.
type masks struct {
	rules  []maskRule
	secret []byte
}

type maskRule struct {
	changefeed.Mask
	path, key, field []byte // patterns
	// matches counts the hidden fields, and the rows of keys that are hidden as a whole.
	matches *atomic.Uint64
}

func newMaskRule(m changefeed.Mask) maskRule {
	key, field, _ := m.Cut()
	return maskRule{m, []byte(m.Path), []byte(key), []byte(field), new(atomic.Uint64)}
}

// match reports whether a name matches one of the rule's patterns, and counts that.
func (r *maskRule) match(pattern, name []byte) bool {
	ok := glob.Selects(pattern, name)
	if ok {
		r.matches.Add(1)
	}
	return ok
}

func compileMasks(spec *changefeed.Spec) (*masks, error) {
	if len(spec.Masks) == 0 {
		return nil, nil
	}
	s := &masks{secret: spec.MaskKey}
	for _, m := range spec.Masks {
		_, _, ok := m.Cut()
		if !ok || len(s.secret) == 0 || spec.Records != changefeed.States {
			return nil, &changefeed.Error{Stage: changefeed.StageDecode, Code: changefeed.CodeDefinition, Final: true,
				What: "the changefeed can't hide " + m.Path, Action: "remove the changefeed and create it again",
				Err: errors.New("its definition lacks the secret, a colon in the path, or records of state")}
		}
		s.rules = append(s.rules, newMaskRule(m))
	}
	return s, nil
}

// countIn has the rules count their matches in a meter.
func (s *masks) countIn(meter *changefeed.Meter) {
	if s == nil || meter.MaskMatches == nil {
		return
	}
	for i := range s.rules {
		s.rules[i].matches = &(*meter.MaskMatches)[i]
	}
}

// drops reports whether a rule leaves the whole key out.
func (s *masks) drops(key []byte) bool {
	if s == nil {
		return false
	}
	for i := range s.rules {
		if r := &s.rules[i]; r.Drop && r.match(r.path, key) {
			return true
		}
	}
	return false
}

// hide returns a row without what the rules hide. It leaves m as it is.
func (s *masks) hide(m *event.Mutation) *event.Mutation {
	if s == nil {
		return m
	}
	for i := range s.rules {
		switch r := &s.rules[i]; {
		case r.match(r.path, m.Key):
			m = s.hideAll(r, m)
		case glob.Selects(r.key, m.Key):
			m = s.hideFields(r, m)
		}
	}
	return m
}

// anything is the pattern of all fields.
var anything = []byte("*")

// hidden returns what stands for a value.
func (s *masks) hidden(r *maskRule, value []byte) []byte {
	if r.Text != "" {
		return []byte(r.Text)
	}
	h := hmac.New(sha256.New, s.secret)
	h.Write(value)
	return hex.AppendEncode(nil, h.Sum(nil)[:16])
}

// hideAll hides the values of a whole key: a string, the values of fields, members, or items. The
// bits of a string that is kept in segments become zeros.
func (s *masks) hideAll(r *maskRule, m *event.Mutation) *event.Mutation {
	out := *m
	switch m.Type {
	case event.TypeString:
		out.Value = s.hidden(r, m.Value)
	case event.TypeJSON:
		out.Value = s.hiddenJSON(r, m.Value)
	case event.TypeBitmap:
		out.Elements = nil
	case event.TypeStream:
		return s.hideEntries(r, m, anything)
	default:
		out.Elements = make([]event.Element, len(m.Elements))
		for i, e := range m.Elements {
			if m.Type == event.TypeHash || m.Type == event.TypeList {
				e.Value = s.hidden(r, e.Value)
			} else {
				e.Sub = s.hidden(r, e.Sub)
			}
			out.Elements[i] = e
		}
	}
	return &out
}

// hideFields hides fields of a hash, of a stream's entries, or of the object that a JSON document
// is.
func (s *masks) hideFields(r *maskRule, m *event.Mutation) *event.Mutation {
	switch m.Type {
	case event.TypeHash:
		out := *m
		out.Elements = make([]event.Element, 0, len(m.Elements))
		for _, e := range m.Elements {
			match := r.match(r.field, e.Sub)
			if match && !r.Drop {
				e.Value = s.hidden(r, e.Value)
			}
			if !match || !r.Drop {
				out.Elements = append(out.Elements, e)
			}
		}
		return &out
	case event.TypeStream:
		return s.hideEntries(r, m, r.field)
	case event.TypeJSON:
		return s.hideMembers(r, m)
	}
	return m
}

func (s *masks) hideEntries(r *maskRule, m *event.Mutation, field []byte) *event.Mutation {
	out := *m
	out.Elements = make([]event.Element, len(m.Elements))
	for i, e := range m.Elements {
		if id, ok := event.ParseSub(e.Sub); ok && id != (event.StreamID{}) {
			_, texts := event.StreamRow(e.Sub, e.Value)
			e.Value = nil
			for ; len(texts) >= 2; texts = texts[2:] {
				value, match := texts[1], r.match(field, texts[0])
				if match && r.Drop {
					continue
				}
				if match {
					value = s.hidden(r, value)
				}
				e.Value = event.AppendRowString(event.AppendRowString(e.Value, texts[0]), value)
			}
		}
		out.Elements[i] = e
	}
	return &out
}

// hideMembers hides members of a JSON document. Their order changes, which has no meaning.
func (s *masks) hideMembers(r *maskRule, m *event.Mutation) *event.Mutation {
	var members map[string]json.RawMessage
	if json.Unmarshal(m.Value, &members) != nil || members == nil {
		return m // it is no object
	}
	for name, value := range members {
		switch {
		case !r.match(r.field, []byte(name)):
		case r.Drop:
			delete(members, name)
		default:
			members[name] = s.hiddenJSON(r, value)
		}
	}
	out := *m
	out.Value, _ = json.Marshal(members) // can't fail: all values were decoded
	return &out
}

func (s *masks) hiddenJSON(r *maskRule, value []byte) []byte {
	text, _ := json.Marshal(string(s.hidden(r, value))) // a string can't fail
	return text
}
