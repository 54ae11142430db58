package health

import "testing"

func TestDoubts(t *testing.T) {
	r := &Report{Findings: []Finding{
		{Code: LostHistory, Node: 1, Partition: "n-0", Reason: "rejoins"},
		{Code: Stalled, Node: 2, Reason: "hangs"},
		{Code: DiskFull, Node: 3, Reason: "full"},
		{Code: PoorSpread, Partition: "n-0", Reason: "crowded"},
	}}
	d := Doubts{}
	d.Add(r)
	got := [...]string{d.About(1, "n-0"), d.About(1, "n-1"), d.About(2, "n-1"), d.About(3, "n-0")}
	if want := [...]string{"rejoins", "", "hangs", ""}; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if d.Add(r, DiskFull); d.About(3, "n-0") != "full" {
		t.Error("a further code raises no doubt")
	}
}

func TestPoorSpread(t *testing.T) {
	var w Watch
	r := w.Judge(&Picture{Node: 1, Exposed: []Exposure{{Partition: "n-0", DC: "b", There: 2, Voters: 3}}})
	const want = `2 of the 3 replicas of n-0 are in data centre "b", whose loss would stop it`
	if len(r.Findings) != 1 || r.Findings[0].Code != PoorSpread || r.Findings[0].Reason != want || !r.Ready {
		t.Errorf("got %+v", r)
	}
}
