package partition

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// TestSeveralKeysAreOneState: MGET reads its keys one by one, but never sees half of an MSET.
func TestSeveralKeysAreOneState(t *testing.T) {
	// Not in parallel with other tests: its goroutines have to run at the same time.
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("mset", "a", "0", "b", "0")
		leader := c.leader()
		testkit.Eventually(t, "the leader has a lease", func() bool { return leader.replica.Read(request("get", "a")) })
		stop, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				value := string(rune('a' + n%26))
				leader.submit(request("mset", "a", value, "b", value))
			}
		}()
		for range testkit.Rounds(t, 100_000) {
			req := request("mget", "a", "b")
			if !leader.replica.Read(req) {
				t.Error("the lease has ended, and the clock stands still")
				break
			}
			lines := strings.Split(string(req.Reply.Buf), "\r\n")
			if req.Outcome != command.Answered || len(lines) != 6 || lines[2] != lines[4] {
				t.Errorf("%q", req.Reply.Buf)
				break
			}
		}
		close(stop)
		<-done
	})
}
