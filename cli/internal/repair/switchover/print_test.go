package switchover

import (
	"strings"
	"testing"
	"time"
)

func TestPace(t *testing.T) {
	for _, c := range []struct {
		first, left uint64
		since       time.Duration
		want        string
	}{
		{100, 100, time.Minute, "100 entries left"}, {100, 50, time.Millisecond, "50 entries left"}, {1000, 500, 10 * time.Second, "500 entries left, 50 entries/s, about 10 s"},
		{10, 20, time.Minute, "20 entries left"},
	} {
		if got := pace(c.first, c.left, c.since); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestPrinter(t *testing.T) {
	var out, progress, lines strings.Builder
	p := &Printer{Out: &out, Progress: &progress}
	j := &Printer{Out: &lines, JSON: true}
	for _, l := range []Line{
		{Step: stepStop, State: Skipped, Message: "done at noon: closed"}, {Step: stepCatchUp, State: Running, Message: "the title"}, {Step: stepCatchUp, State: Running, Message: "7 left"},
		{Step: stepCatchUp, State: Warning, Message: "mind\x1b[2J"}, {Step: stepCatchUp, State: Done, Message: "all there", TookMS: 1500}, {Step: stepVerify, State: Running, Message: "compare"},
		{Step: stepVerify, State: Failed, Message: "no"}, {State: Finished, Message: "so long"},
	} {
		l.Number, l.Steps = map[string]int{stepStop: 2, stepCatchUp: 3, stepVerify: 4}[l.Step], 8
		p.Say(l)
		j.Say(l)
	}
	want := `2/8 stop-writes  skipped: done at noon: closed
3/8 catch-up     the title
    note: mind [2J
    ok (1.5 s): all there
4/8 verify       compare
    failed
finished: so long
`
	if out.String() != want || progress.String() != "    7 left\n" {
		t.Errorf("got\n%s\n%s", out.String(), progress.String())
	}
	if got := strings.Split(lines.String(), "\n")[4]; got != `{"step":"catch-up","state":"done","message":"all there","took_ms":1500}` {
		t.Error(got)
	}
}
