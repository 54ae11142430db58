package app

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/placedriver/growth"
)

func TestGrowthClaimsOnlyWhatNodesHaveSeen(t *testing.T) {
	for want, r := range map[string]growth.Report{
		"no client has used":        {WatchedSeconds: 7200},
		"all but the last 5":        {WatchedSeconds: 5},
		"partitions: the primary's": {WatchedSeconds: 7200, Unseen: []string{"the primary's clients"}},
	} {
		if got := describeWatch(&r); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want one line with %q", got, want)
		}
	}
}
