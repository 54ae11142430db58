package partition

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

func TestFlushdbWatch(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var w flushdbWatch
		set := event.Mutation{Op: event.OpSet, Command: "set"}
		write := &event.Event{Mutations: []event.Mutation{set}}
		page := &event.Event{Mutations: []event.Mutation{set, {Op: event.OpDel, Command: "flushdb"}}}
		for i, step := range []struct {
			ev    *event.Event
			size  int
			after time.Duration
			ended bool
		}{
			{write, 1, flushdbPause, false},
			{page, flushdbRefill, flushdbPause - 1, false},
			{page, flushdbRefill, flushdbPause - 1, false},
			{write, flushdbRefill, 1, true},
			{write, 0, flushdbPause, false}, // it is reported once
			{page, 1, 0, false},
			{write, flushdbRefill + 1, flushdbPause, false}, // the partition isn't quiet
		} {
			w.note(step.ev, step.size)
			if time.Sleep(step.after); w.takeEnded() != step.ended {
				t.Errorf("step %d: want ended %t", i, step.ended)
			}
		}
	})
}
