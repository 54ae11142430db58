package console

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/local"
)

// hostile is markup, and has no colon, so that it can be a table's name.
const hostile = `<img src=x onerror=alert(1)><marquee>"'&amp;</td></script>{{.}}`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, tls bool) *local.Cluster {
	testkit.NeedsProcess(t)
	c, err := local.Start(t.Context(), local.Options{
		ClusterID: "dc-a", DataDir: t.TempDir(), Nodes: 1, Partitions: 2, Replicas: 1, DriverPort: 1, FreePorts: true,
		Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true, TLS: tls, Doctor: doctor.ForConsole{},
	})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

// browse runs scenes of testdata/browse.js, and returns what they print.
func browse(t *testing.T, url, redisAddress string, scenes ...string) string {
	t.Helper()
	modules, err := exec.Command(filepath.Join("..", "..", "..", "deployments", "toolchain", "web", "install.sh"), "--where").Output()
	if err != nil {
		t.Fatal("Playwright isn't installed: `make deps-test` does it")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*testkit.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", append([]string{filepath.Join("testdata", "browse.js")}, scenes...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+strings.TrimSpace(string(modules)), "CHROMIUM="+chromium(t),
		"CONSOLE="+url, "REDIS="+redisAddress, "HOSTILE="+hostile)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) } // Playwright then closes the browser
	cmd.WaitDelay = 10 * time.Second
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &problems)
	}
	return string(out)
}

func chromium(t *testing.T) string {
	for _, name := range []string{os.Getenv("CHROMIUM"), "chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("Chromium isn't installed: `make deps-test` does it, or set CHROMIUM")
	return ""
}

func fill(t *testing.T, client *redis.Client) {
	ctx, p := t.Context(), client.Pipeline()
	p.Set(ctx, hostile+":1", "first", 0)
	p.Set(ctx, hostile+":1", hostile, 0)
	for i := range 120 {
		p.Incr(ctx, "bin:\xff\u202e")
		p.RPush(ctx, "queue:mail", i)
	}
	_, err := p.Exec(ctx)
	must(t, err)
}

// defineFeeds creates a changefeed that runs, and one that is paused.
func defineFeeds(t *testing.T, node string) {
	service, err := admin.Dial([]string{node})
	must(t, err)
	defer service.Close()
	for _, id := range []string{"archive", "resting"} {
		spec := changefeed.Spec{ID: id, Namespace: local.Namespace, SinkURI: "file://" + t.TempDir()}
		spec.SetDefaults()
		_, err := service.Create(t.Context(), spec)
		must(t, err)
	}
	_, err = service.Pause(t.Context(), "resting")
	must(t, err)
}

func TestPages(t *testing.T) {
	t.Parallel()
	c := start(t, false)
	at := c.Addresses()[0]
	here := &pairtest.Side{ID: "dc-a", GRPC: at.GRPC}
	here.Client = redis.NewClient(&redis.Options{Addr: at.Redis, Username: local.Namespace, Password: "none"})
	defer here.Client.Close()
	there := pairtest.NewSide(t, "dc-b", 1)
	pairtest.Adopt(t, there, here)
	pairtest.MustSet(t, here, "price:1", "here "+hostile)
	pairtest.MustSet(t, there, "price:1", "there "+hostile)
	pairtest.Carry(t, there, here)
	pairtest.Arrives(t, here, "price:1", "there "+hostile)
	fill(t, here.Client)
	defineFeeds(t, at.GRPC)

	url := "http://" + c.DriverAddress() + "/"
	remedy := strings.Fields(browse(t, url, at.Redis, "keys", "replication", "live", "overview"))

	// The command that the page shows for the first side brings that side back.
	built, err := processes.Build(false)
	must(t, err)
	repair := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(built.Repair), remedy[0]), remedy[1:]...)
	repair.Dir = t.TempDir() // for its undo file
	if out, err := repair.CombinedOutput(); err != nil {
		t.Fatalf("%q: %v\n%s", remedy, err, out)
	}
	if got := here.Client.Get(t.Context(), "price:1").Val(); got != "here "+hostile {
		t.Errorf("after %q the key is %q", remedy, got)
	}
}

// Under required TLS the browser's machine has no role, so the namespace's password and users decide.
func TestLogin(t *testing.T) {
	t.Parallel()
	c := start(t, true)
	cert, key, ca := c.Operator()
	operator, err := direct.Settings{Cert: cert, Key: key, CA: ca}.Load()
	must(t, err)
	client := redis.NewClient(&redis.Options{
		Addr: c.Addresses()[0].Redis, Username: local.Namespace, Password: "none",
		Dialer: func(ctx context.Context, _, address string) (net.Conn, error) { return operator.Dial(ctx, address) },
	})
	defer client.Close()
	must(t, client.Set(t.Context(), "secret:1", "the-value", 0).Err())
	must(t, client.ACLSetUser(t.Context(), "reader", "on", ">reads-all", "%R~*", "+@read").Err())
	must(t, client.ACLSetUser(t.Context(), "narrow", "on", ">reads-some", "~secret:*", "+@all").Err())
	web, driver := direct.HTTP(1, operator.Dial), "http://"+c.DriverAddress()
	defer web.CloseIdleConnections()
	testkit.Await(t, "the driver is elected, and sets the password", func() error {
		resp, err := web.Post(driver+"/cluster/namespace/meta/update?namespace=default&password=the-password", "", nil)
		if err == nil && resp.Body.Close() == nil && resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d", resp.StatusCode)
		}
		return err
	})
	browse(t, "https://"+c.DriverAddress()+"/", "", "login")
}
