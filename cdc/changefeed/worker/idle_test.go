package worker

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
)

// A number of partitions that is out of date must not make the manager loop without a pause:
// neither until the next plan, nor for ever after the namespace's last changefeed was removed.
func TestManagerRests(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		m := &Manager{view: &changefeed.View{}, planned: time.Now()}
		m.partitions = map[string]*namespace{"gone": {partitions: 1, askAgain: time.Now()}}
		if pause := m.next(t.Context()); pause != planEvery {
			t.Errorf("pauses for %s before the next plan, want %s", pause, planEvery)
		}
		m.plan(t.Context())
		if pause := m.next(t.Context()); pause < time.Minute {
			t.Errorf("pauses for %s without a changefeed", pause)
		}
	})
}
