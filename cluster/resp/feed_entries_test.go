package resp

import (
	"bytes"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// An event is refused before its reply is built, whatever its bytes become in JSON.
func TestEventIsChargedBeforeItIsEncoded(t *testing.T) {
	const size = 1 << 20
	set := func(unit string) []event.Mutation {
		return []event.Mutation{{Op: event.OpSet, Key: []byte("k"), Value: bytes.Repeat([]byte(unit), size)}}
	}
	fields := slices.Repeat([]event.Element{{Sub: []byte("\x00\x01"), Value: []byte("v")}}, size/16)
	for name, mutations := range map[string][]event.Mutation{
		"text": set("v"), "zeros": set("\x00"), "binary": set("\xff"), "C1 controls": set("\u0080"),
		"fields": {{Op: event.OpHSet, Type: event.TypeHash, Key: []byte("k"), Elements: fields}},
		"keys":   slices.Repeat([]event.Mutation{{Op: event.OpDel, Key: []byte("k")}}, size/64),
	} {
		ev := &FeedEvent{Stamp: &event.Stamp{}, Event: &event.Event{Mutations: mutations}}
		var whole, refused feedEntries
		ample, scarce := &Server{}, &Server{}
		if ample.budget.limit = 64 * size; !whole.appendEvent(ample, ev) || whole.charged < int64(len(whole.buf)) {
			t.Errorf("%s: %d bytes are charged for %d", name, whole.charged, len(whole.buf))
		}
		scarce.budget.limit = int64(len(whole.buf)) - 1
		if refused.appendEvent(scarce, ev) || int64(cap(refused.buf)) > scarce.budget.limit {
			t.Errorf("%s: a reply of %d bytes was built under a budget of %d", name, len(refused.buf), scarce.budget.limit)
		}
	}
}
