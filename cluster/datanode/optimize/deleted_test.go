//zankv:test system
package optimize

import (
	"fmt"
	"strings"
	"testing"
)

func TestDeletedRangesJoin(t *testing.T) {
	for added, want := range map[string]string{
		"a-b b-c c-d": "a-d",
		"c-d a-c":     "a-d",
		"a-z c-d":     "a-z",
		"a-b c-d":     "a-b c-d",
		"c- a-d":      "a-",
		"a-d c-":      "a-",
		"-b x- a-c":   "-c x-",
	} {
		var d deleted
		for text := range strings.FieldsSeq(added) {
			start, end, _ := strings.Cut(text, "-")
			d.ranges = join(d.ranges, keyRange{[]byte(start), []byte(end)})
		}
		var got []string
		for _, r := range d.ranges {
			got = append(got, fmt.Sprintf("%s-%s", r.start, r.end))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %s, want %s", added, got, want)
		}
	}
}

func TestDeletedRangesAreBounded(t *testing.T) {
	var d deleted
	for i := range 2 * mostRanges {
		d.ranges = join(d.ranges, keyRange{[]byte{byte(i), 0}, []byte{byte(i), 1}})
	}
	if len(d.ranges) != mostRanges {
		t.Errorf("got %d ranges, want %d", len(d.ranges), mostRanges)
	}
}
