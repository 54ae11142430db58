package undotest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
	backup "github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/program"
	restore "github.com/zankv/zankv/cli/restore/app"
	"github.com/zankv/zankv/cli/test/virtual"
	cdc "github.com/zankv/zankv/cli/zankv-cdc/app"
	repair "github.com/zankv/zankv/cli/zankv-repair/app"
)

var tools = map[string]func(stdin io.Reader, stdout, stderr io.Writer) *cli.App{
	"backup": backup.New, "restore": restore.New, "zankv-cdc": cdc.New, "zankv-repair": repair.New,
}

// site is a cluster at the tools' default address, and an operator in an empty directory.
type site struct {
	*testing.T
	cluster *virtual.Cluster
	network *memnet.Network
	office  *memnet.Host
	dial    direct.Dial // of the tools
	dir     string
	clients map[int]*redis.Client
}

func withSite(t *testing.T, partitions int, test func(*site)) {
	dir := t.TempDir()
	t.Chdir(dir)
	testkit.Bubble(t, func(t *testing.T) {
		network := memnet.New()
		s := &site{T: t, network: network, office: network.Host(), dir: dir, clients: map[int]*redis.Client{}}
		s.cluster = &virtual.Cluster{ID: "dc-a", Host: network.Host(), GRPC: program.LocalNode, Partitions: partitions}
		s.cluster.Logger = slog.New(slog.DiscardHandler)
		s.dial = s.office.Dial
		s.cluster.Start(t)
		test(s)
	})
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) pass(d time.Duration) { s.must(wait.For(s.Context(), d)) }

// moment returns a time between the writes before and after the call.
func (s *site) moment() string {
	s.pass(time.Second)
	defer s.pass(time.Second)
	return time.Now().UTC().Format(time.RFC3339Nano)
}

// window runs commands, and returns the options that select them.
func (s *site) window(commands string) string {
	from := s.moment()
	s.do(commands)
	return " --from " + from + " --until " + s.moment()
}

func (s *site) try(line string) (code int, output string) {
	var out bytes.Buffer
	args := strings.Fields(line)
	code = program.Run(direct.WithNetwork(s.Context(), s.dial), tools[args[0]](strings.NewReader(""), &out, &out), args)
	return code, out.String()
}

// run runs a tool, which must exit with a code and print some texts.
func (s *site) run(code int, line string, texts ...string) string {
	s.Helper()
	got, out := s.try(line)
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		s.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, got, code, texts, out)
	}
	return out
}

// undo makes a new plan, undo.txt.
func (s *site) undo(code int, options string, texts ...string) {
	s.Helper()
	s.must(errors.Join(os.RemoveAll("undo.txt"), os.RemoveAll("undo.txt.undo")))
	s.run(code, "zankv-repair undo --plan undo.txt "+options, texts...)
	if left, _ := filepath.Glob("undo.txt*"); len(left) != map[int]int{0: 1, 6: 1}[code] {
		s.Fatalf("exit code %d has left %q", code, left)
	}
}

func (s *site) apply(code int, texts ...string) {
	s.Helper()
	s.run(code, "zankv-repair apply --no-confirm undo.txt", texts...)
}

func (s *site) file(path string) string {
	text, err := os.ReadFile(path)
	s.must(err)
	return string(text)
}

func (s *site) backUp() {
	s.run(0, "backup --qps 0 --data-dir backup --archive file://"+s.dir+"/archive")
}

// dropLog truncates the log, after an archive has had time to read it. A log keeps its last entries, so
// padding comes first, in up to two partitions of the databases in use.
func (s *site) dropLog() {
	for database := range s.clients {
		for range 140 {
			s.must(errors.Join(s.send(database, "mset {a} 1 {b} 1").Err(), s.send(database, "del {a} {b}").Err()))
		}
	}
	s.pass(15 * time.Second)
	s.cluster.DropLog(s.T)
	clear(s.clients)
	s.run(3, "zankv-cdc tail --partition 0 --from 24h", "compacted")
}

func (s *site) client(database int) *redis.Client {
	if s.clients[database] == nil {
		s.clients[database] = s.cluster.Client(database)
	}
	return s.clients[database]
}

func (s *site) send(database int, command string) *redis.Cmd {
	return s.client(database).Do(s.Context(), words(command)...)
}

func words(command string) (all []any) {
	for word := range strings.FieldsSeq(command) {
		all = append(all, word)
	}
	return all
}

// standby starts a distant cluster that is closed to clients.
func (s *site) standby() *virtual.Cluster {
	standby := &virtual.Cluster{ID: "dc-b", Host: s.network.Host(), Partitions: 1, Logger: s.cluster.Logger}
	s.network.Delay(s.cluster.Host, standby.Host, 50*time.Millisecond)
	s.network.Delay(s.office, standby.Host, 50*time.Millisecond)
	standby.Start(s.T)
	s.run(0, "zankv-repair close --nodes "+standby.GRPC)
	return standby
}

// link runs a syncer.
func (s *site) link(to *virtual.Cluster) (stop func()) {
	var syncer sync.WaitGroup
	ctx, cancel := context.WithCancel(direct.WithNetwork(s.Context(), s.dial))
	line := []string{"zankv-cdc", "sync", "--source", s.cluster.GRPC, "--target", to.GRPC}
	syncer.Go(func() { program.Run(ctx, tools["zankv-cdc"](nil, io.Discard, io.Discard), line) })
	return func() { cancel(); syncer.Wait() }
}

// do sends commands that semicolons separate, and returns their replies. "wait" lets 20 seconds pass.
func (s *site) do(commands string) string {
	s.Helper()
	var replies []string
	for command := range strings.SplitSeq(commands, ";") {
		switch strings.TrimSpace(command) {
		case "":
		case "wait":
			s.pass(20 * time.Second)
		default:
			reply, err := s.send(0, command).Result()
			if err != nil && !errors.Is(err, redis.Nil) {
				s.Fatalf("%s: %v", command, err)
			}
			replies = append(replies, fmt.Sprint(reply))
		}
	}
	return strings.Join(replies, " ")
}

func (s *site) want(commands, replies string) {
	s.Helper()
	if got := s.do(commands); got != replies {
		s.Errorf("%s: got %s, want %s", commands, got, replies)
	}
}

// many returns an MSET of numbered keys.
func many(table string, keys int, value string) string {
	var b strings.Builder
	for i := range keys {
		if i%500 == 0 {
			b.WriteString(";mset")
		}
		fmt.Fprintf(&b, " %s:%d %s", table, i, value)
	}
	return b.String()
}
