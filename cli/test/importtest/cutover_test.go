package importtest

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// unreplicated runs a command that no replica gets.
func unreplicated(t *testing.T, s *source, line string) {
	t.Helper()
	const script = "redis.set_repl(redis.REPL_NONE) redis.call(unpack(ARGV)) return 1"
	must(t, s.Eval(t.Context(), script, nil, anys(strings.Fields(line))...).Err())
}

func settings(t *testing.T, s *source) string {
	all, err := s.ConfigGet(t.Context(), "*").Result()
	must(t, err)
	return fmt.Sprint(all)
}

// Each kind of difference fails the cutover, and leaves both sides as they were.
func TestCutoverFindsDifferences(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--min-replicas-max-lag", "0")
	fill(t, master, 2000)
	do(t, master.Client, "SET text a|RPUSH list a b|HSET hash f 1|ZADD zset 1 a|SET lasting a|SET removed a|PFADD log a|"+
		"XADD stream 1-1 f v|XGROUP CREATE stream g 0|XREADGROUP GROUP g anna STREAMS stream >")
	w, before := newWorld(t, master.address(), 1, 2), settings(t, master)
	w.start()
	w.reached(master.Client, "reached")
	for _, c := range []struct{ change, undo, text string }{
		{"SET text b", "SET text a", `"text" in database 0: the contents differ`},
		{"RPOPLPUSH list list", "SORT list ALPHA STORE list", `"list"`},
		{"HSET hash f 2", "HSET hash f 1", `"hash"`},
		{"ZADD zset 2 a", "ZADD zset 1 a", `"zset"`},
		{"PFADD log b", "SET log a", `"log"`},
		{"XACK stream g 1-1", "XGROUP DESTROY stream g", `"stream"`},
		{"EXPIRE lasting 90000", "PERSIST lasting", "its expiry is"},
		{"SET added a", "DEL added", "it is missing in the target"},
		{"DEL removed", "SET removed a", "database 0 has 13 keys in the source, and 14 in the target"},
		{"LSET large:list 1500 a", "LSET large:list 1500 b", `"large:list"`},
		{"SADD large:set a", "DEL large:set", `"large:set"`},
		{"HSET large:hash 1500 a", "HSET large:hash 1500 b", `"large:hash"`},
		{"ZADD large:zset 250 a", "DEL large:zset", `"large:zset"`},
		{"XACK large:stream g 600-1", "XGROUP DESTROY large:stream g", `"large:stream"`},
		{"XDEL large:stream 1500-1", "DEL large:stream", `"large:stream"`},
	} {
		unreplicated(t, master, c.change)
		w.run("--cutover --max-pause 1m", 1, "the source takes writes", c.text)
		do(t, master.Client, c.undo)
		w.reached(master.Client, "reached")
		w.checkClosed(true)
		if settings(t, master) != before {
			t.Fatalf("after %s the source has other settings", c.change)
		}
	}
	w.run("--cutover --max-pause 1ns", 5, "the source takes writes", "--max-pause")
	w.cutOver()
	if err := master.Set(t.Context(), "k", 1, 0).Err(); !redis.HasErrorPrefix(err, "NOREPLICAS") {
		t.Errorf("a write at the source gives %v", err)
	}
	impatient := redis.NewClient(&redis.Options{Addr: master.address(), ReadTimeout: time.Second, MaxRetries: -1})
	defer impatient.Close()
	if impatient.Eval(t.Context(), "return redis.call('del', 'text')", nil).Err() == nil {
		t.Error("a script has written at the source")
	}
	do(t, w.target, "SET short 1 PX 1")
	testkit.Eventually(t, "keys expire again", func() bool { return w.target.DBSize(t.Context()).Val() == 11 })
	if left, err := os.ReadDir(w.dir); len(left) > 0 || err != nil {
		t.Errorf("the directory has %v, %v", left, err)
	}
}

// An importer that is killed while the source refuses writes leaves a cutover that can be repeated.
func TestCutoverAfterKill(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	w := newWorld(t, master.address(), 1, 2)
	w.start()
	w.reached(master.Client, "reached")
	for _, moment := range []string{"3/4", "4/4"} {
		cutover := processes.New("cutover", w.TempDir()+"/log", w.CDC, w.line("--cutover", "--max-pause", "20s")...)
		must(t, cutover.Start())
		t.Cleanup(cutover.Kill)
		w.says(moment)
		w.importer.Kill()
		_ = cutover.Wait(bounded(t)) // it may have been faster than the kill
		do(t, master.Client, "CLIENT UNPAUSE")
		theirs, ours := master.Incr(t.Context(), "reached").Err(), w.target.Del(t.Context(), "none").Err()
		if theirs == nil && ours == nil {
			t.Fatalf("after a kill at %s both sides take writes", moment)
		}
		if ours == nil || moment == "4/4" {
			break
		}
		must(t, w.importer.Start())
		testkit.Eventually(t, "the next importer has begun or finished", func() bool {
			out, _ := w.importer.Output()
			return strings.Contains(out, "importing ") || strings.Contains(out, "the import had ended")
		})
		if w.target.Del(t.Context(), "none").Err() == nil {
			break
		}
	}
	if w.target.Del(t.Context(), "none").Err() != nil {
		w.run("--cutover --max-pause 1m", 0)
	}
	w.checkClosed(false)
	if err := master.Set(t.Context(), "k", 1, 0).Err(); !redis.HasErrorPrefix(err, "NOREPLICAS") {
		t.Errorf("a write at the source gives %v", err)
	}
	checkEqual(t, w.address(), master)
}

func TestTLSAndUsers(t *testing.T) {
	t.Parallel()
	certs, err := processes.MakeCertificates(t.TempDir())
	must(t, err)
	port, err := freeport.Range(1)
	must(t, err)
	master := startSource(t, "--tls-port", fmt.Sprint(port), "--tls-cert-file", certs.ServerFile,
		"--tls-key-file", certs.ServerFile, "--tls-ca-cert-file", certs.CAFile)
	// These are the rights that the manual names.
	do(t, master.Client, "SET app:k v|ACL SETUSER app on >secret ~app:* +get +set|"+
		"ACL SETUSER importer on >s3cret +psync +replconf +info +cluster +acl")
	do(t, master.Client, "ACL SETUSER mover on >m0ver ~* +@read +select +info +memory +config +client")
	if master.has(t, "function") {
		do(t, master.Client, "ACL SETUSER mover +function")
	}
	do(t, master.Client, "ACL SETUSER default >other")
	w := newWorld(t, "", 1, 1)
	address, file := net.JoinHostPort("127.0.0.1", fmt.Sprint(port)), t.TempDir()+"/password"
	must(t, os.WriteFile(file, []byte("\ufeffs3cret\r\n"), 0o600))
	tls := "--source-ca " + certs.CAFile + " --source-cert " + certs.CertFile + " --source-key " + certs.KeyFile

	w.url = "rediss://importer:wrong@" + address
	if out := w.run(tls, 2, "refuses the login"); strings.Contains(out, "wrong@") {
		t.Errorf("the password is in the output: %s", out)
	}
	w.url = "rediss://importer@" + address
	w.run("--source-password-file "+file, 5, "certificate")
	w.start(strings.Fields(tls + " --users --source-password-file " + file)...)
	w.says(`user "default" isn't taken over`)
	w.run(tls+" --cutover --source-password-file "+file, 2, "the source takes writes", "+config")
	w.url = "rediss://mover:m0ver@" + address
	w.cutOver(tls)
	app := redis.NewClient(&redis.Options{Addr: w.address(), Username: "app", Password: "secret"})
	defer app.Close()
	if got, err := app.Get(t.Context(), "app:k").Result(); got != "v" {
		t.Errorf("the user reads %q, %v", got, err)
	}
	if err := app.Get(t.Context(), "other").Err(); !redis.HasErrorPrefix(err, "NOPERM") {
		t.Errorf("the user reads another key: %v", err)
	}
}

func TestOperatorsSeeImport(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	w := newWorld(t, master.address(), 1, 2)
	w.start()
	w.doctor(0, "importing", "ready for --cutover")
	metrics, err := processes.Get(t.Context(), w.cluster.Nodes[0].HTTP(), "/metrics")
	for _, name := range []string{"lag_bytes", "lag_seconds", "remaining_keys", "silent_seconds"} {
		if !strings.Contains(string(metrics), "zankv_import_"+name+`{namespace="default"}`) {
			t.Errorf("the metrics lack %s: %v", name, err)
		}
	}
	w.run("", 6, "an importer is running")
	w.run("--dir "+t.TempDir(), 6, "with --dir "+w.dir)
	conn := master.Conn()
	defer conn.Close()
	must(t, conn.Set(t.Context(), "k", 1, 0).Err())
	if n, err := conn.Do(t.Context(), "WAIT", 1, 1000).Int(); n != 0 || err != nil {
		t.Errorf("WAIT counts the importer: %d, %v", n, err)
	}

	// An importer that was replaced while it hung changes nothing.
	w.importer.Signal(syscall.SIGSTOP)
	w.doctor(1, "import-stuck", "has been silent")
	hung, dir := w.importer, w.dir
	w.importer, w.dir = nil, t.TempDir()
	w.start()
	w.reached(master.Client, "reached")
	hung.Signal(syscall.SIGCONT)
	current, currentDir := w.importer, w.dir
	w.importer, w.dir = hung, dir
	w.stops("another importer has taken over")
	w.importer, w.dir = current, currentDir

	master.Kill()
	w.doctor(1, "import-stuck", master.address())
	w.importer.Signal(syscall.SIGINT)
	w.stops("repeat the command: it continues")
	w.doctor(1, "it has stopped: interrupted")
}
