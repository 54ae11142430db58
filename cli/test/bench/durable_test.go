package bench

import (
	"io"
	"strings"
	"testing"
	"time"
)

// Each pipeline of writes ends with WAITAOF, which counts neither as a request nor towards the rate.
func TestValkeyWaitsForItsDisks(t *testing.T) {
	o := &Options{Keys: 1000, Each: 1500 * time.Millisecond}
	for _, c := range []struct {
		replicas int
		command  string
		want     string
		share    float64
	}{
		{2, "SET", "-r 1000 --duration 2 --csv --precision 3 -- 16 SET k ; WAITAOF 1 1 0", 16.0 / 17},
		{2, "GET", "-r 1000 --duration 2 --csv --precision 3 -- 16 GET k", 1},
		{0, "SET", "-r 1000 --duration 2 --csv --precision 3 -- 16 SET k", 1},
	} {
		e := (&valkeyGroup{o: o, replicas: c.replicas}).entrance("v")
		args, share := e.arguments(operation{c.command, 1, []string{c.command, "k"}}, 16)
		if got := strings.Join(args, " "); got != "-c 50 "+c.want || share != c.share {
			t.Errorf("%d replicas: got %q and a share of %v, want %q and %v", c.replicas, got, share, c.want, c.share)
		}
	}
}

func TestMissingValkey(t *testing.T) {
	_, err := Run(t.Context(), Options{Dir: t.TempDir(), Only: []string{"valkey"}, Rounds: 1, Progress: io.Discard})
	if err == nil || !strings.Contains(err.Error(), "--valkey") {
		t.Errorf("got %v, want an error that names the flag", err)
	}
}
