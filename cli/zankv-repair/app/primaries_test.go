package app

import (
	"cmp"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver/console"
)

// linked starts dc-a and its standby dc-b with syncers in both directions. stop ends the one from dc-a.
func linked(t *testing.T) (a, b *pairtest.Side, stop func()) {
	t.Helper()
	w := pairtest.New(t)
	pairtest.Adopt(t, w.B, w.A)
	pairtest.Carry(t, w.B, w.A)
	return w.A, w.B, pairtest.Carry(t, w.A, w.B)
}

// elsewhere returns the flag for a state file that no other run has seen.
func elsewhere(t *testing.T) string { return " --state " + filepath.Join(t.TempDir(), "state.json") }

func switching(from, to *pairtest.Side) string {
	return "switchover --from " + from.GRPC + " --to " + to.GRPC
}

// killedBefore sends the calls of a planned switch of some namespaces, like a run that dies before an action.
func killedBefore(t *testing.T, from, to *pairtest.Side, action primaries.Action, names ...string) {
	t.Helper()
	for _, name := range names {
		testkit.Await(t, "the calls of a switch", func() error {
			a, err := from.Peer.Sides(pairtest.Context(t), []string{name}, 0)
			b, unread := to.Peer.Sides(pairtest.Context(t), []string{name}, 0)
			if err = cmp.Or(err, unread); err != nil {
				return err
			}
			s, at := primaries.Next(a[name], b[name], primaries.Intent{Switch: "killed", Nodes: []string{to.GRPC}}),
				from
			if s.Action == action {
				return nil
			} else if s.Action == primaries.Accept {
				at = to
			}
			_, err = at.Peer.Switch(pairtest.Context(t), map[string]nodeapi.Switch{name: {Call: s.Call}})
			return cmp.Or(err, fmt.Errorf("the step was %+v", s))
		})
	}
}

func wantOpen(t *testing.T, open *pairtest.Side, closed ...*pairtest.Side) {
	t.Helper()
	if open != nil && pairtest.ClosedTo(t, open) {
		t.Fatalf("%s is closed", open.ID)
	}
	for _, s := range closed {
		if !pairtest.ClosedTo(t, s) {
			t.Fatalf("%s is open", s.ID)
		}
	}
}

func wantExit(t *testing.T, line string, code int, words string) {
	t.Helper()
	if r := command(t, line); r.code != code || !strings.Contains(r.stdout+r.stderr, words) {
		t.Fatalf("%s: want exit code %d and %q, got %+v", line, code, words, r)
	}
}

// troubled returns the verdict of status on the namespace default, which must have a problem. doctor and the
// console's doctor in a cluster must report the same.
func troubled(t *testing.T, problem string, in *pairtest.Side, others ...*pairtest.Side) primaries.Verdict {
	t.Helper()
	nodes := in.GRPC
	for _, s := range others {
		nodes += "," + s.GRPC
	}
	var v primaries.Verdict
	awaitStatus(t, "--clusters "+nodes, 1, func(s *status.Standing) bool {
		v = s.Namespaces[slices.IndexFunc(s.Namespaces,
			func(v primaries.Verdict) bool { return v.Namespace == "default" })]
		return strings.Contains(v.Problem, problem)
	})
	testkit.Await(t, "doctor in "+in.ID, func() error {
		report, err := doctor.Exam{Nodes: []string{in.GRPC}}.Run(pairtest.Context(t))
		if !slices.ContainsFunc(report.Findings,
			func(f doctor.Finding) bool { return f.Reason == v.Problem && !f.Note }) {
			return fmt.Errorf("%+v, %v", report, err)
		}
		problems, err := doctor.ForConsole{}.WithPeers(pairtest.Context(t), nil).Problems(pairtest.Context(t), []string{in.GRPC}, nil)
		if !slices.ContainsFunc(problems, func(p console.Problem) bool { return p.Reason == v.Problem && p.Serious }) {
			return fmt.Errorf("the console has %+v, %v", problems, err)
		}
		return nil
	})
	return v
}

// follow runs a command that status has printed, on another machine.
func follow(t *testing.T, line string) {
	t.Helper()
	switch words, ours := strings.CutPrefix(line, "zankv-repair "); {
	case !ours:
		curl(t, line)
	case strings.HasPrefix(words, "close"):
		must(t, words)
	default:
		wantExit(t, words+elsewhere(t), 0, "")
	}
}

// Whoever finds a switch under way can undo or finish it with the commands of status.
func TestStatusNamesTheNextCommand(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	a, b, _ := linked(t)
	do(t, a, "set k 1")
	killedBefore(t, a, b, primaries.Commit, "default")
	v := troubled(t, "the switchover from dc-a to dc-b isn't finished", a) // which finds dc-b by the record
	wantExit(t, "status --clusters "+a.GRPC, 1, "  undo: "+v.Undo+"\n")
	follow(t, v.Undo)
	wantOpen(t, a, b)
	wantExit(t, switching(a, b)+elsewhere(t)+" --abort", 4, "nothing to undo")

	do(t, a, "set k 2")
	killedBefore(t, a, b, primaries.Accept, "default")
	if v = troubled(t, "isn't finished", b, a); v.Undo != "" || !v.Switch.Committed {
		t.Errorf("after the commit: %+v", v)
	}
	wantExit(t, switching(a, b)+elsewhere(t)+" --abort --force", 3, "dc-a has handed over")
	wantExit(t, switching(b, a)+elsewhere(t), 3, v.Next)
	wantOpen(t, nil, a, b)
	follow(t, v.Next)
	if wantOpen(t, b, a); do(t, b, "get k") != "2" {
		t.Error("the last write is missing")
	}
	awaitStatus(t, "--clusters "+a.GRPC+","+b.GRPC, 0, func(s *status.Standing) bool {
		return reflect.DeepEqual(s.Namespaces,
			[]primaries.Verdict{{Namespace: "default", Primary: "dc-b", Open: []string{"dc-b"}}})
	})

	b.SetClosed(t, true)
	wantExit(t, switching(a, b)+elsewhere(t), 3, "dc-a is a standby")
	follow(t, troubled(t, "dc-b was open last", a, b).Next)
	wantOpen(t, b, a)
}

// A run that was killed is repeated after others have gone on. Its state file decides nothing.
func TestRepeatedRunFollowsTheClusters(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, _ := linked(t)
		mine := elsewhere(t)
		wantExit(t, switching(a, b)+mine, 0, "clients can write to dc-b")
		wantExit(t, switching(a, b)+mine+" --abort", 3, "clients can already write to dc-b")
		wantExit(t, switching(b, a)+elsewhere(t), 0, "clients can write to dc-a")

		killedBefore(t, a, b, primaries.Commit, "default")
		wantExit(t, switching(a, b)+mine, 0, "stop-writes  undone")
		wantOpen(t, b, a)
		wantExit(t, switching(a, b)+elsewhere(t), 0, "it was done before")
		wantOpen(t, b, a)
	})
}

// The primary is cut off during a switch, and a failover follows. Nothing reopens it.
func TestAbortAfterFailover(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		killedBefore(t, w.A, w.B, primaries.Commit, "default")
		wantExit(t, "failover --from-nodes 127.0.0.1:1 --to "+w.B.GRPC+elsewhere(t), 0, "clients can write to dc-b")
		wantExit(t, "switchover --abort --from "+w.A.GRPC+" --to 127.0.0.1:1"+elsewhere(t), 3,
			"dc-b doesn't answer, and may be open")
		wantExit(t, switching(w.A, w.B)+elsewhere(t)+" --abort --force", 3, "clients can already write to dc-b")
		wantOpen(t, w.B, w.A)
		awaitStatus(t, "--clusters "+w.B.GRPC+","+w.A.GRPC, 1, func(s *status.Standing) bool { // dc-b has no link
			return s.Namespaces[0].Primary == "dc-b" && s.Namespaces[0].Switch == nil
		})
	})
}

// After a failover that the old primary hasn't heard of, status reports both, until it is closed or the
// operator asks for active-active.
func TestTwoPrimaries(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		pairtest.Carry(t, w.A, w.B)
		wantExit(t, "failover --force --from-nodes 127.0.0.1:1 --to "+w.B.GRPC+elsewhere(t), 0, "clients can write to dc-b")
		v := troubled(t, "clients can write to both dc-b and dc-a", w.A, w.B)
		wantExit(t, switching(w.A, w.B)+elsewhere(t)+" --force", 3, v.Next)
		follow(t, v.Next)
		wantOpen(t, w.B, w.A)

		pairtest.Carry(t, w.B, w.A)
		w.A.SetClosed(t, false)
		both := "--clusters " + w.A.GRPC + "," + w.B.GRPC
		awaitStatus(t, both, 0, func(s *status.Standing) bool {
			return strings.Contains(s.Namespaces[0].Warning,
				"opened by hand")
		})
		w.B.SetClosed(t, false)
		awaitStatus(t, both, 0, func(s *status.Standing) bool {
			return s.Namespaces[0].Warning == "" &&
				len(s.Namespaces[0].Open) == 2
		})
	})
}

// A link without --settings brings the news of a failover, too. With --force, the tool closes the old primary.
func TestOldPrimaryIsClosed(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, _ := linked(t)
		wantExit(t, "failover --force --from-nodes 127.0.0.1:1 --to "+b.GRPC+elsewhere(t), 0, "")
		testkit.Eventually(t, "dc-a closes", func() bool { return pairtest.ClosedTo(t, a) })

		w := pairtest.New(t)
		wantExit(t, "failover --force --from-nodes "+w.A.GRPC+" --to "+w.B.GRPC+elsewhere(t), 0, "")
		wantOpen(t, w.B, w.A)
	})
}

func TestSwitchoverFromAStandby(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		c, a, b := three(t)
		pairtest.Carry(t, c, a)
		pairtest.Carry(t, c, b)
		pairtest.Carry(t, a, b)
		pairtest.AllArrives(t, c, b)
		pairtest.AllArrives(t, c, a)
		wantExit(t, switching(a, b)+elsewhere(t), 3, "the primary may be "+c.ID)
		pairtest.Carry(t, a, c)
		testkit.Eventually(t, "the refusal names the primary", func() bool {
			r := command(t, switching(a, b)+elsewhere(t)+" --force --dry-run")
			return r.code == 3 && strings.Contains(r.stderr, "the primary is "+c.ID)
		})
		wantOpen(t, c, a, b)
	})
}

// Keys that expire within seconds count as absent in a comparison. The switch waits for them all the same.
func TestShortLivedKeysArrive(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, stop := linked(t)
		pairtest.AllArrives(t, a, b)
		waited := false
		err := switchover.Planned(pairtest.Context(t), switchover.Options{
			From: a.Peer, To: b.Peer, File: filepath.Join(t.TempDir(), "state"), MaxLag: time.Minute,
			Say: func(l switchover.Line) {
				switch {
				case l.Step == "check" && l.State == switchover.Done:
					stop()
					do(t, a, "set lock first ex 4")
				case l.Step == "catch-up" && strings.Contains(l.Message, " left") && !waited:
					waited = true
					pairtest.Carry(t, a, b)
				}
			},
		})
		if err != nil || !waited {
			t.Errorf("waited for the lock: %v, %v", waited, err)
		}
	})
}

// Once one namespace is committed, the others of the same switch can only follow it.
func TestSeveralNamespacesGoForward(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
		a2, b2 := a.WithNamespace(t, "billing", ""), b.WithNamespace(t, "billing", "")
		must(t, "close --nodes "+b.GRPC)
		pairtest.Carry(t, a, b)
		pairtest.MustSet(t, a2, "k", "1")
		pairtest.Arrives(t, b2, "k", "1")
		pairtest.AllArrives(t, a, b)
		killedBefore(t, a, b, primaries.Commit, "default")
		killedBefore(t, a, b, primaries.Accept, "billing")
		v := troubled(t, "isn't finished", a, b)
		wantExit(t, switching(a, b)+elsewhere(t)+" --abort", 3, v.Next)
		wantExit(t, strings.TrimPrefix(v.Next, "zankv-repair ")+elsewhere(t), 0, "check        skipped")
		wantOpen(t, b, a)
		wantOpen(t, b2, a2)
	})
}
