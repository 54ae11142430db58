package matrix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const namespace = "default"

// world is what all paths share.
type world struct {
	processes.Binaries
	bucket *s3test.Server
	kafka  func() (*processes.Kafka, error) // starts the broker, once

	checking sync.Mutex // held during a check of await
}

func newWorld(t *testing.T) *world {
	built, err := processes.Build(processes.Race)
	must(t, err)
	dir := t.TempDir()
	return &world{Binaries: built, bucket: s3test.Start(t), kafka: sync.OnceValues(func() (*processes.Kafka, error) {
		broker, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: dir})
		if err == nil {
			t.Cleanup(broker.Kill)
		}
		return broker, err
	})}
}

// cluster is a ZanKV of one node.
type cluster struct {
	*processes.Process
	id, redis, grpc, http string
}

// start starts a process that ends with the test. If the test fails, it shows the log.
func start(t *testing.T, p *processes.Process, run func(context.Context) error) {
	t.Helper()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Log(p.LogTail())
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	must(t, run(ctx))
}

func (w *world) cluster(t *testing.T, id string, partitions int, flags ...string) *cluster {
	t.Helper()
	dir := t.TempDir()
	l, err := processes.NewLocal(processes.LocalOptions{
		Zankv: w.Zankv, Dir: filepath.Join(dir, "data"), LogFile: filepath.Join(dir, "log"),
		Nodes: 1, Replicas: 1, Partitions: partitions, Flags: append([]string{"--cluster-id", id}, flags...),
	})
	must(t, err)
	start(t, l.Process, l.Start)
	return &cluster{
		Process: l.Process, id: id,
		redis: l.Addr(processes.NamespacePort, 0), grpc: l.Addr(processes.GRPCPort, 0), http: l.Addr(processes.HTTPPort, 0),
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// story is a source cluster that gets the two phases of some kinds.
type story struct {
	*cluster
	kinds         []kind
	before, after content        // the cluster's content at the end of each phase
	pending       sync.WaitGroup // the paths that aren't ready for the second phase
	between       func() error   // runs before the second phase; it may be nil
	change        func() error   // runs the second phase, once
}

// newStory runs the first phase.
func (w *world) newStory(t *testing.T, source *cluster, kinds []kind) *story {
	t.Helper()
	s := &story{cluster: source, kinds: kinds}
	var err error
	s.before, err = s.tell(t.Context(), func(k kind) []command { return k.before })
	must(t, err)
	s.change = sync.OnceValue(func() (err error) {
		if s.pending.Wait(); s.between != nil {
			if err := s.between(); err != nil {
				return err
			}
		}
		if s.after, err = s.tell(t.Context(), func(k kind) []command { return k.after }); err != nil {
			return err
		}
		for _, k := range kinds {
			if s.before.differences(&k, nil) == nil || s.before.differences(&k, s.after) == nil {
				return fmt.Errorf("%s: one of the phases has no effect", k.name)
			}
		}
		return nil
	})
	return s
}

// databases returns the namespaces of the databases that have keys after the second phase.
func (s *story) databases() []string {
	names := map[string]bool{}
	for i := range s.after {
		names[database.Name(namespace, i.db)] = true
	}
	return slices.Collect(maps.Keys(names))
}

// tell runs the commands of a phase, and returns the content afterwards.
func (s *story) tell(ctx context.Context, phase func(kind) []command) (content, error) {
	for _, k := range s.kinds {
		for _, c := range phase(k) {
			if c.args[0] == "REMOVED" {
				if err := awaitRemoval(ctx, s.redis); err != nil {
					return nil, err
				}
				continue
			}
			client := connect(s.redis, c.db)
			if err := errors.Join(client.Do(ctx, c.args...).Err(), client.Close()); err != nil {
				return nil, fmt.Errorf("%.40q: %w", c.args, err)
			}
		}
	}
	// Some keys expire after a millisecond. All other expiries are far away.
	if err := wait.For(ctx, 3*time.Millisecond); err != nil {
		return nil, err
	}
	return read(ctx, s.redis)
}

// trip is one run of a path.
type trip struct {
	*testing.T
	*world
	kinds               []kind
	story               *story // nil until source, unless it is shared
	ready               func() // tells a shared story that the second phase may begin
	keysOnly, noIndexes bool
	refusal             string // what a program has to say, if the path refuses the kinds
}

// source returns the cluster that has the first phase.
func (tr *trip) source() *cluster {
	if tr.story == nil {
		tr.story = tr.newStory(tr.T, tr.cluster(tr.T, "dc-a", 2, policy(tr.kinds)...), tr.kinds)
	}
	return tr.story.cluster
}

// target returns a new cluster, with another number of partitions than the source.
func (tr *trip) target(id string, flags ...string) *cluster { return tr.cluster(tr.T, id, 3, flags...) }

// broker returns the address of the Kafka broker.
func (tr *trip) broker() string {
	broker, err := tr.kafka()
	must(tr.T, err)
	return broker.Addr()
}

// change returns when the source has the second phase.
func (tr *trip) change() {
	tr.Helper()
	tr.source()
	tr.ready()
	must(tr.T, tr.story.change())
}

// at is the end of a path that leads to a ZanKV or a Redis.
func (tr *trip) at(address string) end {
	return func() (content, error) { return read(tr.Context(), address) }
}

// reaches waits until an end has some content.
func (tr *trip) reaches(far end, want content) {
	tr.Helper()
	want = maps.Clone(want)
	maps.DeleteFunc(want, func(i item, _ string) bool {
		return (i.library || i.index) && tr.keysOnly || i.index && tr.noIndexes
	})
	tr.await("the far end", func() error {
		got, err := far()
		if err == nil && !maps.Equal(got, want) {
			for _, k := range tr.kinds {
				for _, line := range got.differences(&k, want) {
					err = errors.Join(err, errors.New(k.name+": "+line))
				}
			}
			return errors.Join(err, fmt.Errorf("%d items, want %d", len(got), len(want)))
		}
		return err
	})
}

// await is testkit.Await for an expensive check. The checks of all paths take turns, or together they
// would leave no CPU time to the work that they wait for.
func (tr *trip) await(what string, check func() error) {
	tr.Helper()
	processes.Await(tr, what, func(context.Context) error {
		tr.checking.Lock()
		defer tr.checking.Unlock()
		return check()
	})
}

var errRefused = errors.New("the path has refused the kind")

// try runs a program to its end. If it fails with the refusal that the trip expects, the trip is over.
func (tr *trip) try(program string, args ...string) *processes.Outcome {
	tr.Helper()
	ctx, cancel := context.WithTimeout(tr.Context(), testkit.Patience)
	defer cancel()
	done, err := processes.Run(ctx, program, args...)
	must(tr.T, err)
	if tr.refusal != "" && done.Code != 0 && strings.Contains(done.Stdout+done.Stderr, tr.refusal) {
		panic(errRefused)
	}
	return done
}

// do is try for a program that has to succeed. It returns the standard output.
func (tr *trip) do(program string, args ...string) string {
	tr.Helper()
	done := tr.try(program, args...)
	must(tr.T, done.Err())
	return done.Stdout
}

// background starts a program that runs until the trip ends.
func (tr *trip) background(program string, args ...string) *processes.Process {
	tr.Helper()
	p := processes.New(args[0], tr.file("log"), program, args...)
	start(tr.T, p, func(context.Context) error { return p.Start() })
	return p
}

// file returns a path in a new directory.
func (tr *trip) file(name string) string { return filepath.Join(tr.TempDir(), name) }
