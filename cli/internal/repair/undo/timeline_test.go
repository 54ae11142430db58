//zankv:test system
package undo

import (
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// A key that outgrows the bound isn't kept in memory. It is left, until a client replaces it.
func TestTooLarge(t *testing.T) {
	key := newTimeline([]byte("k"), false)
	push := &event.Mutation{Op: event.OpRPush, Type: event.TypeList}
	push.Elements = []event.Element{{Value: make([]byte, 8<<20)}}
	for range 12 {
		key.apply(&change{Mutation: push})
	}
	if size := key.size(); size != 0 {
		t.Errorf("it holds %d bytes", size)
	}
	key.apply(&change{header{Verdict: bad}, &event.Mutation{Op: event.OpDel, Command: "del"}})
	if future, left := decide(key, &content{}, 1); future != nil || left != tooLarge {
		t.Errorf("got %v, %q", future, left)
	}
	key.apply(&change{Mutation: &event.Mutation{Op: event.OpSet, Type: event.TypeString, Command: "set"}})
	if _, left := decide(key, &content{}, 1); left != "" {
		t.Errorf("after a SET: %s", left)
	}
}
