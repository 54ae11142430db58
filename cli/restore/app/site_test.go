package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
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
	backup "github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/restoretest"
	"github.com/zankv/zankv/cli/test/virtual"
	cdc "github.com/zankv/zankv/cli/zankv-cdc/app"
)

// site has clusters in a bubble, a directory for backups, and an operator's machine.
type site struct {
	*testing.T
	network       *memnet.Network
	office        direct.Dial
	data, archive string
}

// server is a cluster with clients of its first databases.
type server struct {
	*virtual.Cluster
	db [3]*redis.Client
}

func inSite(t *testing.T, test func(s *site)) {
	testkit.Bubble(t, func(t *testing.T) {
		network := memnet.New()
		test(&site{t, network, network.Host().Dial, t.TempDir() + "/backup", t.TempDir()})
	})
}

func (s *site) start(id string, partitions int) *server {
	c := &server{Cluster: &virtual.Cluster{ID: id, Host: s.network.Host(), Partitions: partitions}}
	c.Logger = slog.New(slog.DiscardHandler)
	c.Start(s.T)
	for number := range c.db {
		c.db[number] = c.Client(number)
	}
	return c
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// pass lets time pass on the virtual clock.
func (s *site) pass(d time.Duration) { time.Sleep(d) }

// archived lets the archives take all writes.
func (s *site) archived() { s.pass(11 * time.Second) }

func (s *site) runOn(ctx context.Context, network direct.Dial, line string) (code int, output string) {
	tools := map[string]func(io.Reader, io.Writer, io.Writer) *cli.App{
		"backup": backup.New, "restore": New, "zankv-cdc": cdc.New,
	}
	var out, errs bytes.Buffer
	args := strings.Fields(line)
	code = program.Run(direct.WithNetwork(ctx, network), tools[args[0]](strings.NewReader(""), &out, &errs), args)
	s.Logf("$ %s\n%s%sexit %d", line, &errs, &out, code)
	return code, errs.String() + out.String()
}

// run runs a command line, and compares its exit code and parts of its output.
func (s *site) run(line string, want int, parts ...string) string {
	s.Helper()
	code, output := s.runOn(s.Context(), s.office, line)
	if code != want || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(output, part) }) {
		s.Fatalf("want exit %d and %q", want, parts)
	}
	return output
}

func (s *site) nightly(c *server) string {
	return fmt.Sprintf("backup --nodes %s --data-dir %s --archive %s", c.GRPC, s.data, s.archive)
}

func (s *site) restore(c *server, options string) string {
	return fmt.Sprintf("restore --nodes %s --data %s --qps 10 %s", c.GRPC, s.data, options)
}

// tapped shows each write to tap, which returns the number of bytes that get through.
type tapped struct {
	net.Conn
	tap func([]byte) int
}

func (c tapped) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p[:c.tap(p)])
	if n < len(p) {
		return n, errors.Join(err, c.Close(), net.ErrClosed)
	}
	return n, err
}

// kill runs a command until tap cuts one of its writes. From then on it sends nothing, and its changes of files
// are undone.
func (s *site) kill(line string, tap func([]byte) int) (killed bool) {
	s.Helper()
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	var mu sync.Mutex
	left := s.TempDir()
	once := func(p []byte) (n int) {
		mu.Lock()
		defer mu.Unlock()
		if killed {
			return 0
		}
		if n = tap(p); n < len(p) {
			killed = true
			linkFiles(s.data, left)
			cancel()
		}
		return n
	}
	code, _ := s.runOn(ctx, func(ctx context.Context, address string) (net.Conn, error) {
		c, err := s.office(ctx, address)
		if err != nil {
			return nil, err
		}
		return tapped{c, once}, nil
	}, line)
	s.pass(time.Second) // the nodes execute what has reached them
	mu.Lock()
	defer mu.Unlock()
	if killed {
		s.must(errors.Join(os.RemoveAll(s.data), os.Rename(left, s.data)))
	} else if code != 0 {
		s.Fatal("the command has failed by itself")
	}
	return killed
}

// linkFiles copies a directory, except for files that vanish meanwhile.
func linkFiles(from, to string) {
	_ = fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, _ error) error {
		if e.IsDir() {
			_ = os.Mkdir(filepath.Join(to, name), 0o700)
		} else {
			_ = os.Link(filepath.Join(from, name), filepath.Join(to, name))
		}
		return nil
	})
}

// killAt kills a command before it sends a text.
func (s *site) killAt(line, text string) {
	s.Helper()
	before := func(p []byte) int {
		head, _, _ := bytes.Cut(p, []byte(text))
		return len(head)
	}
	if !s.kill(line, before) {
		s.Fatalf("the command never sent %q", text)
	}
}

// hiddenFiles returns what restores have left beside the backups, by the first letters of the names.
func (s *site) hiddenFiles(letters string) []string {
	top, _ := filepath.Glob(s.data + "/.[" + letters + "]*")
	below, _ := filepath.Glob(s.data + "/databases/.[" + letters + "]*")
	return append(top, below...)
}

// changeMachine leaves the backups at another path, without journals and temporary files.
func (s *site) changeMachine() {
	for _, path := range s.hiddenFiles("mru") {
		s.must(os.RemoveAll(path))
	}
	s.must(os.Rename(s.data, s.data+"2"))
	s.data += "2"
}

// fill writes small keys of all types, and collections of several pieces.
func (s *site) fill(c *redis.Client) {
	pipe, ctx := c.Pipeline(), s.Context()
	for i := range 8 {
		for _, line := range []string{
			"SET a:s# v", "SET b:s# v EX 900000", "SETBIT s# 9 1", "HSET a:h# f 1 g 2", "HEXPIRE a:h1 900000 FIELDS 1 f",
			"SADD b:m# x y", "ZADD a:z# 2 x 1.5 y", "RPUSH b:l# x y x", "XADD a:x# 1-1 f v", "JSON.SET b:j# $ [1]",
		} {
			pipe.Do(ctx, arguments(strings.ReplaceAll(line, "#", fmt.Sprint(i)))...)
		}
	}
	for i := range 9 {
		item := fmt.Sprintf("%065536d", i)
		pipe.RPush(ctx, "a:list", item)
		pipe.HSet(ctx, "b:hash", i, item)
		pipe.Do(ctx, "XADD", "a:stream", fmt.Sprint("1-", i+1), "f", item)
	}
	pipe.Expire(ctx, "a:list", 1000*time.Hour)
	_, err := pipe.Exec(ctx)
	s.must(err)
}

func arguments(line string) (all []any) {
	for _, word := range strings.Fields(line) {
		all = append(all, word)
	}
	return all
}

func (s *site) do(c *redis.Client, lines ...string) {
	s.Helper()
	for _, line := range lines {
		restoretest.Do(s.T, c, arguments(line)...)
	}
}

// content returns the keys of all databases, each behind its database's number, and the functions.
func (s *site) content(c *server) map[string]string {
	all := map[string]string{}
	for _, l := range c.db[0].FunctionList(s.Context(), redis.FunctionListQuery{WithCode: true}).Val() {
		all["library "+l.Name] = l.Code
	}
	for number, db := range c.db {
		for key, value := range restoretest.Content(s.T, db) {
			all[fmt.Sprint(number, " ", key)] = value
		}
	}
	return all
}

// unfinished reports whether the cluster's health shows a restore.
func (s *site) unfinished(c *server) bool {
	s.pass(11 * time.Second) // the nodes judge their health every 10 seconds
	code, output := s.runOn(s.Context(), s.office, "zankv-cdc doctor --nodes "+c.GRPC)
	return code != 0 && strings.Contains(output, "hasn't finished, so keys may be missing")
}
