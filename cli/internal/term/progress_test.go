package term

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWithoutTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		d := ShowProgress(&out, func() string { return "half" })
		d.Say("begun")
		time.Sleep(70 * time.Second)
		synctest.Wait()
		d.End()
		d.End()
		d.Say("done")
		if got := out.String(); got != "begun\nhalf\nhalf\ndone\n" {
			t.Errorf("%q", got)
		}
	})
}
