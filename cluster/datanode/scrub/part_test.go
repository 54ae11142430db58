//zankv:test system
package scrub

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store"
)

// TestVerdict gives each voter a letter: its sum, - for no answer, or h, p and v for the sum b of
// another history, position or version. Node 1 leads.
func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		voters string
		keep   meta.NodeID
		want   string // the right group, whether replicas differ, the number of absent ones
	}{
		{"a", 0, "[1] false 0"},
		{"aaa", 0, "[1 2 3] false 0"},
		{"aab", 0, "[1 2] true 0"},
		{"baa", 0, "[2 3] true 0"},
		{"ab", 0, "[] true 0"},
		{"abc", 0, "[] true 0"},
		{"ab-", 0, "[] true 1"},
		{"aabb", 0, "[] true 0"},
		{"aab--", 0, "[] true 2"},
		{"aaab-", 0, "[1 2 3] true 1"},
		{"a--", 0, "[] false 2"},
		{"aah", 0, "[1 2] false 1"},
		{"app", 0, "[] false 2"},
		{"avv", 0, "[] false 2"},
		{"ab", 2, "[2] true 0"},
		{"aab", 3, "[3] true 0"},
		{"ab-", 3, "[] true 1"},
	} {
		o := &outcome{answers: map[meta.NodeID]*answer{}, absent: map[meta.NodeID]error{}}
		for i, letter := range c.voters {
			node, a := meta.NodeID(i+1), &answer{Part: store.Part{Sum: store.Sum{Lo: 'b'}}}
			switch letter {
			case '-':
				o.absent[node] = errSilent
				continue
			case 'h':
				a.History++
			case 'p':
				a.Position.Index++
			case 'v':
				a.Version++
			default:
				a.Sum.Lo = uint64(letter)
			}
			o.answers[node] = a
		}
		o.sort(1)
		if got := fmt.Sprint(o.right(len(c.voters), c.keep), o.differs(), len(o.absent)); got != c.want {
			t.Errorf("%s, keep %d: got %s, want %s", c.voters, c.keep, got, c.want)
		}
	}
}

func TestNodeWithoutTheRouteIsOfAnotherRelease(t *testing.T) {
	old := httptest.NewServer(http.NewServeMux())
	defer old.Close()
	s := &Scrubber{opts: Options{Peers: old.Client()}}
	s.opts.Address = func(meta.NodeID) string { return old.Listener.Addr().String() }
	if err := s.post(t.Context(), 2, "default-0", &request{}, new(answer)); !errors.Is(err, errRelease) {
		t.Errorf("got %v, want %v", err, errRelease)
	}
}
