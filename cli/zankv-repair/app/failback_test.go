package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
)

// failedOver is a pair after a failover to dc-b. dc-a is still open, as if it were cut off, and no link runs.
type failedOver struct {
	*pairtest.Pair
	dir string
}

// failOver runs the commands in shared before the links stop, and those in unsent afterwards.
func failOver(t *testing.T, shared, unsent string) *failedOver {
	w := &failedOver{pairtest.New(t), filepath.Join(t.TempDir(), "saved")}
	pairtest.Adopt(t, w.B, w.A)
	there, back := pairtest.Carry(t, w.A, w.B), pairtest.Carry(t, w.B, w.A)
	doAll(t, w.A, shared)
	pairtest.AllArrives(t, w.A, w.B)
	there()
	back()
	doAll(t, w.A, unsent)
	must(t, "failover --force --to "+w.B.GRPC+" --from-nodes 127.0.0.1:1 --state "+t.TempDir()+"/state")
	return w
}

func doAll(t *testing.T, s *pairtest.Side, commands string) {
	t.Helper()
	for words := range strings.SplitSeq(commands, ";") {
		if words != "" {
			do(t, s, words)
		}
	}
}

func (w *failedOver) link(t *testing.T) {
	pairtest.Carry(t, w.A, w.B)
	pairtest.Carry(t, w.B, w.A)
}

// failback runs the command, which must exit with a code. It returns the keys, flags and files of its lines by state.
func (w *failedOver) failback(t *testing.T, code int, flags string) (map[string][]string, string) {
	t.Helper()
	r := command(t, fmt.Sprintf("failback --timeout 2m --json --from %s --to %s --dir %s --state %[3]s.json %s",
		w.B.GRPC, w.A.GRPC, w.dir, flags))
	if r.code != code {
		t.Fatalf("failback %s: exit code %d, want %d:\n%s%s", flags, r.code, code, r.stdout, r.stderr)
	}
	said := map[string][]string{}
	for line := range strings.Lines(r.stdout) {
		var l struct{ State, Key, Flag, File string }
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		if named := l.Key + l.Flag + l.File; named != "" {
			said[l.State] = append(said[l.State], named)
		}
	}
	return said, r.stdout + r.stderr
}

// untilItWaits runs the command, and interrupts it when it asks for a syncer. It returns the output.
func (w *failedOver) untilItWaits(t *testing.T, flags string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(pairtest.Context(t))
	defer cancel()
	out := &interrupter{at: "no link runs", cancel: cancel}
	line := fmt.Sprintf("zankv-repair failback --timeout 2m --json --from %s --to %s --dir %s %s",
		w.B.GRPC, w.A.GRPC, w.dir, flags)
	if program.Run(ctx, New(strings.NewReader(""), out, out), strings.Fields(line)); ctx.Err() == nil {
		t.Fatalf("it didn't wait for a syncer:\n%s", out.text)
	}
	return out.text
}

// interrupter collects output, and cancels when a text appears.
type interrupter struct {
	at, text string
	cancel   func()
}

func (i *interrupter) Write(p []byte) (int, error) {
	if i.text += string(p); strings.Contains(i.text, i.at) {
		i.cancel()
	}
	return len(p), nil
}

func wantNamed(t *testing.T, said map[string][]string, state, want string) {
	t.Helper()
	if got := strings.Join(said[state], " "); got != want {
		t.Errorf("%s: got %q, want %q", state, got, want)
	}
}

// wantInBoth checks the replies to some commands.
func (w *failedOver) wantInBoth(t *testing.T, replies map[string]string) {
	t.Helper()
	for _, s := range []*pairtest.Side{w.A, w.B} {
		for words, want := range replies {
			if got := do(t, s, words); got != want {
				t.Errorf("%s in %s: got %s, want %s", words, s.ID, got, want)
			}
		}
	}
}

// dc-a dies with unsent writes. Its queue diverges while the application keeps pushing to dc-b's.
func TestFailback(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "rpush jobs first; rpush gone first; set older 0",
			"rpush jobs unsent; rpush gone unsent; set older a; set only a")
		doAll(t, w.B, "set older b; del gone")
		stop := pushing(t, w.B, "jobs")

		said, text := w.failback(t, 0, "--dry-run")
		wantNamed(t, said, "unsent", "gone jobs older only")
		if _, err := os.Stat(w.dir); err == nil || pairtest.ClosedTo(t, w.A) {
			t.Errorf("the dry run has written files, or closed dc-a:\n%s", text)
		}

		text = w.untilItWaits(t, "")
		if !strings.Contains(text, "zankv-cdc sync --source "+w.A.GRPC+" --target "+w.B.GRPC) ||
			!pairtest.ClosedTo(t, w.A) {
			t.Errorf("it doesn't close dc-a, and name the missing syncer:\n%s", text)
		}
		exports, _ := filepath.Glob(w.dir + "/*.jsonl")
		if r := command(t, "loss --by-key --survivor "+w.B.GRPC+" --file "+strings.Join(exports,
			" ")); !strings.Contains(r.stdout, `"only"  string, 1 write`) {
			t.Errorf("the export: %+v", r)
		}

		w.link(t)
		said, _ = w.failback(t, 3, "")
		wantNamed(t, said, "question", "--diverged")
		wantNamed(t, said, "diverged", "jobs")
		w.failback(t, 0, "--diverged dc-b")
		pushed := stop()
		if pairtest.ClosedTo(t, w.A) || !pairtest.ClosedTo(t, w.B) {
			t.Error("the clients weren't switched back")
		}
		w.wantInBoth(t, map[string]string{"llen jobs": fmt.Sprint(1 + pushed), "mget older only": "[b a]",
			"exists gone": "0"})
		lines := strings.Split(strings.TrimSpace(command(t, "apply --print "+w.dir+"/default.undo").stdout), "\n")
		if slices.Sort(lines); fmt.Sprint(lines) != `[RPUSH "gone" "first" RPUSH "gone" "unsent" RPUSH "jobs" "unsent"]` {
			t.Errorf("the saved entries are %q", lines)
		}
		if _, text := w.failback(t, 0, ""); !strings.Contains(text, "it was done") {
			t.Errorf("repeated:\n%s", text)
		}
		w.failback(t, 3, "--standby")
	})
}

// dc-a is cut off, and its clients write later than those of dc-b.
func TestFailbackAsksAboutLaterWrites(t *testing.T) {
	t.Parallel()
	for winner, want := range map[string]map[string]string{
		"dc-b": {"mget string removed": "[b <nil>]", "hgetall field": "[f b]", "hgetall whole": "[early b late b]",
			"pttl expiry": "-1"},
		"dc-a": {"mget string removed": "[a a]", "hgetall field": "[f a]", "hgetall whole": "[late b]",
			"pexpiretime expiry": "4102444800000"},
	} {
		t.Run(winner, func(t *testing.T) {
			t.Parallel()
			pairtest.Bubble(t, func(t *testing.T) {
				w := failOver(t, "set removed 0; set expiry 0; hset before f 0", "del before")
				doAll(t, w.B, "set string b; hset field f b; hset whole early b; del removed; set expiry b; hset apart f b; hset before g b")
				doAll(t, w.A, "set string a; hset field f a; set whole a; set removed a; pexpireat expiry 4102444800000; hset apart g a; set covered a")
				doAll(t, w.B, "hset other f b; set covered b")
				do(t, w.A, "del whole")
				do(t, w.B, "hset whole late b")

				said, _ := w.failback(t, 3, "--standby")
				wantNamed(t, said, "question", "--contested")
				wantNamed(t, said, "contested", "expiry field removed string whole")
				w.link(t) // somebody starts the syncers, while the question is open
				pairtest.AllArrives(t, w.B, w.A)
				said, _ = w.failback(t, 3, "--standby")
				if len(said["contested"]) != 5 || do(t, w.B, "get string") != "b" {
					t.Fatalf("the link has delivered without an answer: %v", said)
				}

				w.failback(t, 0, "--standby --contested "+winner)
				w.wantInBoth(t, want)
				w.wantInBoth(t, map[string]string{"hgetall apart": "[f b g a]", "get covered": "b",
					"hgetall before": "[g b]"})
				if !pairtest.ClosedTo(t, w.A) {
					t.Error("the standby is open")
				}
				command(t, "apply --no-confirm "+w.dir+"/default.undo")
				if got := "dc-" + do(t, w.B, "get string"); got == winner {
					t.Error("the undo file doesn't bring the loser back")
				}
			})
		})
	}
}

// A write of the whole key also replaces the expiry, which may be all that dc-b's clients have changed.
func TestFailbackAsksAboutAnExpiry(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	w := failOver(t, "set booked 0 ex 9000; set again 0 ex 9000", "")
	doAll(t, w.B, "persist booked; persist again")
	doAll(t, w.A, "set booked a ex 9000; set again a ex 9000")
	do(t, w.B, "set again b")
	said, _ := w.failback(t, 3, "--standby")
	wantNamed(t, said, "contested", "booked")
	w.link(t)
	w.failback(t, 0, "--standby --contested dc-b")
	w.wantInBoth(t, map[string]string{"mget booked again": "[0 b]", "pttl booked": "-1"})
}

func TestFailbackNamesALinkThatRan(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "", "")
		do(t, w.B, "set k b")
		do(t, w.A, "set k a")
		w.link(t)
		pairtest.Arrives(t, w.B, "k", "a")
		if _, text := w.failback(t, 0, "--standby"); !strings.Contains(text, "They overwrote 1 write of dc-b") {
			t.Error(text)
		}
	})
}

// No link has told either cluster whether it carries users, as after a rebuild. The new primary must not lack them.
func TestFailbackAdvisesToCarryUsers(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := &failedOver{pairtest.New(t), filepath.Join(t.TempDir(), "saved")}
		must(t, "failover --force --to "+w.B.GRPC+" --from-nodes 127.0.0.1:1 --state "+t.TempDir()+"/state")
		if _, text := w.failback(t, 0, "--dry-run"); !strings.Contains(text, w.A.GRPC+" --namespace default --settings`") {
			t.Error(text)
		}
	})
}

func TestFailbackRefuses(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "", "")
		swapped := &failedOver{&pairtest.Pair{A: w.B, B: w.A}, w.dir}
		if _, text := swapped.failback(t, 3, ""); !strings.Contains(text, "dc-b was opened later") ||
			pairtest.ClosedTo(t, w.B) {
			t.Error(text)
		}
		w.failback(t, 2, "--diverged dc-c")
		w.failback(t, 4, "--namespace shop")
		w.A.WithNamespace(t, "shop", "")
		said, _ := w.failback(t, 3, "")
		wantNamed(t, said, "question", "--namespace")
		w.link(t)
		w.failback(t, 0, "--namespace default --standby")
	})
}

// The new dc-a has a new log, and a client has written to it before it was closed.
func TestFailbackToARebuiltCluster(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "set old 0", "")
		do(t, w.B, "set k b")
		w.A.Stop()
		w.A = pairtest.NewSide(t, "dc-a", 2)
		doAll(t, w.A, "set k stray; set new stray")
		said, _ := w.failback(t, 3, "")
		wantNamed(t, said, "question", "--rebuilt --contested")
		said, _ = w.failback(t, 3, "--rebuilt")
		wantNamed(t, said, "contested", "k")
		w.untilItWaits(t, "--rebuilt --contested dc-b")
		service, err := admin.Dial([]string{w.B.GRPC})
		if err == nil { // the changefeed has the old address
			err = errors.Join(service.Remove(pairtest.Context(t), "sync-default-to-dc-a"), service.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		w.link(t)
		w.failback(t, 0, "--rebuilt --standby")
		w.wantInBoth(t, map[string]string{"mget old k new": "[0 b stray]"})
	})
}
