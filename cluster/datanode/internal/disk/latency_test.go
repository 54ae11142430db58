//zankv:test system
package disk

import (
	"testing"
	"time"
)

// TestPaceJudge checks when an operation hangs, and for how long the node stays unfit after it.
func TestPaceJudge(t *testing.T) {
	j := paceJudge{limit: 2 * time.Second}
	until := func(running []operation, logBytes int64, done func(verdict) bool) time.Duration {
		began := j.now + paceEvery
		for !done(j.judge(running, logBytes)) {
		}
		return j.now - began
	}
	for i, step := range []struct {
		flush       bool
		logBytes    int64
		hangs, hold time.Duration // in seconds
	}{{false, 0, 2, 10}, {false, 20 << 20, 4, 20}, {true, 0, 60, 40}} {
		running := []operation{{what: "it", number: uint64(i + 1), flush: step.flush}}
		hangs := until(running, step.logBytes, func(v verdict) bool { return v.Hung != "" })
		hold := until(nil, 0, func(v verdict) bool { return !v.unfit }) + paceEvery
		if hangs != step.hangs*time.Second || hold != step.hold*time.Second {
			t.Errorf("%+v: it hangs after %v, and the node is unfit for %v", step, hangs, hold)
		}
	}
}
