package install

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestDemo runs zankv demo from the archive. It has a network of its own, because the demo's ports are fixed.
func TestDemo(t *testing.T) {
	t.Parallel()
	if !apart(t) {
		return
	}
	zankv := filepath.Join(unpack(t), "bin", "zankv")
	t.Run("direct", func(t *testing.T) {
		taken, err := net.Listen("tcp", "127.0.0.1:16689") // of node 1, at the first offset
		must(t, err)
		defer taken.Close()
		out := playDemo(t, zankv)
		want(t, out, `--port-offset 400 .*\n.* --port-offset 500 `)
		for line := range strings.Lines(read(t, source(t, "README.md"))) {
			if command, ok := strings.CutPrefix(line, "    $ zankv-"); ok {
				want(t, out, regexp.MustCompile(`\d+`).ReplaceAllString(regexp.QuoteMeta(command), `\d+`))
			}
		}
	})
	t.Run("Kafka", func(t *testing.T) {
		broker, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: t.TempDir()})
		must(t, err)
		defer broker.Kill()
		out := playDemo(t, zankv, "--kafka", broker.Addr())
		if direct := regexp.MustCompile(`--source 127\S+ --target 127`); direct.MatchString(out) {
			t.Errorf("a link doesn't go through Kafka:\n%s", out)
		}
	})
	t.Run("no broker", func(t *testing.T) {
		err := try(zankv, "demo", "--kafka", "127.0.0.1:1")
		if err == nil || !strings.Contains(err.Error(), "a running broker") {
			t.Errorf("got %v", err)
		}
	})
}

// playDemo runs the demo to its end, visits both consoles, and stops it as Ctrl-C does. It returns the output.
func playDemo(t *testing.T, zankv string, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Patience)
	defer cancel()
	demo := processes.New("demo", filepath.Join(t.TempDir(), "log"), zankv, append([]string{"demo"}, args...)...)
	defer demo.Kill()
	must(t, demo.StartUntil(ctx, "Ctrl-C stops"))
	out, err := demo.Output()
	must(t, err)
	want(t, out, `(?s)\$ zankv-cdc tail .* rpush +list +cart:ada +"book".*`+
		`\$ zankv-repair failover .*\$ zankv-repair failback .*diverged [^\n]*"cart:ada" .*"lamp".*"teapot".*`+
		`--diverged dc-b\n.*resolved 1 key.*dc-a has all \d+ acknowledged orders.*\["book","teapot"\].*`+
		`--print\n +RPUSH "cart:ada" "lamp"\n.*\$ backup .* intact\n.*`+
		`\$ zankv-repair undo .*repairs 1 key.*\["ada@example.com","Paris"\]`)
	moves := regexp.MustCompile(`moved from \S+:(\d{3})\d\d to \S+:(\d{3})\d\d\.`).FindAllStringSubmatch(out, -1)
	if len(moves) != 2 || moves[0][1] == moves[0][2] || moves[1][2] != moves[0][1] {
		t.Errorf("the application hasn't moved to the other cluster's ports and back:\n%s", out)
	}
	consoles := regexp.MustCompile(`web console (\S+)`).FindAllStringSubmatch(out, -1)
	answering := func() (n int) {
		for _, console := range consoles {
			if resp, err := http.Get(console[1]); err == nil && resp.Body.Close() == nil && resp.StatusCode == 200 {
				n++
			}
		}
		return n
	}
	if n := answering(); n != 2 {
		t.Errorf("%d consoles answer after the demo's end, want 2", n)
	}
	demo.Signal(syscall.SIGINT)
	must(t, demo.Wait(ctx))
	dir := regexp.MustCompile(`run in (\S+)\.\n`).FindStringSubmatch(out)[1]
	if _, err := os.Stat(dir); !os.IsNotExist(err) || answering() > 0 {
		t.Errorf("after Ctrl-C: %s: %v; %d consoles answer", dir, err, answering())
	}
	return out
}
