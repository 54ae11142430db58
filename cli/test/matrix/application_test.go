package matrix

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// The rows for what an application needs beside its keys. A path carries each, or its programs name it.

// need is such a row. named is its text in a program's output, and has checks that a cluster has it.
type need struct {
	name, named string
	has         func(tr *trip, c *cluster) error
}

const (
	script     = "return 'cached'"
	changes    = "__cdc__:default:0"
	feedsRow   = "changefeeds"
	groupsRow  = "groups"
	scriptsRow = "scripts"
)

var needs = []need{
	{"users", "user shop", func(tr *trip, c *cluster) error { return tr.as(c, "shop", "PING").Err() }},
	{"deleted users", "user left", func(tr *trip, c *cluster) error {
		return refusedWith(tr.as(c, "left", "PING").Err(), "WRONGPASS")
	}},
	{"the password", "password", func(tr *trip, c *cluster) error {
		return cmp.Or(tr.as(c, "default", "DBSIZE").Err(), refusedWith(tr.as(c, "", "DBSIZE").Err(), "NOAUTH"))
	}},
	{"settings", "setting notify_keyspace_events", func(tr *trip, c *cluster) error {
		got, err := tr.as(c, "admin", "CONFIG", "GET", "notify-keyspace-events").StringSlice()
		if err == nil && got[1] == "" {
			return errors.New("it has no notifications")
		}
		return err
	}},
	{scriptsRow, "", func(tr *trip, c *cluster) error {
		exists, err := tr.as(c, "admin", "SCRIPT", "EXISTS", redis.NewScript(script).Hash()).BoolSlice()
		if err == nil && !exists[0] {
			return errors.New("it lacks the script")
		}
		return err
	}},
	{feedsRow, "changefeed orders", func(tr *trip, c *cluster) error {
		return tr.try(tr.CDC, "changefeed", "query", "--nodes", c.grpc, "-c", "orders").Err()
	}},
	{groupsRow, "group default/mailers", func(tr *trip, c *cluster) error {
		return tr.as(c, "admin", "XINFO", "CONSUMERS", changes, "mailers").Err()
	}},
}

func refusedWith(err error, code string) error {
	if redis.HasErrorPrefix(err, code) {
		return nil
	}
	return fmt.Errorf("got %w, want %s", err, code)
}

// as runs a command as a user, whose password is its name. "" doesn't log in.
func (tr *trip) as(c *cluster, user string, args ...any) *redis.Cmd {
	client := redis.NewClient(&redis.Options{
		Addr: c.redis, Username: user, Password: user, Protocol: 2, MaxRetries: -1, ReadTimeout: testkit.Patience,
	})
	defer client.Close()
	return client.Do(tr.Context(), args...)
}

// move is a column for these rows. run returns the output of each program that has to name what is left out.
type move struct {
	name    string
	carries []string
	run     func(p *pair) (outputs []string)
}

var (
	bySettings = []string{"users", "deleted users", "the password", "settings", scriptsRow}
	withFeeds  = append(slices.Clone(bySettings), feedsRow)
)

var moves = []move{
	{"sync", nil, func(p *pair) []string { p.link(p.b.grpc); return p.reports() }},
	{"sync --settings", bySettings, func(p *pair) []string { p.link(p.b.grpc, "--settings"); return p.reports() }},
	{"sync through Kafka", nil, func(p *pair) []string { p.link(p.topic()); return p.reports() }},
	{"sync --settings through Kafka", bySettings, func(p *pair) []string {
		p.link(p.topic(), "--settings")
		return p.reports()
	}},
	{"switchover after sync", nil, func(p *pair) []string { p.link(p.b.grpc); return p.switchOver() }},
	{"switchover --changefeeds after sync --settings", withFeeds, func(p *pair) []string {
		p.link(p.b.grpc, "--settings")
		return p.switchOver("--changefeeds")
	}},
	{"failover after sync", nil, func(p *pair) []string { p.link(p.b.grpc); return p.failOver() }},
	{"failover --changefeeds after sync --settings", withFeeds, func(p *pair) []string {
		p.link(p.b.grpc, "--settings")
		return p.failOver("--changefeeds")
	}},
	{"backup and restore without --settings", nil, func(p *pair) []string { return p.backUp() }},
	{"backup --settings and restore --settings", withFeeds, func(p *pair) []string { return p.backUp("--settings") }},
}

// pair is a source with all needs, and a target with only the users admin and left.
type pair struct {
	*trip
	a, b    *cluster
	syncers []*processes.Process
}

func (tr *trip) newPair() *pair {
	p := &pair{trip: tr, b: tr.cluster(tr.T, "dc-b", 2)}
	ports, err := freeport.Find(1)
	must(tr.T, err)
	p.a = tr.cluster(tr.T, "dc-a", 2, "--driver-port", fmt.Sprint(ports[0]))
	user := func(name string) []any { return []any{"ACL", "SETUSER", name, "on", ">" + name, "~*", "+@all"} }
	for _, c := range []*cluster{p.b, p.a} {
		must(tr.T, errors.Join(tr.as(c, "", user("admin")...).Err(), tr.as(c, "", user("left")...).Err()))
	}
	for _, args := range [][]any{
		{"SET", "k", 1}, user("shop"), {"ACL", "DELUSER", "left"}, {"CONFIG", "SET", "notify-keyspace-events", "Ex"},
		{"SCRIPT", "LOAD", script}, {"XGROUP", "CREATE", changes, "mailers", "$"},
	} {
		must(tr.T, tr.as(p.a, "", args...).Err())
	}
	tr.do(tr.CDC, "changefeed", "create", "--nodes", p.a.grpc, "-c", "orders", "--sink-uri", p.topic()+".orders")
	tr.await("the password", func() error {
		return tr.try(tr.Driver, "ctl", "namespace", "set", namespace, "--password", "default",
			"--driver", fmt.Sprint("127.0.0.1:", ports[0])).Err()
	})
	return p
}

func (p *pair) topic() string {
	return "kafka://" + p.broker() + "/" + strings.NewReplacer("/", ".", "#", "").Replace(p.Name())
}

// link replicates to the target, or to a topic from which a consumer does. It returns when the target knows
// all that it lacks.
func (p *pair) link(to string, flags ...string) {
	p.do(p.Repair, "close", "--cluster", p.b.grpc)
	sync := func(from, to string) {
		p.syncers = append(p.syncers, p.background(p.CDC, append([]string{"sync", "--source", from, "--target", to}, flags...)...))
	}
	if sync(p.a.grpc, to); to != p.b.grpc {
		must(p.T, p.syncers[len(p.syncers)-1].AwaitOutput(p.Context(), "syncer started"))
		sync(to, p.b.grpc)
	}
	p.await("the target's status", func() error {
		out := p.try(p.Repair, "status", "--clusters", p.b.grpc).Stdout
		if !strings.Contains(out, "mailers") || len(flags) > 0 && strings.Contains(out, "user ") {
			return errors.New(out)
		}
		return nil
	})
}

func (p *pair) reports() []string {
	return []string{
		p.try(p.Repair, "status", "--clusters", p.a.grpc+","+p.b.grpc).Stdout,
		p.try(p.CDC, "doctor", "--nodes", p.b.grpc).Stdout,
	}
}

func (p *pair) switchOver(flags ...string) []string {
	args := append([]string{"switchover", "--from", p.a.grpc, "--to", p.b.grpc, "--no-reverse", "--state", p.file("state")}, flags...)
	p.await("the dry run", func() error { return p.try(p.Repair, append(args, "--dry-run")...).Err() })
	return []string{p.do(p.Repair, args...)}
}

func (p *pair) failOver(flags ...string) []string {
	p.await("the full sync", func() error {
		return p.try(p.Repair, "switchover", "--from", p.a.grpc, "--to", p.b.grpc, "--dry-run", "--state", p.file("state")).Err()
	})
	p.syncers[0].Kill()
	p.a.Kill()
	report := p.file("report")
	out := p.do(p.Repair, append([]string{"failover", "--to", p.b.grpc, "--from-nodes", p.a.grpc,
		"--state", p.file("state"), "--report", report}, flags...)...)
	text, err := os.ReadFile(report + ".txt")
	must(p.T, err)
	return []string{out, string(text)}
}

func (p *pair) backUp(flags ...string) []string {
	dir := p.TempDir()
	made := p.try(p.Backup, append([]string{"-lookup", p.a.grpc, "-data_dir", dir}, flags...)...)
	must(p.T, made.Err())
	p.do(p.Restore, restoring(p.b, dir, flags...)...)
	if len(flags) > 0 && !strings.Contains(p.do(p.CDC, "changefeed", "list", "--nodes", p.b.grpc), "paused") {
		p.Error("the changefeed isn't paused")
	}
	return []string{made.Stderr}
}

func TestApplicationMatrix(t *testing.T) {
	testkit.NeedsProcess(t)
	w, turns := newWorld(t), make(chan struct{}, pathsAtOnce)
	for _, m := range moves {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			turns <- struct{}{}
			t.Cleanup(func() { <-turns })
			p := (&trip{T: t, world: w}).newPair()
			outputs := m.run(p)
			for _, n := range needs {
				if slices.Contains(m.carries, n.name) {
					testkit.Await(t, n.name, func() error { return n.has(p.trip, p.b) })
				} else if n.has(p.trip, p.b) == nil {
					t.Errorf("%s: they are carried", n.name)
				}
				if n.name == "deleted users" && strings.HasPrefix(m.name, "backup") {
					continue // backup knows no cluster that still has them
				}
				for _, out := range outputs {
					if named := strings.Contains(out, n.named); !named && !slices.Contains(m.carries, n.name) {
						t.Errorf("%s: neither carried nor named:\n%s", n.name, out)
					}
				}
			}
		})
	}
}

// The manual lists the paths that carry something beside the keys, and no other paths.
func TestManualShowsWhatIsCarried(t *testing.T) {
	want := map[string]string{}
	for _, m := range moves {
		if len(m.carries) > 0 {
			want[m.name] = strings.Join(m.carries, "; ")
		}
	}
	checkManual(t, "| path | carries |", want)
}
