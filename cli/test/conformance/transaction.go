package conformance

import (
	"bytes"
	"testing"
)

// RunTransactions runs RunBrief's cases and random part with each line in its own transaction on
// both sides. The replies inside EXEC must be equal, and so must errors on queueing. Blocking
// commands don't block in a transaction.
func RunTransactions(t *testing.T, ours, oracle Target, seed uint64) {
	ours, oracle = transacted{t, ours}, transacted{t, oracle}
	t.Run("cases", func(t *testing.T) { allCases(t, ours, oracle) })
	t.Run("random", func(t *testing.T) { random(t, ours, oracle, seed, 1) })
}

// transacted sends each command in its own transaction. It fails the test if the transaction itself
// fails.
type transacted struct {
	tb testing.TB
	Target
}

// Do implements Target. It returns the reply inside EXEC's. If the command wasn't queued, it
// returns that error, and EXEC must then answer EXECABORT.
func (t transacted) Do(args ...[]byte) []byte {
	if r := t.Target.Do([]byte("multi")); string(r) != "+OK\r\n" {
		t.tb.Errorf("MULTI: %q", r)
	}
	queued := t.Target.Do(args...)
	reply := t.Target.Do([]byte("exec"))
	if string(queued) != "+QUEUED\r\n" {
		if !bytes.HasPrefix(reply, []byte("-EXECABORT ")) {
			t.tb.Errorf("%.200q: %q, and then EXEC: %q", args, queued, reply)
		}
		return queued
	}
	inside, ok := bytes.CutPrefix(reply, []byte("*1\r\n"))
	if !ok {
		t.tb.Errorf("%.200q: EXEC: %.300q", args, reply)
	}
	return inside
}
