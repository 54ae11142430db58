package bound

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const (
	mib   = 1 << 20
	bound = 1024 * mib
	// roundBytes is about the data of one round.
	roundBytes = 256 * mib
	mediumKeys = 200
	partitions = 16
	// firstKey makes the first event of its partition a large one.
	firstKey = "first"
)

// scene is a node with its clients.
type scene struct {
	t      *testing.T
	node   *processes.Node
	client *redis.Client
	noise  []byte // values are cut from it, so they can't be compressed

	mu struct {
		sync.Mutex
		outcomes map[string]int
		refused  int
	}
}

// start starts the node, and returns where it should say that its bound comes from.
func start(t *testing.T) (s *scene, source string) {
	testkit.NeedsProcess(t)
	built, err := processes.BuildNode()
	if err != nil {
		t.Fatal(err)
	}
	o := processes.Options{
		Binaries: built, Dir: t.TempDir(), Namespace: "default", Nodes: 1, Partitions: partitions, Replicas: 1,
	}
	o.Env = func(int) []string { return []string{"GOMEMLIMIT="} }
	if group, err := processes.NewMemoryGroup(t.Context(), bound); err == nil {
		source, o.Wrap = "cgroup", func(int) []string { return group.Wrapper }
		t.Cleanup(func() {
			if err := group.Close(); err != nil {
				t.Error(err)
			}
		})
	} else {
		t.Logf("only the peak of the resident size is checked: %v", err)
		source, o.Configure = "memory_bytes", func(_ int, c *config.Config) { c.MemoryBytes = bound }
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	c, err := processes.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	s = &scene{t: t, node: c.Nodes[0], noise: make([]byte, 40*mib)}
	s.client = redis.NewClient(&redis.Options{
		Addr: s.node.Bound("default"), MaxRetries: -1, ReadTimeout: testkit.Patience,
	})
	t.Cleanup(func() { _ = s.client.Close() })
	s.mu.outcomes = map[string]int{}
	_, _ = rand.NewChaCha8([32]byte{}).Read(s.noise)
	return s, source
}

// note counts the outcome of a request.
func (s *scene) note(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	outcome := "served"
	if _, ok := err.(refusal); ok {
		outcome = fmt.Sprintf("%.70s", err)
		s.mu.refused++
	} else if _, ok := err.(redis.Error); ok {
		outcome = fmt.Sprintf("%.70s", err)
	} else if err != nil {
		outcome = "disconnected"
	}
	s.mu.outcomes[name+": "+outcome]++
}

// write repeats commands until the node accepts them, as an application does.
func (s *scene) write(commands ...[]any) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*testkit.Patience)
	defer cancel()
	for !s.t.Failed() {
		p := s.client.Pipeline()
		for _, c := range commands {
			p.Do(ctx, c...)
		}
		_, err := p.Exec(ctx)
		if s.note("writes", err); err == nil {
			return
		}
		if ended := s.node.Alive(); ended != nil {
			s.t.Error(ended)
		} else if wait.For(ctx, 100*time.Millisecond) != nil {
			s.t.Errorf("%.20s is never accepted: %v", commands[0][:2], err)
		}
	}
}

// prepare writes the keys that the greedy clients read.
func (s *scene) prepare() {
	s.write([]any{"SET", firstKey, s.noise[:32*mib]})
	s.write([]any{"SET", "big", s.noise[:8*mib]}, []any{"HSET", "hash", "f", s.noise[:8*mib]})
	plain := bytes.Repeat([]byte("v"), mib)
	for i := range mediumKeys {
		s.write([]any{"SET", "medium" + strconv.Itoa(i), plain})
	}
	for range 50 {
		s.write(append([]any{"RPUSH", "list"}, slices.Repeat([]any{plain[:64<<10]}, 64)...))
	}
}

// A writer writes a quarter of each round's data, in values of one size.
type writer struct{ size, atOnce int }

var writers = []writer{{32 * mib, 1}, {8 * mib, 1}, {256 << 10, 4}, {2 << 10, 512}}

func (w writer) values() int { return roundBytes / len(writers) / w.size }

// entry returns a key and its value. The keys of one pipeline lie in one partition.
func (s *scene) entry(w writer, i int) (key string, value []byte) {
	return fmt.Sprintf("{%d:%d}%d", w.size, i/w.atOnce, i), s.noise[i*4099%(len(s.noise)-w.size):][:w.size]
}

func (s *scene) fill(w writer, round int) {
	for first := round * w.values(); first < (round+1)*w.values(); first += w.atOnce {
		var commands [][]any
		for i := range w.atOnce {
			key, value := s.entry(w, first+i)
			commands = append(commands, []any{"SET", key, value})
		}
		s.write(commands...)
	}
}

// ask runs a request on a connection of its own, which stays open until ctx ends.
func (s *scene) ask(ctx context.Context, r request, client int) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.node.Bound("default"))
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(5 * testkit.Patience)) // fails only after Close
		err = r.run(&connection{conn, bufio.NewReader(conn)}, client)
	}
	s.note(r.name, err)
}

// round writes data while all greedy clients are at work. They may hold all the memory for clients, so
// they leave when the last of them has its answer, even if the writers aren't done.
func (s *scene) round(number int, all []request) {
	ctx, leave := context.WithCancel(s.t.Context())
	var writing, asking sync.WaitGroup
	for _, r := range all {
		for client := range r.clients {
			asking.Go(func() { s.ask(ctx, r, client) })
		}
	}
	for _, w := range writers {
		writing.Go(func() { s.fill(w, number) })
	}
	asking.Wait()
	leave()
	writing.Wait()
	use, _ := s.node.Memory() // the test notices a dead node later
	s.t.Logf("round %d: the peak so far is %d MiB", number, use.Peak/mib)
}

func (s *scene) info() map[string]string {
	var fields map[string]map[string]string
	testkit.Await(s.t, "INFO", func() (err error) {
		fields, err = s.client.InfoMap(s.t.Context(), "memory").Result()
		return err
	})
	return fields["Memory"]
}

func TestNodeLivesWithinBound(t *testing.T) {
	s, source := start(t)
	if got := s.info(); got["maxmemory"] != strconv.Itoa(bound) || got["memory_bound_source"] != source ||
		got["memory_clients_limit"] != strconv.Itoa(192*mib) {
		t.Fatalf("INFO memory under a bound from %s: %v", source, got)
	}
	s.prepare()
	rounds, all := testkit.Rounds(t, 1), requests()
	for round := 0; round < rounds && !t.Failed(); round++ {
		s.round(round, all)
	}
	for _, outcome := range slices.Sorted(maps.Keys(s.mu.outcomes)) {
		t.Logf("%5d × %s", s.mu.outcomes[outcome], outcome)
	}
	if err := s.node.Alive(); err != nil {
		t.Fatal(err)
	}
	if s.mu.refused == 0 {
		t.Error("no greedy request was refused")
	}
	s.checkData(rounds)
	s.checkReports()
	use, err := s.node.Memory()
	t.Logf("%d MiB written; the peak was %d MiB, under a bound from %s", rounds*roundBytes/mib, use.Peak/mib, source)
	if err != nil || use.Peak > bound {
		t.Errorf("the node took %d MiB, want at most %d: %v", use.Peak/mib, bound/mib, err)
	}
}

// checkData reads the first and the last value of each writer and round.
func (s *scene) checkData(rounds int) {
	for _, w := range writers {
		for round := range rounds {
			for _, i := range []int{round * w.values(), (round+1)*w.values() - 1} {
				key, want := s.entry(w, i)
				var got []byte
				testkit.Await(s.t, "room to read "+key, func() (err error) {
					got, err = s.client.Get(s.t.Context(), key).Bytes()
					return err
				})
				if !bytes.Equal(got, want) {
					s.t.Errorf("%s has another value, of %d bytes", key, len(got))
				}
			}
		}
	}
}

// checkReports looks at the parts in INFO and in the metrics.
func (s *scene) checkReports() {
	info := s.info()
	page, err := processes.Get(s.t.Context(), s.node.HTTP(), "/metrics")
	if err != nil {
		s.t.Fatal(err)
	}
	for _, part := range []string{"row_cache", "block_cache", "memtables", "go_heap"} {
		used, _ := strconv.Atoi(info["memory_"+part+"_used"])
		limit, _ := strconv.Atoi(info["memory_"+part+"_limit"])
		if used == 0 || limit == 0 || limit >= bound {
			s.t.Errorf("INFO says that %s uses %d of %d bytes", part, used, limit)
		}
		if series := `zankv_memory_part_used_bytes{part="` + part + `"}`; !strings.Contains(string(page), series) {
			s.t.Errorf("the metrics lack %s", series)
		}
	}
}
