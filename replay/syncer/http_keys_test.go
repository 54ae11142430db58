package syncer

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
)

func TestRoutesShowNoKeys(t *testing.T) {
	var p Partition
	p.Running.Progress.Trouble = &changefeed.Trouble{Reason: `key "salaries:ada" is too large`}
	shown, err := json.Marshal(syncedOf(&p))
	if err != nil || !strings.Contains(string(shown), "key … is too large") {
		t.Errorf("got %s, %v", shown, err)
	}
	if reason := p.Running.Progress.Trouble.Reason; !strings.Contains(reason, "salaries") {
		t.Errorf("the worker's own trouble has become %s", reason)
	}
}
