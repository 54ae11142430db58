package index

import (
	"fmt"
	"testing"
)

func TestSummarize(t *testing.T) {
	code, older := mustDefine(t, "i SCHEMA new TAG").Code(), mustDefine(t, "i SCHEMA old TAG").Code()
	figures := Figures{Bytes: 1, Keys: 2, Entries: 3, Invalid: 4}
	built := Status{Time: 5, Code: code, Built: true, Progress: 1, Figures: figures}
	half := Status{Time: 5, Code: code, Progress: 0.5, Figures: Figures{Estimated: true}}
	replaced := Status{Time: 4, Code: older, Built: true, Progress: 1, Figures: Figures{Keys: 100}}
	for i, c := range []struct {
		partitions []Status
		want       string
	}{
		{[]Status{built, built}, "Ready new 2 1 {2 4 6 8 false}"},
		{[]Status{half, built}, "Building new 1 0.75 {1 2 3 4 true}"},
		{[]Status{{}, built}, "Init new 1 0.5 {1 2 3 4 false}"},
		{[]Status{{Time: 4}, built}, "Init new 1 0.5 {1 2 3 4 false}"},
		{[]Status{replaced, built}, "Init new 1 0.5 {1 2 3 4 false}"},
		{[]Status{built, {Time: 6}}, "Deleted new 1 0.5 {1 2 3 4 false}"},
		{[]Status{{Time: 6}, {}}, ErrUnknown.Error()},
	} {
		s, err := Summarize(c.partitions)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s %s %d %g %v", s.State, s.Fields[0].Name, s.Built, s.Progress, s.Figures)
		}
		if got != c.want {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}
