package reading

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/term"
)

func TestOnlyALongReadIsShown(t *testing.T) {
	const line = "read 1 GiB of 10 GiB (10 %)" + term.Line
	for read, want := range map[uint64]string{
		10: "Up to 10 GiB of log have to be read. --since shortens that, as in --since 10m.\n" + line + "a b\n" + line,
		90: "a b\n",
	} {
		testkit.Bubble(t, func(t *testing.T) {
			var screen strings.Builder
			m, end := Show(&screen)
			part := m.Add(feed.Extent{Last: 200, Bytes: 20 << 30}, 100)
			part.Read(&feed.Item{Event: &event.Event{}, Stamp: &event.Stamp{Position: event.Position{Index: read}}})
			for _, text := range []string{"", "a", " b\n"} {
				fmt.Fprint(m.Beside(&screen), text)
				time.Sleep(1100 * time.Millisecond)
			}
			if end(); screen.String() != want {
				t.Errorf("got %q, want %q", screen.String(), want)
			}
		})
	}
}
