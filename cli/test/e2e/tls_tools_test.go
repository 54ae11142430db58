package e2e

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// certificates is a directory of zankv certs.
type certificates string

func (c certificates) run(t *testing.T, args ...string) {
	t.Helper()
	succeeds(t, built.Zankv, append([]string{"certs", "--dir", string(c)}, args...)...)
}

func (c certificates) file(name string) string { return filepath.Join(string(c), name) }

func (c certificates) files(holder string) secure.Files {
	return secure.Files{Cert: c.file(holder + ".crt"), Key: c.file(holder + ".key"), CA: c.file("ca.crt")}
}

func (c certificates) options(holder string) []string {
	f := c.files(holder)
	return []string{"--tls-ca", f.CA, "--tls-cert", f.Cert, "--tls-key", f.Key}
}

// TestAllCommandsTakeTLS walks through the help of all programs.
func TestAllCommandsTakeTLS(t *testing.T) {
	t.Parallel()
	// These connect to no cluster, and servers take no variables.
	others := []string{"zankv local", "zankv demo", "zankv certs", "zankv etcd members", "zankv etcd replace"}
	servers := []string{"zankv", "placedriver"}
	listed := regexp.MustCompile(`(?m)^   ([a-z][a-z-]*)(, [a-z-]+)*  `)
	walked := 0
	var walk func(line []string)
	walk = func(line []string) {
		name := strings.Join(append([]string{filepath.Base(line[0])}, line[1:]...), " ")
		help := succeeds(t, line[0], slices.Concat(line[1:], []string{"--help"})...)
		_, commands, group := strings.Cut(help, "\nCOMMANDS:\n")
		commands, _, _ = strings.Cut(commands, "OPTIONS:\n")
		for _, match := range listed.FindAllStringSubmatch(commands, -1) {
			if !slices.Contains([]string{"help", "version", "completion"}, match[1]) {
				walk(slices.Concat(line, match[1:2]))
			}
		}
		want := []string{"--tls-ca", "--tls-cert", "--tls-key", "--operator-token-file"}
		switch {
		case slices.Contains(servers, name):
		case slices.Contains(others, name), group && name != "backup":
			return
		default:
			want = append(want, "--tls-except", direct.CAEnv, direct.CertEnv, direct.KeyEnv, direct.TokenEnv)
		}
		walked++
		for _, text := range want {
			if !strings.Contains(help, text) {
				t.Errorf("%s lacks %s", name, text)
			}
		}
	}
	for _, path := range []string{built.Zankv, built.Driver, built.CDC, built.Repair, built.Backup, built.Restore} {
		walk([]string{path})
	}
	if walked < 60 {
		t.Errorf("only %d commands were found", walked)
	}
}

// site is a zankv local, with TLS if it has certificates.
type site struct {
	*processes.Local
	certificates
	grpc, driver string
	client       *redis.Client
}

// startSite starts a cluster. With TLS, its client is one that an application makes of a rediss:// URL.
func startSite(t *testing.T, id, dir string, tls bool, flags ...string) *site {
	t.Helper()
	flags = append(flags, "--cluster-id", id, fmt.Sprint("--tls=", tls), "--driver-port", freePort(t))
	s := &site{Local: newLocal(t, dir, 1, 1, flags...)}
	must(t, "start", s.Start(bounded(t)))
	out, err := s.Output()
	must(t, "output", err)
	s.grpc, s.driver = s.Addr(processes.GRPCPort, 0), regexp.MustCompile(`driver: http (\S+)`).FindStringSubmatch(out)[1]
	s.client = plain(t, s.Addr(processes.NamespacePort, 0))
	if tls {
		s.certificates = certificates(filepath.Join(dir, "tls"))
		o, err := redis.ParseURL("rediss://" + s.Addr(processes.NamespacePort, 0))
		must(t, "URL", err)
		ca, err := os.ReadFile(s.file("ca.crt"))
		must(t, "authority", err)
		o.TLSConfig.RootCAs = x509.NewCertPool()
		o.TLSConfig.RootCAs.AppendCertsFromPEM(ca)
		s.client = redis.NewClient(o)
		t.Cleanup(func() { _ = s.client.Close() })
	}
	return s
}

func freePort(t *testing.T) string {
	ports, err := freeport.Find(1)
	must(t, "port", err)
	return fmt.Sprint(ports[0])
}

// reaches writes a key, and waits for it in another cluster.
func (s *site) reaches(t *testing.T, to *site, key string) {
	t.Helper()
	must(t, "SET", s.client.Set(t.Context(), key, "v", 0).Err())
	testkit.Await(t, key, func() error { return holds(t, to.client, key) })
}

func background(t *testing.T, path string, args ...string) *processes.Process {
	t.Helper()
	p := processes.New(filepath.Base(path), filepath.Join(t.TempDir(), "log"), path, args...)
	must(t, "start", p.Start())
	t.Cleanup(p.Kill)
	showLogs(t, p.LogTail)
	return p
}

// TestToolsWithTLS has two clusters that require TLS under different authorities, and one without TLS.
func TestToolsWithTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, b := startSite(t, "a", dir+"/it's a", true), startSite(t, "b", dir+"/b", true)
	old := startSite(t, "old", dir+"/old", false)
	t.Run("hints", a.testHints)
	t.Run("mistakes", func(t *testing.T) { testTLSMistakes(t, a, b, old) })
	t.Run("different steps", func(t *testing.T) { testDifferentSteps(t, a, old) })
	t.Run("different authorities", func(t *testing.T) { testDifferentAuthorities(t, a, b) })
	t.Run("syncer node", func(t *testing.T) { testSyncerNode(t, b, a) })
}

func (s *site) testHints(t *testing.T) {
	out, err := s.Output()
	must(t, "output", err)
	tryHints(t, out)
}

func testTLSMistakes(t *testing.T, a, b, old *site) {
	backup := t.TempDir()
	succeeds(t, built.Backup, append(a.options("operator"),
		"-lookup", "https://"+a.driver, "-ns", "default", "-data_dir", backup)...)
	both := b.file("ca.crt") + "+a"
	succeeds(t, "sh", "-c", `cat "$1" "$2" > "$3"`, "sh", a.file("ca.crt"), b.file("ca.crt"), both)
	for _, mistake := range []struct {
		want    string
		to      *site
		host    string
		options []string
	}{
		{"requires TLS: give --tls-ca", a, "127.0.0.1", nil},
		{"asks for TLS: give --tls-ca", a, "https://127.0.0.1", nil},
		{"leave out the TLS options", old, "127.0.0.1", a.options("operator")},
		{"add the authority of that cluster", a, "127.0.0.1", b.options("operator")},
		{"use a name or address that the certificate has", a, "0.0.0.0", a.options("operator")},
		{"refuses the certificate in --tls-cert", a, "127.0.0.1", append(b.options("operator"), "--tls-ca", both)},
	} {
		nodes, driver := mistake.host+":"+port(mistake.to.grpc), mistake.host+":"+port(mistake.to.driver)
		for _, line := range [][]string{
			{built.CDC, "tail", "--follow", "--nodes", nodes},
			{built.CDC, "changefeed", "list", "--nodes", nodes},
			{built.CDC, "sync", "--source", nodes, "--target", nodes},
			{built.Repair, "diff", "--a", nodes, "--b", nodes},
			{built.Backup, "-lookup", driver, "-ns", "default", "-data_dir", t.TempDir()},
			{built.Restore, "-lookup", nodes, "-data", backup},
			{built.Driver, "ctl", "node", "list", "--driver", driver},
		} {
			_, said, code := program(t, line[0], append(line[1:], mistake.options...)...)
			if code == 0 || !strings.Contains(said, mistake.want) {
				t.Errorf("%q: exit code %d, %q; want %q", line, code, said, mistake.want)
			}
		}
	}
}

func testDifferentSteps(t *testing.T, a, old *site) {
	operator := append(a.options("operator"), "--tls-except", old.grpc+","+old.Addr(processes.HTTPPort, 0))
	feed := []string{"--nodes", a.grpc, "-c", "to-old"}
	succeeds(t, built.CDC, slices.Concat(
		[]string{"changefeed", "create", "--sink-uri", "zankv://" + old.grpc + "?tls=false"}, feed, operator)...)
	a.reaches(t, old, "by-changefeed")
	succeeds(t, built.Repair, append([]string{"diff", "--a", a.grpc, "--b", old.grpc}, operator...)...)
	succeeds(t, built.CDC, slices.Concat([]string{"changefeed", "remove", "--no-confirm"}, feed, operator)...)
}

func testDifferentAuthorities(t *testing.T, a, b *site) {
	a.run(t, "--trust", b.file("authority.crt"))
	b.run(t, "--trust", a.file("authority.crt"))
	operator := operatorOfBoth(a, b)
	testkit.Await(t, "b trusts a", func() error {
		_, err := processes.Output(t.Context(), built.CDC,
			append([]string{"tail", "--nodes", b.grpc}, a.options("syncer")...)...)
		return err
	})
	proxy, err := processes.NewLink()
	must(t, "proxy", err)
	defer proxy.Close()
	web, f := "127.0.0.1:"+freePort(t), a.files("syncer")
	syncer := background(t, built.CDC, "sync", "--config", jsonFile(t, map[string]any{
		"source": "https://" + a.grpc, "target": b.grpc, "proxy": proxy.Address(), "http": web,
		"tls-ca": f.CA, "tls-cert": f.Cert, "tls-key": f.Key,
	}))
	a.reaches(t, b, "by-syncer")
	if proxy.Passing(b.grpc) == 0 {
		t.Error("the syncer doesn't use the proxy")
	}
	credentials, err := direct.Settings{CA: f.CA}.Load()
	must(t, "authority", err)
	client := direct.HTTP(1, credentials.Dial)
	defer client.CloseIdleConnections()
	resp, err := client.Get("http://" + web + "/metrics")
	must(t, "the syncer's port", err)
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Errorf("the syncer's port with TLS: %s", resp.Status)
	}
	if err := processes.GetJSON(t.Context(), web, "/metrics", nil); !strings.Contains(fmt.Sprint(err), "requires TLS") {
		t.Errorf("the syncer's port in clear text: %v", err)
	}

	// b gets a new authority. The syncer can only reach it again with the files that it has reloaded.
	b.run(t, "--change-authority", "add")
	a.run(t, "--trust", b.file("authority.crt"))
	b.run(t, "--change-authority", "switch")
	b.run(t, "--change-authority", "drop")
	a.run(t, "--trust", b.file("authority.crt"))
	testkit.Await(t, "b's new certificate", func() error {
		_, err := processes.Output(t.Context(), built.CDC,
			append([]string{"tail", "--nodes", b.grpc}, b.options("operator")...)...)
		return err
	})
	proxy.Cut(b.grpc)
	proxy.Heal()
	a.reaches(t, b, "after-the-change")

	succeeds(t, built.Repair, append([]string{"close", "--cluster", b.grpc}, operator...)...)
	succeeds(t, built.Repair, append([]string{"switchover", "--from", a.grpc, "--to", b.grpc, "--no-reverse",
		"--state", filepath.Join(t.TempDir(), "state")}, operator...)...)
	must(t, "syncer", syncer.Stop(bounded(t)))
}

// TestKafkaLinkAndRepairWithTLS links two clusters that require TLS through Kafka, where neither trusts
// the other's authority. Then zankv-repair writes a key through a Redis port.
func TestKafkaLinkAndRepairWithTLS(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, "a", dataDir(t), true), startSite(t, "b", dataDir(t), true)
	topic := "kafka://" + sharedBroker(t).Addr() + "/tls-link-" + rand.Text()
	link := func(near *site, source, target string) *processes.Process {
		line := append([]string{"sync", "--source", source, "--target", target}, near.options("syncer")...)
		return background(t, built.CDC, line...)
	}
	must(t, "producer", link(a, a.grpc, topic).AwaitOutput(bounded(t), "syncer started"))
	consumer := link(b, topic, b.grpc)
	a.reaches(t, b, "first")
	a.reaches(t, b, "second") // from the log, even if the first came with the full sync

	must(t, "consumer", consumer.Stop(bounded(t)))
	must(t, "SET", b.client.Set(t.Context(), "only-in-b", "v", 0).Err())
	operator, plan := operatorOfBoth(a, b), filepath.Join(t.TempDir(), "plan")
	diff := append([]string{"diff", "--a", a.grpc, "--b", b.grpc}, operator...)
	out, errs, code := program(t, built.Repair, append(diff, "--plan", plan, "--prefer", "B")...)
	if code != 1 || !strings.Contains(out, "only-in-b") {
		t.Fatalf("diff: exit code %d, want 1 and the key\n%s%s", code, out, errs)
	}
	must(t, "consumer", consumer.Start())
	succeeds(t, built.Repair, append([]string{"apply", plan, "--through", "A", "--no-confirm"}, operator...)...)
	must(t, "the repaired key", holds(t, a.client, "only-in-b"))
	succeeds(t, built.Repair, diff...)
}

// operatorOfBoth returns the options of a tool that is the operator of two clusters.
func operatorOfBoth(a, b *site) []string {
	both := func(name string) string { return a.file(name) + "," + b.file(name) }
	return []string{"--tls-ca", both("ca.crt"), "--tls-cert", both("operator.crt"), "--tls-key", both("operator.key")}
}

func jsonFile(t *testing.T, content any) string {
	b, err := json.Marshal(content)
	must(t, "JSON", err)
	path := filepath.Join(t.TempDir(), "config.json")
	must(t, "file", os.WriteFile(path, b, 0o600))
	return path
}

// testSyncerNode gives its servers their certificates by options.
func testSyncerNode(t *testing.T, from, to *site) {
	etcd, node := from.Addr(processes.EtcdPort, 0), from.options("node-127.0.0.1")
	background(t, built.Driver, append([]string{"--cluster-id", "b", "--cluster-leadership-addresses", etcd,
		"--http-address", "127.0.0.1:" + freePort(t), "--learner-role", "role_log_syncer"}, node...)...)
	background(t, built.Zankv, append([]string{"--config", jsonFile(t, map[string]any{
		"cluster_id": "b", "etcd_cluster_addresses": etcd, "broadcast_addr": "127.0.0.1", "data_dir": dataDir(t),
		"redis_api_port": json.Number(freePort(t)), "http_api_port": json.Number(freePort(t)),
		"grpc_api_port": json.Number(freePort(t)), "local_raft_addr": "127.0.0.1:" + freePort(t),
		"learner_role": "role_log_syncer", "remote_sync_cluster": "https://" + to.driver,
	})}, node...)...)
	from.reaches(t, to, "by-syncer-node")
}
