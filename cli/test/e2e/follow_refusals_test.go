package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// refuses runs a command line that must fail with an exit code and a text.
func refuses(t *testing.T, code int, text, name string, args ...string) {
	t.Helper()
	if out, errs, got := program(t, name, args...); got != code || !strings.Contains(errs, text) {
		t.Errorf("%s: exit code %d, want %d and %q\n%s%s", strings.Join(args, " "), got, code, text, out, errs)
	}
}

// A changefeed that can't move is refused with the remedy, and the application stays where it is.
func TestTakeoverRefusals(t *testing.T) {
	t.Parallel()
	dir, topic := t.TempDir(), "kafka://"+sharedBroker(t).Addr()+"/refusals"
	a, b := startSite(t, "dc-a", dir+"/a", false), startSite(t, "dc-b", dir+"/b", false)
	succeeds(t, built.Repair, "close", "--cluster", b.grpc)
	background(t, built.CDC, "sync", "--source", a.grpc, "--target", b.grpc)
	create := func(in *site, id, uri string, more ...string) []string {
		return append([]string{"changefeed", "create", "--nodes", in.grpc, "-c", id, "--sink-uri", uri}, more...)
	}
	succeeds(t, built.CDC, create(a, "orders", topic)...)
	a.reaches(t, b, "first")
	testkit.Await(t, "the topic", func() error {
		out, err := processes.Output(t.Context(), built.CDC, "verify", topic)
		if err == nil && !strings.Contains(out, "dc-a") {
			err = fmt.Errorf("it is empty: %s", out)
		}
		return err
	})
	refuses(t, 2, "--take-over dc-a", built.CDC, create(b, "orders", topic)...)
	refuses(t, 2, "only Kafka can fence", built.CDC, create(b, "hook", "http://127.0.0.1:"+freePort(t), "--take-over", "dc-a")...)

	switchover := []string{"switchover", "--from", a.grpc, "--to", b.grpc, "--changefeeds", "--no-reverse",
		"--state", filepath.Join(dir, "state")}
	eventually(t, append(switchover, "--dry-run")...)
	succeeds(t, built.CDC, "changefeed", "pause", "--nodes", a.grpc, "-c", "orders")
	refuses(t, 3, "changefeed orders of dc-a is paused", built.Repair, switchover...)
	succeeds(t, built.CDC, "changefeed", "resume", "--nodes", a.grpc, "-c", "orders")

	succeeds(t, built.CDC, create(a, "stuck", "kafka://127.0.0.1:"+freePort(t)+"/stuck")...)
	refuses(t, 5, "hasn't delivered its last changes", built.Repair, append(switchover, "--max-lag", "5s")...)
	a.reaches(t, b, "second")
	if list := succeeds(t, built.CDC, "changefeed", "list", "--nodes", a.grpc); strings.Contains(list, "paused") {
		t.Errorf("the switch has left a changefeed paused:\n%s", list)
	}
}

func TestSentinelWithTLSAndPassword(t *testing.T) {
	t.Parallel()
	port := freePort(t)
	s := startSite(t, "secure", t.TempDir(), true, "--sentinel-port", port)
	must(t, "SETUSER", s.client.ACLSetUser(t.Context(), "shop", "on", ">secret", "~*", "+@all").Err())
	for password, admitted := range map[string]bool{"secret": true, "wrong": false} {
		client := redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "default", SentinelAddrs: []string{"127.0.0.1:" + port}, TLSConfig: s.client.Options().TLSConfig,
			SentinelUsername: "shop", SentinelPassword: password, Username: "shop", Password: "secret",
		})
		defer client.Close()
		if err := client.Set(t.Context(), "k", "v", 0).Err(); (err == nil) != admitted {
			t.Errorf("with the password %s: %v", password, err)
		}
	}
	if err := plain(t, "127.0.0.1:"+port).Ping(t.Context()).Err(); err == nil {
		t.Error("it answers without TLS")
	}
}
