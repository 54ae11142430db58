package install

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
)

// TestManual follows three-machines.md, and then partitions.md in the same shell.
func TestManual(t *testing.T) {
	t.Parallel()
	if !apart(t) {
		return
	}
	old, next := threeMachines(t, "10.1.0."), threeMachines(t, "10.2.0.")
	sh := newShell(t, append(old, next...))
	archive := dist(t, "*.tar.gz")
	must(t, os.Symlink(archive, filepath.Join(sh.dir, filepath.Base(archive))))

	three := readPage(t, "three-machines.md")
	install, try := three.find(t, "2."), three.find(t, "6.")
	backUp, drill := three.find(t, "7."), three.find(t, "Practise")
	sh.follow(three[:try])
	want(t, sh.follow(three[try:backUp]), `\AOK\nbook\n3 of 3 data nodes live`)
	want(t, sh.follow(three[backUp:drill]), `shop:\.json +1 .* intact`)
	want(t, sh.follow(three[drill:]), `\b1 key restored into drill`)
	checkSecure(t, sh)
	checkArchive(t, sh)

	move := readPage(t, "partitions.md")
	switchOver, retire := move.find(t, "4."), move.find(t, "5.")
	sh.follow(move[:1])
	sh.follow(three[install:try])
	w := startWriter(t, client(t, sh, "dc-a", old[1]), client(t, sh, "dc-b", next[1]))
	w.awaitWrites(t, 0)
	sh.follow(move[1:switchOver])
	w.awaitWrites(t, 0)
	sh.follow(move[switchOver:retire])
	w.awaitWrites(t, 1)
	w.stop()
	sh.run("unset backup_options") // this time as a reader without a shared /backup
	sh.follow(three[backUp+1 : drill])
	sh.follow(move[retire:])
	w.check(t)
	want(t, sh.run("redis $c cart get cart:1; placedriver ctl namespace list"), `(?s)\Abook\n.*\nshop +6 `)

	// The examples are the files that these commands have written, so they load.
	examples := source(t, "deployments/examples/config")
	for _, name := range filesIn(t, examples) {
		if got := read(t, old[0].root, "etc/zankv", name); got != read(t, examples, name) {
			t.Errorf("the example %s differs from the manual's:\n%s", name, got)
		}
	}
}

// threeMachines returns machines with testdata/systemctl that share /backup.
func threeMachines(t *testing.T, network string) (all []*machine) {
	t.Helper()
	backup, sbin := t.TempDir(), t.TempDir()
	run(t, "cp", "testdata/systemctl", sbin)
	for _, n := range []string{"1", "2", "3"} {
		all = append(all, newMachine(t, network+n, network+n, backup+":/backup", sbin+":/usr/local/sbin"))
	}
	return all
}

func want(t *testing.T, output, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(output) {
		t.Fatalf("the output doesn't match %s:\n%s", pattern, output)
	}
}

// checkSecure checks that the cluster refuses clients which lack TLS, a password or a certificate,
// and that keys and data are private.
func checkSecure(t *testing.T, sh *shell) {
	t.Helper()
	for command, refusal := range map[string]string{
		"redis-cli -h $b -p 16379 get cart:1":                                    "requires TLS",
		"redis-cli --tls --cacert $ZANKV_TLS_CA -h $b -p 16379 get cart:1":       "NOAUTH",
		"redis $b cart get orders:1":                                             "NOPERM",
		"ZANKV_TLS_CERT= ZANKV_TLS_KEY= placedriver ctl namespace create second": "operator",
	} {
		want(t, sh.run(command+" || true"), refusal)
	}
	const etcd = "curl -s -o /dev/null -w '%{http_code} ' --cacert tls/dc-a-etcd/ca.crt https://$b:2379/version"
	want(t, sh.run(etcd+" --cert tls/dc-a-etcd/node-$a.crt --key tls/dc-a-etcd/node-$a.key\n"+
		etcd+" --cert $ZANKV_TLS_CERT --key $ZANKV_TLS_KEY || "+etcd+" || true"), `\A200 000 000 \z`)
	// A running node removes files, and find complains about those.
	want(t, sh.run("on $a 'find /etc/zankv /backup /var/lib/zankv* -perm /o=rwx 2> /dev/null; true'"), `\A\z`)
}

// checkArchive checks that the nodes can write the archive, by restoring a key that no backup has.
func checkArchive(t *testing.T, sh *shell) {
	t.Helper()
	want(t, sh.run(`redis $b cart set cart:2 pen
on $a 'set -a; . /etc/zankv/backup-shop.env
  until restore -lookup $LOOKUP -data $DIRECTORY -ns drill --to latest | grep "^2 keys"; do sleep 0.5; done'`),
		"2 keys restored into drill")
}

// client returns a client of the user cart that repeats no command.
func client(t *testing.T, sh *shell, cluster string, m *machine) *redis.Client {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, sh.dir, "tls", cluster, "ca.crt")))
	c := redis.NewClient(&redis.Options{
		Addr: m.address + ":16379", TLSConfig: &tls.Config{RootCAs: roots},
		Username: "cart", Password: strings.TrimSpace(read(t, sh.dir, "cart.password")),
		MaxRetries: -1, DialTimeout: testkit.Patience, ReadTimeout: testkit.Patience,
	})
	t.Cleanup(func() { c.Close() })
	return c
}

// writer writes a new key again and again. It turns to the other cluster when one is closed.
type writer struct {
	clusters [2]*redis.Client
	counts   [2]atomic.Int64 // the writes that each cluster has acknowledged
	failure  atomic.Value    // the text of the last error
	stop     func()
	keys     []string // acknowledged; read it after stop
}

// closed begins the error that partitions.md tells clients to look for.
const closed = "The cluster is only allowing syncer write"

func startWriter(t *testing.T, from, to *redis.Client) *writer {
	w := &writer{clusters: [2]*redis.Client{from, to}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		// The pause leaves the CPU to the six machines.
		for n, at := 0, 0; wait.For(ctx, 10*time.Millisecond) == nil; n++ {
			key := fmt.Sprint("cart:w", n)
			if err := w.clusters[at].Set(context.Background(), key, key, 0).Err(); err == nil {
				w.keys = append(w.keys, key)
				w.counts[at].Add(1)
			} else if w.failure.Store(err.Error()); strings.HasPrefix(err.Error(), closed) {
				at = 1 - at
			}
		}
	})
	w.stop = func() { cancel(); running.Wait() }
	t.Cleanup(w.stop)
	return w
}

// awaitWrites waits until a cluster has acknowledged some more writes.
func (w *writer) awaitWrites(t *testing.T, cluster int) {
	t.Helper()
	goal := w.counts[cluster].Load() + 20
	testkit.Await(t, "writes", func() error {
		if w.counts[cluster].Load() < goal {
			return fmt.Errorf("cluster %d takes too few; the last error was %v", cluster, w.failure.Load())
		}
		return nil
	})
}

// check looks for each acknowledged write in the second cluster.
func (w *writer) check(t *testing.T) {
	t.Helper()
	values, err := w.clusters[1].MGet(t.Context(), w.keys...).Result()
	must(t, err)
	for i, key := range w.keys {
		if values[i] != key {
			t.Fatalf("%s was acknowledged, and the new cluster has %v", key, values[i])
		}
	}
	t.Logf("the clusters took %d and %d writes", w.counts[0].Load(), w.counts[1].Load())
}
