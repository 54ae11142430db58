package demo

import (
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
	syncers      []*process
	app          *application
	// beforeCut is a position in the log of a, at which the clusters were equal.
	beforeCut string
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
		{"Cut the link, and write on both sides", s.cut},
		{"Restore the link, and find what differs", s.findConflict},
		{"Repair the conflict", s.repair},
		{"Switch over while the application writes", s.switchOver},
		{"Back up the new primary", s.backUp},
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
	s.syncers = nil
	for _, pair := range [][2]*site{{s.a, s.b}, {s.b, s.a}} {
		hops := []string{pair[0].nodes(), pair[1].nodes()}
		if s.kafka != "" {
			hops = slices.Insert(hops, 1, "kafka://"+s.kafka+"/"+s.topic+"-"+pair[0].id)
		}
		for i := range hops[1:] {
			p, err := s.start("sync.log", "zankv-cdc", "sync", "--source", hops[i], "--target", hops[i+1])
			if err != nil {
				return err
			}
			s.syncers = append(s.syncers, p)
		}
	}
	return nil
}

// awaitLinks waits until each cluster has all that the other one has written so far.
func (s *story) awaitLinks(ctx context.Context) error {
	mark := time.Now().Format(time.RFC3339Nano)
	for _, from := range []*site{s.a, s.b} {
		if _, err := s.ask(ctx, from, "SET", "demo:"+from.id, mark); err != nil {
			return err
		}
	}
	return until(ctx, "both links have caught up", func() bool {
		inB, _ := s.ask(ctx, s.b, "GET", "demo:"+s.a.id) // a failure shows as a missing mark
		inA, _ := s.ask(ctx, s.a, "GET", "demo:"+s.b.id)
		return inA == mark && inB == mark
	})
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
	out, err := s.run(ctx, 0, "zankv-cdc", "tail", "--nodes", s.a.nodes(), "--partition", "0",
		"--table", "cart,orders", "--count", "3", "--format", "text")
	if err != nil {
		return err
	}
	positions := regexp.MustCompile(`(?m)^\d+-\d+`).FindAllString(out, -1)
	if len(positions) == 0 {
		return errors.New("tail printed no position")
	}
	s.beforeCut = positions[len(positions)-1]
	s.say("Each line begins with its position in the log: term-index.")
	return s.awaitLinks(ctx)
}

func (s *story) cut(ctx context.Context) error {
	if err := s.stop(s.syncers); err != nil {
		return err
	}
	return errors.Join(s.redis(ctx, s.a, "RPUSH", cart, "lamp"), s.redis(ctx, s.b, "RPUSH", cart, "teapot"))
}

func (s *story) findConflict(ctx context.Context) error {
	if err := errors.Join(s.startSyncers(), s.awaitLinks(ctx)); err != nil {
		return err
	}
	s.say("The orders have arrived. But two changes of one list can't be merged, so both clusters hold them back.")
	_, err := s.run(ctx, 1, "zankv-repair", "diff", "--a", s.a.nodes(), "--b", s.b.nodes(), "--since", s.beforeCut)
	return err
}

func (s *story) repair(ctx context.Context) error {
	list := []string{"zankv-repair", "conflicts", "list", "--nodes", s.a.nodes(), "--diverged"}
	if _, err := s.run(ctx, 0, list...); err != nil {
		return err
	}
	s.say("Keep the cart of %s. The repair is an ordinary write, which replicates.", s.a.id)
	_, err := s.run(ctx, 0, "zankv-repair", "conflicts", "apply", "--all", "--prefer", "here",
		"--nodes", s.a.nodes(), "--other", s.b.nodes(), "--no-confirm")
	if err != nil {
		return err
	}
	if err := errors.Join(s.awaitLinks(ctx), s.redis(ctx, s.b, "LRANGE", cart, "0", "-1")); err != nil {
		return err
	}
	_, err = s.run(ctx, 0, "zankv-repair", "diff", "--a", s.a.nodes(), "--b", s.b.nodes())
	return err
}

func (s *story) switchOver(ctx context.Context) error {
	if _, err := s.run(ctx, 0, "zankv-repair", "close", "--nodes", s.b.nodes()); err != nil {
		return err
	}
	before := *s.app.server.Load()
	s.app.pause.Store(0)
	if _, err := s.run(ctx, 0, "zankv-repair", "switchover", "--from", s.a.nodes(), "--to", s.b.nodes()); err != nil {
		return err
	}
	switched := s.app.orders.Load()
	follows := func() bool { return s.app.orders.Load() > switched+1 }
	if err := until(ctx, "the application follows", follows); err != nil {
		return err
	}
	orders, keys := s.app.orders.Load(), []any{"EXISTS"}
	for n := range orders {
		keys = append(keys, orderKey(n+1))
	}
	if found, err := s.ask(ctx, s.b, keys...); err != nil || found != orders {
		return errors.Join(fmt.Errorf("%s has %v of the %d acknowledged orders", s.b.id, found, orders), err)
	}
	s.say("The application moved from %s to %s. Its longest write took %d ms.\n%s has all %d acknowledged orders.",
		before, *s.app.server.Load(), time.Duration(s.app.pause.Load()).Milliseconds(), s.b.id, orders)
	return nil
}

func (s *story) backUp(ctx context.Context) error {
	_, err := s.run(ctx, 0, "backup", "--nodes", s.b.nodes(), "--namespace", "default", "--data-dir", "backups")
	if err != nil {
		return err
	}
	_, err = s.run(ctx, 0, "backup", "verify", "backups")
	return err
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
