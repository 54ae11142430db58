package perpartition

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for list, want := range map[string]string{
		"0=2-1041, 7 = 10m": "map[0:2-1041 7:10m] <nil>", "0=1-1,0=1-2": "named twice", "0=1-1,2-2": `"2-2": want a list`,
		"x=1-1": "want a list", "0=": "want a list", "4294967296=1-1": "want a list",
	} {
		if got := fmt.Sprint(Parse(list)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", list, got, want)
		}
	}
}
