package primaries

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/partition/primacy"
)

func TestVerdictQuotesRecordedAddresses(t *testing.T) {
	a := &primacy.Side{Cluster: "a", Recorded: true, Partitions: []primacy.Part{{}}}
	a.State = primacy.Leaving
	a.Switch = &primacy.Switch{ID: "1", Nodes: []string{"[::1]:2", "$HOST:2"}}
	a.Switch.To.Cluster = "b"
	v := Judge(map[string][]Cluster{"n": {{Side: a, Nodes: "a:1"}}})[0]
	if want := "--from a:1 --to '[::1]:2,$HOST:2' "; !strings.Contains(v.Next, want) {
		t.Errorf("got %+v, want %s in the next command", v, want)
	}
}
