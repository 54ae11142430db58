package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

var lossyLine = processes.Quality{RoundTrip: 100 * time.Millisecond, BitsPerSecond: 50_000_000, Loss: 0.005}

// farSite is a cluster of one node at an end of a line.
type farSite struct {
	*processes.Local
	*redis.Client
	end  *processes.LineEnd
	grpc string
}

func startFarSite(t *testing.T, id string, end *processes.LineEnd) *farSite {
	dir := t.TempDir()
	c, err := processes.NewLocal(processes.LocalOptions{
		Zankv: built.Zankv, Dir: filepath.Join(dir, "data"), LogFile: filepath.Join(dir, "log"),
		Nodes: 1, Replicas: 1, Partitions: 1, Flags: []string{"--cluster-id", id, "--host", end.Address},
	})
	must(t, "cluster", err)
	c.Wrapper = end.Wrapper
	t.Cleanup(c.Kill)
	showLogs(t, c.LogTail)
	must(t, "start", c.Start(bounded(t)))
	at := func(kind processes.Port) string { return net.JoinHostPort(end.Address, strconv.Itoa(c.Port(kind, 0))) }
	client := redis.NewClient(&redis.Options{
		Addr: at(processes.NamespacePort), Dialer: end.Dial, MaxRetries: -1, ReadTimeout: testkit.Patience,
	})
	t.Cleanup(func() { _ = client.Close() })
	return &farSite{Local: c, Client: client, end: end, grpc: at(processes.GRPCPort)}
}

const perLoad = 256

// write adds 3 MiB that can't be compressed: perLoad times a key, a field of one hash, and an item of one list.
func (s *farSite) write(t *testing.T, prefix string) {
	for n := range perLoad / 32 {
		pipeline := s.Pipeline()
		for i := range 32 {
			name, value := fmt.Sprint(prefix, "-", n, "-", i), make([]byte, 3*4096)
			rand.Read(value)
			pipeline.Set(t.Context(), name, value[:4096], 0)
			pipeline.HSet(t.Context(), "hash", name, value[4096:8192])
			pipeline.RPush(t.Context(), "list", value[8192:])
		}
		_, err := pipeline.Exec(t.Context())
		must(t, "write", err)
	}
}

func (s *farSite) repair(t *testing.T, args ...string) (stdout, stderr string, code int) {
	return program(t, s.end.Wrapper[0], slices.Concat(s.end.Wrapper[1:], []string{built.Repair}, args)...)
}

// TestFarLink runs a link over a long line that loses packets. With requests in flight, the target is killed behind a cut
// line, and then the syncer: during the full sync and again while the link catches up.
func TestFarLink(t *testing.T) {
	t.Parallel()
	if apart, err := processes.Apart("^TestFarLink$", t.Output()); !apart {
		must(t, "own network", err)
		return
	}
	line, err := processes.NewLine(0)
	must(t, "line", err)
	t.Cleanup(line.Close)
	line.Set(lossyLine)
	a, b := startFarSite(t, "dc-a", line.Ends[0]), startFarSite(t, "dc-b", line.Ends[1])
	syncer := processes.New("syncer", filepath.Join(t.TempDir(), "log"), built.CDC,
		"sync", "--source", a.grpc, "--target", b.grpc, "--memory", "16MiB")
	syncer.Wrapper = a.end.Wrapper
	t.Cleanup(syncer.Kill)
	showLogs(t, syncer.LogTail)
	loads := 0
	write := func() {
		loads++
		a.write(t, strconv.Itoa(loads))
	}
	sends := func() {
		before := a.end.Sent()
		write()
		testkit.Eventually(t, "the link sends", func() bool { return a.end.Sent() > before+2<<20 })
	}
	write()
	write()
	must(t, "syncer", syncer.Start())
	for range 2 {
		sends()
		line.Set(processes.Quality{Loss: 1})
		b.Kill()
		must(t, "target", b.Start(bounded(t)))
		line.Set(lossyLine)
		sends()
		syncer.Kill()
		must(t, "syncer", syncer.Start())
		testkit.Eventually(t, "all arrives", func() bool { return b.LLen(t.Context(), "list").Val() >= int64(loads*perLoad) })
	}
	wantRoundTrip(t, a, b)
	line.Set(processes.Quality{})
	if out, errs, code := a.repair(t, "diff", "--a", a.grpc, "--b", b.grpc); code != 0 {
		t.Errorf("diff: exit code %d\n%s%s", code, out, errs)
	}
	if n := b.LLen(t.Context(), "list").Val(); n != int64(loads*perLoad) {
		t.Errorf("the list has %d items", n)
	}
}

// wantRoundTrip waits until status shows the link's figures.
func wantRoundTrip(t *testing.T, a, b *farSite) {
	row := regexp.MustCompile(`default: dc-a to dc-b +(\d+) ms +[\d.]+ \w+/s`)
	testkit.Await(t, "the link's figures", func() error {
		out, errs, _ := a.repair(t, "status", "--clusters", a.grpc+","+b.grpc)
		if found := row.FindStringSubmatch(out); found == nil || len(found[1]) < len("100") {
			return errors.New(out + errs)
		}
		return nil
	})
}
