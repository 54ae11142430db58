package released

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/local"
)

// site is a cluster of one node, and the syncer that reads it. Both start through symbolic links, so that an
// upgrade keeps their data and ports.
type site struct {
	id, dir   string
	cluster   *processes.Local
	syncer    *processes.Process
	databases [2]*redis.Client
}

func newSite(t *testing.T, id string, programs processes.Binaries) *site {
	s := &site{id: id, dir: t.TempDir()}
	s.install(t, programs)
	driver, err := freeport.Find(1)
	must(t, err)
	s.cluster, err = processes.NewLocal(processes.LocalOptions{
		Zankv: processes.BinariesIn(s.dir).Zankv, Dir: filepath.Join(s.dir, "data"),
		LogFile: filepath.Join(s.dir, "log"), Nodes: 1, Replicas: 1, Partitions: 2,
		Flags: []string{"--cluster-id", id, "--driver-port", strconv.Itoa(driver[0])},
	})
	must(t, err)
	s.cluster.Name = id
	watch(t, s.cluster.Process)
	for i := range s.databases {
		s.databases[i] = redis.NewClient(&redis.Options{
			Addr: s.cluster.Addr(processes.RedisPort, 0), Username: local.Namespace, Password: "none", DB: i,
			MaxRetries: -1, ReadTimeout: testkit.Patience,
		})
		t.Cleanup(func() { s.databases[i].Close() })
	}
	s.start(t)
	return s
}

// watch kills a process at the end of the test, and shows its log after a failure.
func watch(t *testing.T, p *processes.Process) {
	t.Cleanup(func() {
		p.Kill()
		if err := p.Alarm(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Log(p.LogTail())
		}
	})
}

// install chooses the programs for the next start.
func (s *site) install(t *testing.T, programs processes.Binaries) {
	for _, program := range []string{programs.Zankv, programs.CDC} {
		link := filepath.Join(s.dir, filepath.Base(program))
		must(t, errors.Join(os.RemoveAll(link), os.Symlink(program, link)))
	}
}

// start starts the cluster, and returns when all partitions answer.
func (s *site) start(t *testing.T) {
	must(t, s.cluster.Start(patient(t)))
	for _, client := range s.databases {
		testkit.Await(t, "the partitions of "+s.id, func() error { return client.DBSize(t.Context()).Err() })
	}
}

func (s *site) grpc() string { return s.cluster.Addr(processes.GRPCPort, 0) }

// patient returns a context for one action. It only ends an action that hangs.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

// counter is a key that a client increments in whichever cluster lets it. A lost write or a second primary
// repeats a value.
type counter struct {
	database     int
	key          string
	acknowledged int64
}

// increment reports whether the cluster took the write.
func (c *counter) increment(ctx context.Context, s *site) (bool, error) {
	got, err := s.databases[c.database].Incr(ctx, c.key).Result()
	if err != nil && strings.Contains(err.Error(), "only allowing syncer write") {
		return false, nil
	}
	if c.acknowledged++; err != nil || got != c.acknowledged {
		return false, fmt.Errorf("%s, database %d, INCR %s: got %d, %v; want %d",
			s.id, c.database, c.key, got, err, c.acknowledged)
	}
	return true, nil
}

// pair is two clusters that replicate to each other, and a client with a counter in each partition of two
// databases.
type pair struct {
	// primary takes the writes, except during a switch.
	primary, standby *site
	counters         []*counter
}

// newPair starts a pair with these programs.
func newPair(t *testing.T, primary, standby processes.Binaries) *pair {
	p := &pair{primary: newSite(t, "dc-a", primary), standby: newSite(t, "dc-b", standby)}
	for database := range p.primary.databases {
		p.counters = append(p.counters, &counter{database: database, key: "a"}, &counter{database: database, key: "b"})
	}
	newOperator(t, standby).succeed(t, "close", "--nodes", p.standby.grpc())
	for from, to := range map[*site]*site{p.primary: p.standby, p.standby: p.primary} {
		from.syncer = processes.New("syncer from "+from.id, filepath.Join(from.dir, "syncer.log"),
			processes.BinariesIn(from.dir).CDC, "sync", "--settings", "--source", from.grpc(), "--target", to.grpc())
		must(t, from.syncer.Start())
		watch(t, from.syncer)
	}
	p.awaitLinks(t, standby)
	return p
}

// upgrade restarts a site with other programs.
func (p *pair) upgrade(t *testing.T, s *site, programs processes.Binaries) {
	must(t, s.syncer.Stop(patient(t)))
	must(t, s.cluster.Stop(patient(t)))
	s.install(t, programs)
	s.start(t)
	must(t, s.syncer.Start())
	p.awaitLinks(t, programs)
}

// awaitLinks returns when a new write has reached the standby, and status shows that all links run without lag.
func (p *pair) awaitLinks(t *testing.T, programs processes.Binaries) {
	t.Helper()
	p.wantOpen(t, p.primary)
	p.awaitStandby(t)
	o := newOperator(t, programs)
	processes.Await(t, "the links", func(context.Context) error {
		out := o.run(t, p.status()...)
		var status struct {
			Ways []struct {
				State string
				Lag   int `json:"lag_entries"`
			}
		}
		err := errors.Join(out.Err(), json.Unmarshal([]byte(out.Stdout), &status))
		running := 0
		for _, way := range status.Ways {
			if way.State == "running" && way.Lag == 0 {
				running++
			}
		}
		if want := 2 * len(p.primary.databases); err == nil && running != want {
			err = fmt.Errorf("%d links run without lag, want %d: %s", running, want, out.Stdout)
		}
		return err
	})
}

// awaitStandby returns when the standby has all acknowledged writes.
func (p *pair) awaitStandby(t *testing.T) {
	t.Helper()
	for _, c := range p.counters {
		testkit.Await(t, "a write in "+p.standby.id, func() error {
			got, err := p.standby.databases[c.database].Get(t.Context(), c.key).Int64()
			if err == nil && got != c.acknowledged {
				err = fmt.Errorf("database %d, GET %s: got %d, want %d", c.database, c.key, got, c.acknowledged)
			}
			return err
		})
	}
}

// running returns the sites whose clusters run.
func (p *pair) running() (sites []*site) {
	for _, s := range []*site{p.primary, p.standby} {
		if s.cluster.PID() != 0 {
			sites = append(sites, s)
		}
	}
	return sites
}

// wantOpen checks that one cluster has all acknowledged writes and takes more, and that the other refuses
// them. With nil, both must refuse.
func (p *pair) wantOpen(t *testing.T, open *site) {
	t.Helper()
	for _, s := range p.running() {
		for _, c := range p.counters {
			took, err := c.increment(t.Context(), s)
			must(t, err)
			if took != (s == open) {
				t.Fatalf("%s, database %d, key %s: open is %t, want %t", s.id, c.database, c.key, took, s == open)
			}
		}
	}
}

// switched checks that the standby has become the primary, and records that.
func (p *pair) switched(t *testing.T) {
	t.Helper()
	p.primary, p.standby = p.standby, p.primary
	p.wantOpen(t, p.primary)
}

// writing calls do while the client offers writes to both clusters.
func (p *pair) writing(t *testing.T, do func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	sites, failed := p.running(), make(chan error)
	go func() {
		var err error
		for n := 0; err == nil && wait.For(ctx, 5*time.Millisecond) == nil; n++ {
			_, err = p.counters[n/len(sites)%len(p.counters)].increment(t.Context(), sites[n%len(sites)])
		}
		failed <- err
	}()
	defer func() {
		stop()
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}()
	do()
}

// switchover returns the arguments for a switch to the standby.
func (p *pair) switchover(more ...string) []string {
	return append([]string{"switchover", "--json", "--from", p.primary.grpc(), "--to", p.standby.grpc()}, more...)
}

// status returns the arguments for the status of both clusters.
func (p *pair) status() []string {
	return []string{"status", "--json", "--clusters", p.primary.grpc() + "," + p.standby.grpc()}
}
