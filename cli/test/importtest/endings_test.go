package importtest

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// startSentinel starts a Sentinel that knows s as "shop", and its replica.
func (s *source) startSentinel(t *testing.T) *redis.SentinelClient {
	port, err := freeport.Range(1)
	must(t, err)
	dir := t.TempDir()
	config := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nsentinel monitor shop %s 1\n",
		port, dir, strings.Replace(s.address(), ":", " ", 1))
	must(t, os.WriteFile(dir+"/conf", []byte(config), 0o600))
	p := processes.New("sentinel", dir+"/log", *server, dir+"/conf", "--sentinel")
	t.Cleanup(p.Kill)
	must(t, p.StartUntil(bounded(t), "+slave"))
	c := redis.NewSentinelClient(&redis.Options{Addr: fmt.Sprint("127.0.0.1:", port), Protocol: 2, DisableIdentity: true})
	t.Cleanup(func() { c.Close() })
	return c
}

// promote has Sentinel promote the replica. Sentinel disconnects the clients of each server whose role it changes. So
// the replica isn't asked meanwhile, and Sentinel forgets the old master before it can demote it.
func promote(t *testing.T, sentinel *redis.SentinelClient, replica *source) {
	if !replica.has(t, "pexpiretime") {
		// A fenced Redis 6.2 stays paused, so Sentinel's commands would wait for ever behind its next PUBLISH.
		must(t, sentinel.Remove(t.Context(), "shop").Err())
		do(t, replica.Client, "REPLICAOF NO ONE|CLIENT KILL TYPE normal")
		replica.Client = connect(t, replica.address(), 0)
		return
	}
	testkit.Await(t, "the failover", func() error { return sentinel.Failover(t.Context(), "shop").Err() })
	testkit.Eventually(t, "the replica is promoted", func() bool {
		master, err := sentinel.GetMasterAddrByName(t.Context(), "shop").Result()
		must(t, err)
		return strings.Join(master, ":") == replica.address()
	})
	must(t, sentinel.Remove(t.Context(), "shop").Err())
	replica.Client = connect(t, replica.address(), 0)
}

// orders writes numbers to each server that takes them, and keeps the large keys busy.
type orders struct {
	stop  func()
	acked [2][]string // by server
}

func startOrders(t *testing.T, servers ...*source) *orders {
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	o := &orders{stop: func() { cancel(); writers.Wait() }}
	t.Cleanup(o.stop)
	for n, s := range servers {
		c := redis.NewClient(&redis.Options{
			Addr: s.address(), Protocol: 2, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1, ReadTimeout: time.Second,
		})
		writers.Go(func() {
			defer c.Close()
			for i := 0; wait.For(ctx, 10*time.Millisecond) == nil; i++ {
				id := fmt.Sprint(n, ":", i)
				if c.Eval(ctx, `redis.call('rpush', 'large:list', ARGV[1]) redis.call('hset', 'large:hash', ARGV[1], 1)
					redis.call('zincrby', 'large:zset', 1, 'top') redis.call('xadd', 'large:stream', '*', 'f', 1)
					return redis.call('sadd', 'large:set', ARGV[1])`, nil, id).Err() == nil {
					o.acked[n] = append(o.acked[n], id)
				}
			}
		})
	}
	return o
}

// lacks returns the acknowledged orders of a server that a client doesn't find.
func (o *orders) lacks(t *testing.T, c *redis.Client, server int) []string {
	has, err := c.SMembersMap(t.Context(), "large:set").Result()
	must(t, err)
	return slices.DeleteFunc(slices.Clone(o.acked[server]), func(id string) bool { _, ok := has[id]; return ok })
}

// Whatever happens to the source at whichever step, the import can be ended. Then the namespace has each
// acknowledged write, unless the tool has said otherwise or Redis itself has lost it.
func TestSourceFailsDuringCutover(t *testing.T) {
	for n, step := range []string{"1/4", "2/4", "3/4", "4/4"} {
		for m, fault := range []string{"dies", "restarts empty", "fails over"} {
			t.Run(step[:1]+" "+fault, func(t *testing.T) {
				t.Parallel()
				random := rand.New(rand.NewPCG(testkit.Seed(t), uint64(3*n+m)))
				failDuringCutover(t, step, fault, time.Duration(random.IntN(5000))*time.Microsecond)
			})
		}
	}
}

func failDuringCutover(t *testing.T, step, fault string, delay time.Duration) {
	master := startSource(t)
	replica := master.startReplica(t)
	sentinel := master.startSentinel(t)
	fill(t, master, 1000)
	w := newWorld(t, master.address(), 1, 2)
	w.start()
	o := startOrders(t, master, replica)
	w.reached(master.Client, "reached")
	cutover := exec.CommandContext(bounded(t), w.CDC, w.line("--cutover", "--max-pause", "1m")...)
	out, err := cutover.StderrPipe() // a step may take less than one look at a log file
	must(t, err)
	must(t, cutover.Start())
	lines, said := bufio.NewScanner(out), ""
	for !strings.Contains(said, step) && lines.Scan() {
		said += lines.Text() + "\n"
	}
	must(t, wait.For(t.Context(), delay))
	if fault == "fails over" {
		promote(t, sentinel, replica)
	} else if master.Kill(); fault == "restarts empty" {
		must(t, master.Start())
	}
	for lines.Scan() {
		said += lines.Text() + "\n"
	}
	failed := cutover.Wait() != nil
	t.Log(said)
	switch {
	case failed && fault == "fails over":
		host, port, _ := net.SplitHostPort(replica.address())
		do(t, master.Client, "REPLICAOF "+host+" "+port) // as Sentinel does after a while
		master.awaitLinked(t)
		w.reached(replica.Client, "promoted")
		w.cutOver()
	case failed:
		w.checkClosed(true)
		said = w.run("--cutover --without-source", 0, "may lack", "nothing was compared")
	}
	o.stop()
	w.checkClosed(false)
	if n := w.target.LLen(t.Context(), "large:list").Val(); n < 1000 {
		t.Errorf("the copy is gone: the list has %d items", n)
	}
	lost := slices.Concat(o.lacks(t, w.target, 0), o.lacks(t, w.target, 1))
	if failed && fault == "fails over" {
		byRedis := o.lacks(t, replica.Client, 0)
		lost = slices.DeleteFunc(lost, func(id string) bool { return slices.Contains(byRedis, id) })
	}
	warned := strings.Contains(said, "may lack") || fault == "restarts empty" && strings.Contains(said, "until it restarts")
	if len(lost) > 0 && !warned {
		t.Errorf("%d acknowledged writes are missing, such as %s:\n%s", len(lost), lost[0], said)
	}
}

func TestReplicasAreFenced(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	replica := master.startReplica(t)
	second, other := replica.startReplica(t), startSource(t)
	w := newWorld(t, master.address(), 1, 1)
	w.start()
	w.reached(master.Client, "reached")
	w.run("--cutover --source redis://"+other.address(), 6, "is being imported from "+master.address())
	w.run("--cutover --without-source", 3, "the source answers")

	replica.awaitReplicated(t, master)
	w.doctor(0, "following")
	do(t, replica.Client, "REPLICAOF NO ONE")
	w.run("--cutover", 6, replica.address()+" was promoted", "the source takes writes")
	do(t, replica.Client, "REPLICAOF "+strings.Replace(master.address(), ":", " ", 1))
	replica.awaitLinked(t)
	second.awaitReplicated(t, master)
	w.cutOver()
	do(t, second.Client, "REPLICAOF NO ONE")
	impatient := redis.NewClient(&redis.Options{Addr: second.address(), ReadTimeout: time.Second, MaxRetries: -1})
	defer impatient.Close()
	if impatient.Set(t.Context(), "k", 1, 0).Err() == nil {
		t.Error("a promoted replica takes writes")
	}
}

func TestWritersStoppedByHand(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--rename-command", "CONFIG", "")
	w := newWorld(t, master.address(), 1, 2)
	w.run("--dry-run", 1, "a cutover can't stop the writers", "--writers-stopped")
	w.run("--dry-run --writers-stopped", 0)
	w.start()
	o := startOrders(t, master)
	w.run("--cutover", 2, "--writers-stopped")
	w.run("--cutover --writers-stopped", 3, "still gets writes")
	o.stop()
	w.cutOver("--writers-stopped")
	checkEqual(t, w.address(), master)
}

// The importer never acknowledges an offset, for which Redis would wait without end here.
func TestSourceShutsDownAndRestarts(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	_ = master.ConfigSet(t.Context(), "shutdown-timeout", "100000") // Redis 6.2 never waits
	w := newWorld(t, master.address(), 1, 2)
	w.start()
	w.reached(master.Client, "kept")
	master.Signal(syscall.SIGTERM)
	must(t, master.Redis.Wait(bounded(t)))
	must(t, master.Start())
	do(t, connect(t, master.address(), 0), "SET new 1")
	w.says("is empty or has restarted")
	w.run("--cutover", 5, "--without-source", "--start-over")
	if w.target.Exists(t.Context(), "kept").Val() != 1 {
		t.Error("the copy is gone")
	}
	w.importer.Kill()
	w.cutOver("--start-over")
	checkEqual(t, w.address(), master)
}

// Keys and fields that expire while they are compared are no difference, and a group has no lag.
func TestLargeKeysExpire(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--hz", "1")
	w := newWorld(t, master.address(), 1, 2)
	do(t, master.Client, "XADD log 1-1 f v|XGROUP CREATE log g 0|XREADGROUP GROUP g anna STREAMS log >")
	fill(t, master, 3000)
	w.start()
	w.reached(master.Client, "reached")
	do(t, master.Client, "XADD log 2-1 f v|XADD log 3-1 f v|XREADGROUP GROUP g anna STREAMS log >|"+
		"PEXPIRE large:list 100|PEXPIRE large:set 150|PEXPIRE large:zset 200|PEXPIRE large:stream 250")
	if master.has(t, "hpexpire") {
		must(t, master.Eval(t.Context(),
			"for i = 1, 2900 do redis.call('hpexpire', 'large:hash', 5 * i, 'fields', 1, i) end return 1", nil).Err())
	}
	w.cutOver()
	if groups, err := w.target.XInfoGroups(t.Context(), "log").Result(); err != nil || groups[0].Lag != 0 {
		t.Errorf("got %+v and %v, want no lag", groups, err)
	}
}
