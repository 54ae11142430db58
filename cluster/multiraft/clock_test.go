package multiraft

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestHeartbeatContext checks that a Node takes only its own contexts. Another Node that started at the
// same instant stands for an earlier one in this process.
func TestHeartbeatContext(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		own, other := New(Options{}).clock, New(Options{}).clock
		time.Sleep(time.Second)
		c := own.heartbeatContext(8)
		if sent, ok := own.sentAt(c); !ok || !own.timeOf(sent).Equal(time.Now()) {
			t.Errorf("sent at %v (%v), want %v", own.timeOf(sent), ok, time.Now())
		}
		for _, c := range [][]byte{nil, c[:23], append(c, 0), other.heartbeatContext(8)} {
			if sent, ok := own.sentAt(c); ok {
				t.Errorf("% x is taken for a context of this Node, sent at %d", c, sent)
			}
		}
	})
}

// TestNoAnswerAtTheStart checks that the time 0 is no recent answer for a Node that has just started.
func TestNoAnswerAtTheStart(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		if g := (&Group{node: New(Options{})}); g.answers(2) {
			t.Error("a replica that never answered counts as answering")
		}
	})
}
