package pitr

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
)

func TestMomentTakesPrintedPositions(t *testing.T) {
	base := &backupfmt.Manifest{Cuts: []backupfmt.Cut{{History: 0x9f2c51d0a7b3e644}}}
	for text, want := range map[string]string{
		"0=2-4": "<nil>", "0=2-4.1": "<nil>", "0=2-4.1@9f2c51d0a7b3e644": "<nil>",
		"0=2-4@1111111111111111": "of another history",
	} {
		m, err := ParseMoment(text, time.Now())
		if err != nil || m.Positions[0] != (event.Position{Term: 2, Index: 4}) {
			t.Errorf("%s: got %v, %v", text, m, err)
		}
		if err := m.check(base); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
