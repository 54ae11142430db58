package switchover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/internal/failure"
)

// world records the effects of the fake steps: the steps that are done and not undone, and all
// calls.
type world struct {
	calls []string
	is    map[string]bool
	fails string // the step that fails
	lines []Line
}

// steps returns fake steps like those of a planned switch. Some only check, the others change
// something, and all but the last can be undone.
func (w *world) steps() []Step {
	plan := func(*Run) string { return "would" }
	change := func(name string) Step {
		return Step{
			Name: name, Title: name, Changes: true, Plan: plan,
			Do: func(_ context.Context, _ *Run) (string, error) {
				w.calls = append(w.calls, name)
				if w.fails == name {
					return "", errors.New("so it is")
				}
				w.is[name] = true
				return "did " + name, nil
			},
			Undo: func(context.Context, *Run) (string, error) {
				w.calls = append(w.calls, "un"+name)
				delete(w.is, name)
				return "undid " + name, nil
			},
		}
	}
	look := func(name string, dry bool) Step {
		s := change(name)
		s.Changes, s.Undo = false, nil
		if dry {
			s.Plan = nil
		}
		return s
	}
	last := change(stepOpen)
	last.Undo = nil
	return []Step{look(stepCheck, true), change(stepStop), look(stepCatchUp, false), look(stepVerify, false), change(stepFeed), change(stepReverse), last}
}

func newWorld() *world { return &world{is: map[string]bool{}} }

func (w *world) open(t *testing.T, file string, change func(*Options)) *Run {
	t.Helper()
	o := Options{File: file, Say: func(l Line) { w.lines = append(w.lines, l) }}
	if change != nil {
		change(&o)
	}
	r, _, err := open(t.Context(), o, &State{Format: stateFormat, Kind: kindPlanned, From: Party{Cluster: "dc-a"}, To: Party{Cluster: "dc-b"}}, w.steps())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// run carries out the steps and is killed after one of them.
func (w *world) run(t *testing.T, file, killedAfter string) error {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r := w.open(t, file, func(o *Options) {
		o.Say = func(l Line) {
			w.lines = append(w.lines, l)
			if l.State == Done && l.Step == killedAfter {
				cancel()
			}
		}
	})
	defer r.Close()
	return r.Do(ctx)
}

var order = []string{stepCheck, stepStop, stepCatchUp, stepVerify, stepFeed, stepReverse, stepOpen}

func TestOrder(t *testing.T) {
	w, file := newWorld(), filepath.Join(t.TempDir(), "state")
	if err := w.run(t, file, ""); err != nil || !slices.Equal(w.calls, order) {
		t.Fatalf("%v: %q", err, w.calls)
	}
	last := w.lines[len(w.lines)-1]
	if last.Step != "" || last.State != Finished {
		t.Errorf("%+v", last)
	}
}

// An interrupted switch is undone, and the next run begins anew.
func TestInterrupted(t *testing.T) {
	for _, after := range order[:len(order)-1] {
		w, file := newWorld(), filepath.Join(t.TempDir(), "state")
		if err := w.run(t, file, after); err == nil || w.is[stepStop] || w.is[stepFeed] || w.is[stepReverse] {
			t.Fatalf("after %s: %v, %v", after, err, w.is)
		}
		w.calls = nil
		if err := w.run(t, file, ""); err != nil || !slices.Equal(w.calls, order) {
			t.Errorf("after %s: once more: %v, %q", after, err, w.calls)
		}
	}
}

// dies carries out the steps in a process that dies after one of them.
func (w *world) dies(t *testing.T, file, after string) {
	t.Helper()
	r := w.open(t, file, func(o *Options) {
		o.Say = func(l Line) {
			if l.State == Done && l.Step == after {
				runtime.Goexit()
			}
		}
	})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer r.Close()
		_ = r.Do(t.Context())
	}()
	<-ended
}

// undone are the calls that undo a switch whose process died after a step. Clients come first.
var undone = map[string][]string{
	stepCheck: nil, stepStop: {"un" + stepStop}, stepVerify: {"un" + stepStop}, stepFeed: {"un" + stepStop, "un" + stepFeed}, stepReverse: {"un" + stepStop, "un" + stepFeed, "un" + stepReverse},
}

// If the process died, the next run undoes what it did, and begins anew.
func TestDied(t *testing.T) {
	for after, want := range undone {
		w, file := newWorld(), filepath.Join(t.TempDir(), "state")
		w.dies(t, file, after)
		w.calls = nil
		if err := w.run(t, file, ""); err != nil || !slices.Equal(w.calls, append(slices.Clone(want), order...)) {
			t.Errorf("after %s: %v, %q", after, err, w.calls)
		}
	}
}

// After a process died before the last step, an abort undoes what it did. After the last step, an
// abort undoes nothing.
func TestAbort(t *testing.T) {
	for after, want := range undone {
		w, file := newWorld(), filepath.Join(t.TempDir(), "state")
		w.dies(t, file, after)
		w.calls = nil
		r := w.open(t, file, nil)
		if err := r.Abort(t.Context()); err != nil || !slices.Equal(w.calls, want) {
			t.Errorf("after %s: %v, %q, want %q", after, err, w.calls, want)
		}
		r.Close()
	}
	w, file := newWorld(), filepath.Join(t.TempDir(), "state")
	_ = w.run(t, file, stepOpen)
	w.calls = nil
	if err := w.open(t, file, nil).Abort(t.Context()); failure.Of(err).Code != failure.Refused || len(w.calls) > 0 {
		t.Errorf("after it was opened: %v, %q", err, w.calls)
	}
}

// A switch is undone if a step fails, including that step.
func TestFailureIsUndone(t *testing.T) {
	w, file := newWorld(), filepath.Join(t.TempDir(), "state")
	w.fails = stepFeed
	f := failure.Of(w.run(t, file, ""))
	if !strings.Contains(f.Message, "step stop-feed: so it is") || !strings.Contains(f.Action, "Clients can write to dc-a again") {
		t.Errorf("%+v", f)
	}
	if want := append(slices.Clone(order[:5]), undone[stepFeed]...); !slices.Equal(w.calls, want) {
		t.Errorf("%q, want %q", w.calls, want)
	}
}

// If the outcome of the last step is unknown, the switch can only continue.
func TestLastStepFails(t *testing.T) {
	w, file := newWorld(), filepath.Join(t.TempDir(), "state")
	w.fails = stepOpen
	if f := failure.Of(w.run(t, file, "")); strings.Contains(f.Action, "--abort") || !strings.Contains(f.Action, "It is unknown whether") {
		t.Errorf("%+v", f)
	}
}

// A dry run changes nothing, not even on disk. It runs the steps that only check and don't depend
// on a change.
func TestDryRun(t *testing.T) {
	dir := t.TempDir()
	w := newWorld()
	r := w.open(t, filepath.Join(dir, "state"), func(o *Options) { o.DryRun = true })
	if err := r.Do(t.Context()); err != nil || !slices.Equal(w.calls, []string{stepCheck}) {
		t.Fatalf("%v: %q", err, w.calls)
	}
	if all, err := os.ReadDir(dir); err != nil || len(all) > 0 {
		t.Errorf("%v, %v", all, err)
	}
	var said []string
	for _, l := range w.lines {
		if l.State == Planned {
			said = append(said, l.Step)
		}
	}
	if !slices.Equal(said, order[1:]) {
		t.Errorf("%q", said)
	}
	_ = w.run(t, filepath.Join(dir, "state"), stepFeed)
	before, err := os.ReadFile(filepath.Join(dir, "state"))
	if err != nil {
		t.Fatal(err)
	}
	w.calls = nil
	r = w.open(t, filepath.Join(dir, "state"), func(o *Options) { o.DryRun = true })
	if err := r.Abort(t.Context()); err != nil || len(w.calls) > 0 {
		t.Errorf("%v, %q", err, w.calls)
	}
	if after, err := os.ReadFile(filepath.Join(dir, "state")); err != nil || string(after) != string(before) {
		t.Errorf("%v: the state was changed", err)
	}
}

func TestStateFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "state")
	w := newWorld()
	r := w.open(t, file, nil)
	fresh := func(from string) *State {
		return &State{Format: stateFormat, Kind: kindPlanned, From: Party{Cluster: from}, To: Party{Cluster: "dc-b"}}
	}
	if _, _, err := open(t.Context(), Options{File: file}, fresh("dc-a"), nil); failure.Of(err).Code != failure.Conflict {
		t.Errorf("two at once: %v", err)
	}
	if err := r.begin(stepStop); err != nil {
		t.Fatal(err)
	}
	r.Close()
	if _, err := os.Stat(file + ".lock"); err == nil {
		t.Error("the lock's file was left")
	}
	if _, _, err := open(t.Context(), Options{File: file}, fresh("dc-c"), nil); failure.Of(err).Code != failure.Invalid {
		t.Errorf("another switch's: %v", err)
	}
	if _, _, err := open(t.Context(), Options{File: file, Namespaces: []string{"other"}}, fresh("dc-a"), nil); failure.Of(err).Code != failure.Refused {
		t.Errorf("other namespaces: %v", err)
	}
	for i, content := range []string{"{", `{"format":2}`} {
		name := filepath.Join(dir, fmt.Sprint(i))
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := open(t.Context(), Options{File: name}, fresh("dc-a"), nil); failure.Of(err).Code != failure.Invalid {
			t.Errorf("%s: %v", content, err)
		}
	}
}
