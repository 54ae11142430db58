package console

import (
	"fmt"
	"strings"
	"testing"
)

// The log is long enough to be searched in stretches.
func TestHistoryBeginsWithTheNewestChanges(t *testing.T) {
	s := newSite(t)
	for i := range 400 {
		must(t, s.Client.MSet(t.Context(), "{k}filler", strings.Repeat("v", 64<<10), "{k}often", i).Err())
		if i%150 == 0 {
			must(t, s.Client.Set(t.Context(), "{k}rarely", fmt.Sprint("value-", i), 0).Err())
		}
	}
	s.shows("/console/history?further&key={k}rarely", `Changes found: 3\.`, `(?s)value-300.*value-150.*value-0`)
	s.shows("/console/history?further&key={k}often", `Changes found: [12]\d\d`, `(?s)often "399" .*often "300" `)
}
