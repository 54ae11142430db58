package resp

import (
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// The look ahead ends at another command, and at one that is incomplete or malformed.
func TestPipelinedReadsArePrefetched(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, oneNamespace(1)).nodes[0]
		keys := make(chan string, 100)
		n.replicas["default"][0].prefetched = keys
		c := n.dial(NamespacePort)
		c.send(encode("GET", "a") + encode("GET", "b") + encode("GET", "c") + encode("ECHO", "x") +
			encode("GET", "d") + encode("GET", "e") + encode("GET") + encode("GET", "f") + "*2\r\n$3\r\nGET\r\n$1\r\n")
		for range 8 {
			c.reply()
		}
		c.send("g\r\n")
		if got := c.reply(); got != "$-1\r\n" {
			t.Errorf("the command that came in two pieces: %q", got)
		}
		var got []string
		for len(keys) > 0 {
			got = append(got, <-keys)
		}
		if want := []string{"b", "c", "e"}; !slices.Equal(got, want) {
			t.Errorf("prefetched %q, want %q", got, want)
		}
	})
}
