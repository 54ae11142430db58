package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
)

// story holds what the steps share.
type story struct {
	*shell
	a, b         *site
	kafka, topic string
	app          *application
}

type step struct {
	title string
	run   func(context.Context) error
}

func (s *story) steps() []step {
	return []step{
		{"Start two clusters of three nodes", s.startClusters},
		{"Replicate in both directions", s.link},
		{"Start an application, and read its changes", s.write},
		{"Cut the link, and fail over", s.failOver},
		{"Start the way back, which stops at a conflict", s.findConflict},
		{"Repair the conflict, and switch back while the application writes", s.failBack},
		{"Back up the primary", s.backUp},
		{"Undo a bad deploy, and keep the write after it", s.undo},
	}
}

const cart = "cart:ada"

func (s *story) startClusters(ctx context.Context) error {
	if err := s.reachKafka(ctx); err != nil {
		return err
	}
	var clusters []*process
	for _, at := range []*site{s.a, s.b} {
		p, err := s.start(at.id+".log", "zankv", "local", "--cluster-id", at.id, "--data-dir", at.id,
			"--partitions", "1", "--port-offset", strconv.Itoa(at.offset),
			"--sentinel-port", strconv.Itoa(at.port(sentinelPort)))
		if err != nil {
			return err
		}
		clusters = append(clusters, p)
	}
	starts := func(p *process) bool { return !strings.Contains(p.output(), "ready: web console") }
	ready := func() bool { return !slices.ContainsFunc(clusters, starts) }
	if err := until(ctx, "the clusters are ready", ready); err != nil {
		return err
	}
	for _, pair := range [][2]*site{{s.a, s.b}, {s.b, s.a}} {
		_, err := s.run(ctx, 0, "zankv", "namespace", "set", "--nodes", pair[0].nodes(), "--namespace", "default",
			"--sentinel-peers", pair[1].address(httpPort))
		if err != nil {
			return err
		}
	}
	return nil
}

// reachKafka fails early, because a syncer would wait for a missing broker.
func (s *story) reachKafka(ctx context.Context) error {
	if s.kafka == "" {
		return nil
	}
	first, _, _ := strings.Cut(s.kafka, ",")
	conn, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", first)
	if err != nil {
		return fmt.Errorf("--kafka: %w: want the HOST:PORT of a running broker; make kafka starts one", err)
	}
	return conn.Close()
}

func (s *story) link(ctx context.Context) error {
	if _, err := s.run(ctx, 0, "zankv-repair", "close", "--nodes", s.b.nodes()); err != nil {
		return err
	}
	if err := s.startSyncers(); err != nil {
		return err
	}
	// status exits with 0 when both first full syncs are done. A write during one would be logged as a conflict.
	err := until(ctx, "both links run", func() bool {
		_, err := s.quietly(ctx, 0, s.status()...)
		return err == nil
	})
	if err == nil {
		_, err = s.run(ctx, 0, s.status()...)
	}
	return err
}

func (s *story) status() []string {
	return []string{"zankv-repair", "status", "--clusters", s.a.nodes() + "," + s.b.nodes()}
}

func (s *story) startSyncers() error {
	for _, pair := range [][2]*site{{s.a, s.b}, {s.b, s.a}} {
		hops := []string{pair[0].nodes(), pair[1].nodes()}
		if s.kafka != "" {
			hops = slices.Insert(hops, 1, "kafka://"+s.kafka+"/"+s.topic+"-"+pair[0].id)
		}
		for i := range hops[1:] {
			_, err := s.start("sync.log", "zankv-cdc", "sync", "--source", hops[i], "--target", hops[i+1])
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *story) write(ctx context.Context) error {
	s.say("The application writes ten orders a second. It asks Redis Sentinel at %s for the primary.",
		s.a.address(sentinelPort))
	s.app = startApplication(s.a.address(sentinelPort))
	if err := s.redis(ctx, s.a, "RPUSH", cart, "book"); err != nil {
		return err
	}
	if err := until(ctx, "the application writes", func() bool { return s.app.orders.Load() >= 3 }); err != nil {
		return err
	}
	_, err := s.run(ctx, 0, "zankv-cdc", "tail", "--nodes", s.a.nodes(), "--partition", "0",
		"--table", "cart,orders", "--count", "3", "--format", "text")
	if err != nil {
		return err
	}
	s.say("Each line begins with its position in the log: term-index.")
	return until(ctx, "the standby has the cart", func() bool {
		items, _ := s.ask(ctx, s.b, "LLEN", cart) // a failure shows as a missing cart
		return items == int64(1)
	})
}

func (s *story) failOver(ctx context.Context) error {
	link := "sync-default-to-" + s.b.id
	if s.kafka != "" {
		link = "sync-default-via-" + s.topic + "-" + s.a.id
	}
	if _, err := s.run(ctx, 0, "zankv-cdc", "changefeed", "pause", "--nodes", s.a.nodes(), "-c", link); err != nil {
		return err
	}
	if err := s.redis(ctx, s.a, "RPUSH", cart, "lamp"); err != nil {
		return err
	}
	s.say("%s lacks the lamp, and the last orders. %s is alive, so the failover needs --force.", s.b.id, s.a.id)
	err := s.move(ctx, "zankv-repair", "failover", "--to", s.b.nodes(), "--from-nodes", s.a.nodes(), "--force")
	if err != nil {
		return err
	}
	return s.redis(ctx, s.b, "RPUSH", cart, "teapot")
}

// move runs a command that changes the primary, and waits until the application has followed.
func (s *story) move(ctx context.Context, line ...string) error {
	before := *s.app.server.Load()
	s.app.pause.Store(0)
	if _, err := s.run(ctx, 0, line...); err != nil {
		return err
	}
	switched := s.app.orders.Load()
	follows := func() bool { return s.app.orders.Load() > switched+1 }
	if err := until(ctx, "the application follows", follows); err != nil {
		return err
	}
	s.say("The application moved from %s to %s. Its longest write took %d ms.",
		before, *s.app.server.Load(), time.Duration(s.app.pause.Load()).Milliseconds())
	return nil
}

func (s *story) failback(answers ...string) []string {
	line := []string{"zankv-repair", "failback", "--from", s.b.nodes(), "--to", s.a.nodes(), "--dir", "saved"}
	return append(line, answers...)
}

func (s *story) findConflict(ctx context.Context) error {
	_, err := s.run(ctx, 3, s.failback()...)
	if err == nil {
		s.say("The missing orders have arrived. But two changes of one list can't be merged, so the command asks.")
	}
	return err
}

func (s *story) failBack(ctx context.Context) error {
	if err := s.move(ctx, s.failback("--diverged", s.b.id)...); err != nil {
		return err
	}
	orders, keys := s.app.orders.Load(), []any{"EXISTS"}
	for n := range orders {
		keys = append(keys, orderKey(n+1))
	}
	if found, err := s.ask(ctx, s.a, keys...); err != nil || found != orders {
		return errors.Join(fmt.Errorf("%s has %v of the %d acknowledged orders", s.a.id, found, orders), err)
	}
	s.say("%s has all %d acknowledged orders. The cart is that of %s, and the lamp is saved.", s.a.id, orders, s.b.id)
	if err := s.redis(ctx, s.a, "LRANGE", cart, "0", "-1"); err != nil {
		return err
	}
	_, err := s.run(ctx, 0, "zankv-repair", "apply", "saved/default.undo", "--print")
	return err
}

func (s *story) backUp(ctx context.Context) error {
	_, err := s.run(ctx, 0, "backup", "--nodes", s.a.nodes(), "--namespace", "default", "--data-dir", "backups")
	if err != nil {
		return err
	}
	_, err = s.run(ctx, 0, "backup", "verify", "backups")
	return err
}

func (s *story) undo(ctx context.Context) error {
	const user = "users:ada"
	for _, fields := range []string{"email ada@example.com city London", "email null", "city Paris"} {
		if err := s.redis(ctx, s.a, append([]string{"HSET", user}, strings.Fields(fields)...)...); err != nil {
			return err
		}
	}
	s.say("The second write is a bug's. A restore would lose the third one, too.")
	history, err := s.run(ctx, 0, "zankv-cdc", "history", "--nodes", s.a.nodes(), user)
	bad := regexp.MustCompile(`(\S+) +hset .*"null"`).FindStringSubmatch(history)
	if err != nil || bad == nil {
		return cmp.Or(err, errors.New("the history lacks the bad write"))
	}
	_, err = s.run(ctx, 0, "zankv-repair", "undo", "--nodes", s.a.nodes(), "--from", bad[1], "--until", bad[1],
		"--table", "users", "--backup", "backups", "--plan", "undo.txt")
	if err != nil {
		return err
	}
	if _, err := s.run(ctx, 0, "zankv-repair", "apply", "undo.txt", "--no-confirm"); err != nil {
		return err
	}
	return s.redis(ctx, s.a, "HMGET", user, "email", "city")
}

// redis prints a Redis command as a terminal of redis-cli shows it, sends it, and prints the reply.
func (s *story) redis(ctx context.Context, at *site, command ...string) error {
	s.say("%s> %s", at.id, strings.Join(command, " "))
	args := make([]any, len(command))
	for i, word := range command {
		args[i] = word
	}
	reply, err := s.ask(ctx, at, args...)
	if err != nil {
		return err
	}
	shown, err := json.Marshal(reply)
	s.indented(string(shown))
	return err
}

func (s *story) ask(ctx context.Context, at *site, args ...any) (any, error) {
	client := redis.NewClient(&redis.Options{Addr: at.address(namespacePort), ReadTimeout: stepWithin})
	defer client.Close()
	reply, err := client.Do(ctx, args...).Result()
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w", args[0], at.id, err)
	}
	return reply, nil
}

// until waits until done returns true.
func until(ctx context.Context, what string, done func() bool) error {
	for !done() {
		if err := wait.For(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
	return nil
}
