package registry

import (
	"fmt"
	"strings"
	"testing"
)

func TestDriverNeedsItsKind(t *testing.T) {
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "sinkkinds.go") {
			t.Errorf("got %s, want the file for the missing row", got)
		}
	}()
	Register("pigeon", nil)
}
