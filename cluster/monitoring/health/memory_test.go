package health

import (
	"testing"
	"time"
)

func TestRefusedClientsAreReportedForAWhile(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for at, want := range map[time.Time]int{{}: 0, now: 1, now.Add(-4 * time.Minute): 1, now.Add(-6 * time.Minute): 0} {
		r := new(Watch).Judge(&Picture{Node: 1, Now: now, ClientsRefused: at})
		if len(r.Findings) != want || want > 0 && r.Findings[0].Code != ClientMemory || !r.Ready {
			t.Errorf("refused at %v: %+v", at, r)
		}
	}
}
