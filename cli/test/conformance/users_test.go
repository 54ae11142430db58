package conformance

import (
	"os"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/faults"
)

// TestTranscriptsOfUsers sends ACL commands to a node, and wants the recorded replies of a current Redis.
// Debian's Redis 7.0 describes users differently than 7.2 and later releases.
func TestTranscriptsOfUsers(t *testing.T) {
	const name = "testdata/users.txt"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if *recording {
		lines = record(t, name, lines)
	}
	faults.Run(t, faults.Options{Nodes: 1, NoDriver: true}, func(c *faults.Cluster) {
		conn, err := c.Host.Dial(c.T.Context(), c.Nodes[0].RedisAddress())
		c.Must(err)
		replay(c.T, Over(c.T, conn), lines)
	})
}
