package robustness

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// History is the commands that clients sent, with their answers.
type History []porcupine.Operation

// never is the return time of a command without an answer.
const never = math.MaxInt64

// Recorder records one client's part of a history. Only that client's goroutine may use it.
type Recorder struct {
	Client int
	// Now never goes back. All clients of a history need the same clock.
	Now     func() int64
	history History
}

// History returns the commands recorded so far.
func (r *Recorder) History() History { return r.history }

// Do runs a command and records it. It leaves out reads with an unknown answer and commands that
// certainly weren't run, because they say nothing about the key.
func (r *Recorder) Do(in Input, run func(Input) (Output, error)) error {
	called := r.Now()
	out, err := run(in)
	returned := r.Now()
	if err != nil {
		return err
	}
	if out.Unknown {
		if in.Op == Get {
			return nil
		}
		returned = never
	}
	r.history = append(r.history, porcupine.Operation{ClientId: r.Client, Input: in, Output: out, Call: called, Return: returned})
	return nil
}

// byKey splits the history by key.
func (h History) byKey() map[string]History {
	keys := map[string]History{}
	for _, op := range h {
		key := op.Input.(Input).Key
		keys[key] = append(keys[key], op)
	}
	return keys
}

// CheckLinearizable checks every key's history. The error lists a history that isn't linearizable
// and names a drawing of it in dir. limit bounds the check of each key. Exceeding it is an error
// too.
func CheckLinearizable(h History, limit time.Duration, dir string) error {
	keys := h.byKey()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		ops := keys[key]
		result, info := porcupine.CheckOperationsVerbose(model, ops, limit)
		switch result {
		case porcupine.Ok:
			continue
		case porcupine.Unknown:
			return fmt.Errorf("key %s: %d operations, %d unknown: not decided within %v", key, len(ops), unknowns(ops), limit)
		}
		page := filepath.Join(dir, "history.html")
		if err := draw(info, page); err != nil {
			page = err.Error()
		}
		return fmt.Errorf("key %s isn't linearizable: %d operations, %d unknown, drawn in %s:\n%s", key, len(ops), unknowns(ops), page, list(ops))
	}
	return nil
}

func draw(info porcupine.LinearizationInfo, page string) error {
	f, err := os.Create(page)
	if err != nil {
		return err
	}
	defer f.Close()
	return porcupine.Visualize(model, info, f)
}

func unknowns(h History) (n int) {
	for _, op := range h {
		if op.Output.(Output).Unknown {
			n++
		}
	}
	return n
}

// shown is the number of operations that the list of a faulty history has at most.
const shown = 400

func list(h History) string {
	h = slices.Clone(h)
	slices.SortFunc(h, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	text := ""
	for _, op := range h[max(0, len(h)-shown):] {
		end := "…"
		if op.Return != never {
			end = time.Duration(op.Return).String()
		}
		text += fmt.Sprintf("  %v – %s client %d: %s\n", time.Duration(op.Call), end, op.ClientId, describe(op.Input.(Input), op.Output.(Output)))
	}
	return text
}
