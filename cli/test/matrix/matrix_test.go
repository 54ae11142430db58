package matrix

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	_ "github.com/zankv/zankv/replay" // registers its sink
)

// path is a column of the matrix.
type path struct {
	name string
	// run sends the trip's kinds along the path, and returns a function that reads the far end.
	run func(*trip) end
	// shares says that the path only reads from its source, so others can use the same one.
	shares bool
	// continues says that the path goes on by itself when its source grows.
	continues bool
	// keysOnly says that the path is the change stream, whose records are about keys. It warns of libraries.
	keysOnly bool
	// noIndexes says that the path is Redis's replication, which leaves the definitions of indexes out.
	noIndexes bool
	// schemes are those of the sink that the path stands for.
	schemes []string
	// refuses has, for each kind that isn't carried, a part of the message that says so.
	refuses map[string]string
	// lacks are the kinds that the path's source can't hold.
	lacks []string
}

// end reads the far end of a path. It is repeated until it gives the source's content, since many
// paths are asynchronous.
type end func() (content, error)

// carried returns the kinds that the path neither refuses nor lacks.
func (p *path) carried(kinds []kind) []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool {
		return p.refuses[k.name] != "" || slices.Contains(p.lacks, k.name)
	})
}

// pathsAtOnce bounds the paths with clusters of their own that run at the same time.
const pathsAtOnce = 5

func TestMatrix(t *testing.T) {
	testkit.NeedsProcess(t)
	w := newWorld(t)
	w.run(t, paths, kinds, false)
	t.Run("across a growth", func(t *testing.T) {
		w.run(t, slices.DeleteFunc(slices.Clone(paths), func(p path) bool { return !p.continues }), kinds, true)
	})
	t.Run("midway", w.removeMidway)
}

// run sends kinds along paths. With grows, the shared source gets its second partition between the phases.
func (w *world) run(t *testing.T, paths []path, kinds []kind, grows bool) {
	var all sync.WaitGroup
	shared := w.newStory(t, w.cluster(t, "dc-a", map[bool]int{false: 2, true: 1}[grows], policy(kinds)...), kinds)
	if grows {
		shared.between = func() error { return w.grow(t.Context(), shared.cluster, 2) }
	}
	turns := make(chan struct{}, pathsAtOnce)
	shared.pending.Add(1) // until all paths have begun
	for _, p := range paths {
		shares := p.shares && len(p.refuses) == 0
		ready := func() {}
		if shares {
			shared.pending.Add(1)
			ready = sync.OnceFunc(shared.pending.Done)
		}
		all.Go(func() {
			defer ready() // the path may fail, or -run may leave it out
			t.Run(p.name, func(t *testing.T) {
				tr := &trip{T: t, world: w, kinds: p.carried(kinds), ready: ready, keysOnly: p.keysOnly}
				tr.noIndexes = p.noIndexes
				if shares {
					tr.story = shared
				} else {
					turns <- struct{}{}
					defer func() { <-turns }()
				}
				far := p.run(tr)
				tr.reaches(far, tr.story.after)
				for _, k := range kinds {
					if text := p.refuses[k.name]; text != "" {
						t.Run(k.name, func(t *testing.T) {
							(&trip{T: t, world: w, kinds: []kind{k}, ready: ready, refusal: text}).checkRefused(&p)
						})
					}
				}
			})
		})
	}
	shared.pending.Done()
	all.Wait()
}

// checkRefused runs a path that has to refuse the trip's only kind.
func (tr *trip) checkRefused(p *path) {
	defer func() {
		if r := recover(); r != nil && r != errRefused {
			panic(r)
		}
	}()
	p.run(tr)
	tr.Errorf("no program has failed and said %q", tr.refusal)
}

// A new type or sink needs its row or column.
func TestMatrixIsComplete(t *testing.T) {
	for number := range 256 {
		stored := event.Type(number)
		if stored.WriteOp() != 0 || stored.OneValue() {
			if !slices.ContainsFunc(kinds, func(k kind) bool { return k.stored == stored }) {
				t.Errorf("no kind stands for the type %s", stored)
			}
		}
	}
	sinks := sink.All(registry.Options{})
	defer sinks.Close()
	for scheme := range sinks.Open {
		if !slices.ContainsFunc(paths, func(p path) bool { return slices.Contains(p.schemes, scheme) }) {
			t.Errorf("no path stands for the sink %s://", scheme)
		}
	}
}

// The manual lists the paths that refuse or leave out a kind, with those kinds, and no other paths.
func TestManualShowsRefusals(t *testing.T) {
	want := map[string]string{}
	for _, p := range paths {
		var refused []string
		for _, k := range kinds {
			if p.refuses[k.name] != "" {
				refused = append(refused, k.name)
			}
		}
		omitted := ""
		if p.keysOnly {
			omitted = "function libraries; indexes"
		} else if p.noIndexes {
			omitted = "indexes"
		}
		if len(refused) > 0 || omitted != "" {
			want[p.name] = strings.Join(refused, "; ") + " | " + omitted
		}
	}
	checkManual(t, "| path | refuses | leaves out |", want)
}

// checkManual compares want with all tables in coverage.md that begin with header. want has each
// path's further cells, joined by " | ". A row's first cell may name several paths.
func checkManual(t *testing.T, header string, want map[string]string) {
	t.Helper()
	root, err := testkit.Root()
	must(t, err)
	page, err := os.ReadFile(filepath.Join(root, "deployments/manual/coverage.md"))
	must(t, err)
	missing := maps.Clone(want)
	for paragraph := range strings.SplitSeq(strings.ReplaceAll(string(page), "`", ""), "\n\n") {
		rows := strings.Split(strings.TrimSpace(paragraph), "\n")
		if rows[0] != header {
			continue
		}
		for _, row := range rows[2:] {
			cells := strings.Split(strings.Trim(row, "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			got := strings.Join(cells[1:], " | ")
			for name := range strings.SplitSeq(cells[0], "; ") {
				if expected, ok := missing[name]; !ok {
					t.Errorf("coverage.md lists %q, which is unknown, repeated or no exception", name)
				} else if got != expected {
					t.Errorf("coverage.md has %q for %q, want %q", got, name, expected)
				}
				delete(missing, name)
			}
		}
	}
	for name, cells := range missing {
		t.Errorf("coverage.md lacks the row | %s | %s |", name, cells)
	}
}
