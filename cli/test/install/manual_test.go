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

// TestManual follows three-machines.md, and then users.md and partitions.md in the same shell.
func TestManual(t *testing.T) {
	if debian(t, "host"); !apart(t) {
		return
	}
	old, next := bootMachines(t, "10.1.0.", 3), bootMachines(t, "10.2.0.", 3)
	sh := shellWithArchive(t, append(old, next...))

	three := readPage(t, "three-machines.md")
	install, try := three.find(t, "2."), three.find(t, "6.")
	backUp, drill := three.find(t, "7."), three.find(t, "Practise")
	sh.follow(three[:try])
	want(t, sh.follow(three[try:backUp]), `\AOK\nbook\n3 of 3 data nodes live`)
	want(t, sh.follow(three[backUp:drill]), `shop:\.json +1 .* intact`)
	// This zone is 24 hours ahead, so it is the next night there. No real one is at all times of the day.
	want(t, sh.run(`{ printf TZif; head -c 32 /dev/zero; printf '\0\0\0\1\0\0\0\4\0\1\121\200\0\0DAY\0'; } | put $a tomorrow
on $a 'env=/etc/zankv/backup-shop.env
  echo TZ=/etc/zankv/tomorrow >> $env; systemctl start zankv-backup@shop; sed -i /^TZ=/d $env
  backup verify /backup/shop'`), `(?s)shop:\.json .* intact.*shop:\.json .* intact`)
	want(t, sh.follow(three[drill:]), `\b1 key restored into drill`)
	checkSecure(t, sh)
	checkArchive(t, sh)
	checkLeak(t, sh)

	move := readPage(t, "partitions.md")
	link, switchOver, retire := move.find(t, "3."), move.find(t, "4."), move.find(t, "5.")
	build := move.find(t, "1.")
	w := startWriter(t, client(t, sh, old))
	w.awaitWrites(t)
	want(t, sh.follow(move[:build]), `(?s)changefeed archive-shop: .*namespace shop has 8 partitions`)
	w.awaitWrites(t)
	w.stop()
	w.check(t, client(t, sh, old))
	sh.follow(move[build : build+1])
	sh.follow(three[install:try])
	sh.follow(move[build+1 : link])
	w = startWriter(t, client(t, sh, old)) // it trusts both clusters
	w.awaitWrites(t)
	sh.follow(move[link:switchOver])
	w.awaitWrites(t)
	sh.follow(move[switchOver:retire])
	w.awaitWrites(t)
	w.stop()
	sh.run("unset backup_options") // this time as a reader without a shared /backup
	sh.follow(three[backUp+1 : drill])
	sh.follow(move[retire:])
	w.check(t, client(t, sh, next))
	want(t, sh.run("redis $c cart get cart:1; placedriver ctl namespace list"), `(?s)\Abook\n.*\nshop +6 `)

	// The examples are the files that these commands have written, so they load.
	examples := source(t, "deployments/examples/config")
	for _, name := range filesIn(t, examples) {
		if got := sh.run("on $old_host 'cat /etc/zankv/" + name + "'"); got != read(t, examples, name) {
			t.Errorf("the example %s differs from the manual's:\n%s", name, got)
		}
	}
}

func shellWithArchive(t *testing.T, machines []*machine) *shell {
	sh, archive := newShell(t, machines), dist(t, "*.tar.gz")
	must(t, os.Symlink(archive, filepath.Join(sh.dir, filepath.Base(archive))))
	return sh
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
		"redis $b cart function flush":                                           "NOPERM",
		"ZANKV_TLS_CERT= ZANKV_TLS_KEY= placedriver ctl namespace create second": "operator",
	} {
		want(t, sh.run(command+" || true"), refusal)
	}
	want(t, sh.run(`printf 'ping\nselect 1\nmulti\nexec\n' | redis $b cart`), `\APONG\nOK\nOK\n\n\z`)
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
  until restore --nodes $LOOKUP --data $DIRECTORY --namespace drill --to latest | grep "^2 keys"; do sleep 0.5; done'`),
		"2 keys restored into drill")
}

// checkLeak replaces both passwords as users.md says, and checks that only the new ones work.
func checkLeak(t *testing.T, sh *shell) {
	t.Helper()
	sh.run("mkdir leaked && cp *.password leaked")
	sh.follow(readPage(t, "users.md"))
	for _, user := range []string{"cart", "shop"} {
		want(t, sh.run("redis $c "+user+" get cart:1"), `\Abook\n\z`)
		want(t, sh.run("(cd leaked; ZANKV_TLS_CA=../$ZANKV_TLS_CA; redis $c "+user+" get cart:1) || true"), "WRONGPASS")
	}
}

// client returns a client of the user cart that knows the Sentinel ports of some machines.
func client(t *testing.T, sh *shell, machines []*machine) *redis.Client {
	t.Helper()
	o := &redis.FailoverOptions{
		MasterName: "shop", TLSConfig: &tls.Config{RootCAs: x509.NewCertPool()},
		Username: "cart", Password: strings.TrimSpace(read(t, sh.dir, "cart.password")),
		DialTimeout: testkit.Patience, ReadTimeout: testkit.Patience,
	}
	o.TLSConfig.RootCAs.AppendCertsFromPEM([]byte(read(t, sh.dir, "tls/dc-a/ca.crt")))
	for _, m := range machines {
		o.SentinelAddrs = append(o.SentinelAddrs, m.address+":26379")
	}
	c := redis.NewFailoverClient(o)
	t.Cleanup(func() { c.Close() })
	return c
}

// writer writes a new key again and again.
type writer struct {
	count   atomic.Int64 // of the acknowledged writes
	failure atomic.Value // the text of the last error
	stop    func()
	keys    []string // acknowledged; read it after stop
}

func startWriter(t *testing.T, c *redis.Client) *writer {
	w := &writer{}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		// The pause leaves the CPU to the six machines.
		for n := 0; wait.For(ctx, 10*time.Millisecond) == nil; n++ {
			key := fmt.Sprint("cart:w", n)
			if err := c.Set(context.Background(), key, key, 0).Err(); err != nil {
				w.failure.Store(err.Error())
				continue
			}
			w.keys = append(w.keys, key)
			w.count.Add(1)
		}
	})
	w.stop = func() { cancel(); running.Wait() }
	t.Cleanup(w.stop)
	return w
}

// awaitWrites waits until some more writes are acknowledged.
func (w *writer) awaitWrites(t *testing.T) {
	t.Helper()
	goal := w.count.Load() + 20
	testkit.Await(t, "writes", func() error {
		if w.count.Load() < goal {
			return fmt.Errorf("there are too few; the last error was %v", w.failure.Load())
		}
		return nil
	})
}

// check looks for each acknowledged write.
func (w *writer) check(t *testing.T, c *redis.Client) {
	t.Helper()
	values, err := c.MGet(t.Context(), w.keys...).Result()
	must(t, err)
	for i, key := range w.keys {
		if values[i] != key {
			t.Fatalf("%s was acknowledged, and the new cluster has %v", key, values[i])
		}
	}
}
