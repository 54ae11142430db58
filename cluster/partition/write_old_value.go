package partition

import (
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// The feed is served from the log, so a consumer gets old values only if the leader logs them. That
// costs a read of the whole key and its bytes in the log. The leader does it while a consumer's id
// asks for it: consumers are rows of the partition, so every later leader does the same.

const (
	// maxOldValue bounds the old value of one key, as the log has it.
	maxOldValue = 256 << 10
	// An event gets no further old values when it has reached 1/oldValueShare of its limit. So a
	// command that removes thousands of large keys still fits.
	oldValueShare = 8
)

// logsOldValues reports whether a consumer wants old values.
func (eval *evaluator) logsOldValues() bool {
	if eval.memo.oldValues == nil {
		all, err := eval.applier.consumers()
		if err != nil {
			eval.opts.Fatal(err)
		}
		eval.memo.oldValues = new(slices.ContainsFunc(all, func(c event.Consumer) bool { return strings.HasSuffix(c.ID, event.OldValuesMark) }))
		eval.oldValues.Store(*eval.memo.oldValues)
	}
	return *eval.memo.oldValues
}

// oldValue returns the Before.Content for the first mutation of a key in the open batch, or nil if
// the content is too large. No other batch has the key in flight, so the store has that content.
func (eval *evaluator) oldValue(b *batch, m *event.Mutation) []byte {
	switch {
	case m.Op == event.OpRange:
		return nil
	case !m.Before.Exists:
		return event.AppendContent(nil, nil)
	}
	whole, ok, err := eval.applier.wholeKey(m.Key, min(maxOldValue, eval.opts.MaxEventBytes/oldValueShare-b.Bytes))
	if err != nil && !preload.IsMiss(err) { // a miss reverts the mutation
		eval.opts.Fatal(err)
	}
	if !ok {
		return nil
	}
	return event.AppendContent(nil, &whole)
}

// wholeKey reads all that a key holds in the store. ok is false if that takes more than room bytes.
func (a *applier) wholeKey(key []byte, room int) (whole event.Mutation, ok bool, err error) {
	if room <= 0 {
		return whole, false, nil
	}
	meta, _, ok, err := a.store.LiveMeta(nil, key)
	room -= len(meta.Value)
	if err != nil || !ok || room < 0 || meta.Type != event.TypeBitmap && meta.Count > uint64(room/elementOverhead) {
		return whole, false, err
	}
	var elements []event.Element
	if !meta.Type.OneValue() {
		err = a.store.Live(nil).Elements(key, &meta, command.Range{}, func(sub []byte, e *command.Element) bool {
			if room -= elementOverhead + len(sub) + len(e.Value); room >= 0 {
				elements = append(elements, event.Element{Sub: slices.Clone(sub), Value: slices.Clone(e.Value), Score: e.Score})
			}
			return room >= 0
		})
	}
	return event.WholeKey(key, &meta, elements), err == nil && room >= 0, err
}
