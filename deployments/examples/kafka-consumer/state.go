package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/event"
)

// entry is a key in the printed state.
type entry struct {
	Key      any    `json:"key"`
	Type     string `json:"type"`
	Value    any    `json:"value,omitempty"`    // for a string
	Elements []any  `json:"elements,omitempty"` // [field, value], [member, score], member, item
	ExpireAt int64  `json:"expire_at,omitempty"`
	order    []byte
}

// binary is a string that isn't valid text.
type binary struct {
	Base64 []byte `json:"base64"`
}

func text(b []byte) any {
	if utf8.Valid(b) {
		return string(b)
	}
	return binary{b}
}

// score returns a number, or "inf" or "-inf" as Redis writes them, because JSON has no infinity.
func score(v float64) any {
	if math.IsInf(v, 0) {
		return strings.TrimPrefix(strings.ToLower(strconv.FormatFloat(v, 'g', -1, 64)), "+")
	}
	return v
}

// printState prints each key on its own line, in byte order.
func (c *consumer) printState(out io.Writer) error {
	var all []entry
	for number, p := range c.partitions {
		for _, s := range p.streams {
			// An ancestor that has passed all its keys on has passed its error on, too.
			if err := s.state.Err(); err != nil && (s.state.Len() > 0 || len(p.streams) == 1) {
				return fmt.Errorf("partition %d: the topic lacks its first changes, and no snapshot came after them: %w",
					number, err)
			}
			for _, key := range s.state.Keys() {
				all = append(all, entryOf(&s.state, []byte(key)))
			}
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(string(a.order), string(b.order)) })
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	for i := range all {
		if err := e.Encode(&all[i]); err != nil {
			return err
		}
	}
	return nil
}

func entryOf(state *event.Fold, key []byte) entry {
	meta, _ := state.Get(key)
	e := entry{Key: text(key), Type: meta.Type.String(), ExpireAt: meta.ExpireAt, order: key}
	if meta.Type.OneValue() {
		e.Value = text(meta.Value)
	}
	for f := range state.Elements(key) {
		switch meta.Type {
		case event.TypeList:
			e.Elements = append(e.Elements, text(f.Value))
		case event.TypeSet:
			e.Elements = append(e.Elements, text(f.Sub))
		case event.TypeZSet:
			e.Elements = append(e.Elements, []any{text(f.Sub), score(f.Score)})
		case event.TypeStream:
			name, texts := event.StreamRow(f.Sub, f.Value)
			row := []any{text(name)}
			for _, s := range texts {
				row = append(row, text(s))
			}
			e.Elements = append(e.Elements, row)
		default:
			e.Elements = append(e.Elements, []any{text(f.Sub), text(f.Value)})
		}
	}
	return e
}
