package resp

import (
	"testing"

	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// TestStreamsCarryLibrariesOnce checks that both ends of a stream forget the same libraries.
func TestStreamsCarryLibrariesOnce(t *testing.T) {
	var sender, receiver carried
	dump := make([]byte, mostCarried/2)
	for i, step := range []struct {
		digest string
		size   int
		sent   bool
	}{
		{"a", 10, true}, {"a", 10, false}, {"b", len(dump), true}, {"a", 10, false},
		{"c", len(dump), true}, {"a", 10, true}, {"c", len(dump), false}, {"b", len(dump), true},
	} {
		l := &forwardpb.Lane{LibrariesDigest: []byte(step.digest), Libraries: dump[:step.size]}
		sender.omit(&forwardpb.Request{Lanes: []*forwardpb.Lane{l}})
		if sent := len(l.Libraries) > 0; sent != step.sent {
			t.Errorf("step %d: sent is %t", i, sent)
		}
		if receiver.restore(l); len(l.Libraries) != step.size {
			t.Errorf("step %d: the receiver has %d bytes, want %d", i, len(l.Libraries), step.size)
		}
	}
}
