package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cli/test/processes"
)

// linkedSites returns a primary and its standby, with links that carry settings, and no Sentinel.
func linkedSites(t *testing.T) (a, b *site) {
	dir := t.TempDir()
	a, b = startSite(t, "dc-a", dir+"/a", false), startSite(t, "dc-b", dir+"/b", false, "--syncer-write-only")
	background(t, built.CDC, "sync", "--source", a.grpc, "--target", b.grpc, "--settings")
	background(t, built.CDC, "sync", "--source", b.grpc, "--target", a.grpc, "--settings")
	a.reaches(t, b, "first")
	return a, b
}

func TestOldPrimaryLearnsOverLink(t *testing.T) {
	t.Parallel()
	a, b := linkedSites(t)
	eventually(t, "switchover", "--from", a.grpc, "--to", b.grpc, "--dry-run")
	succeeds(t, built.Repair, "failover", "--to", b.grpc, "--from-nodes", a.grpc, "--force",
		"--state", filepath.Join(t.TempDir(), "state"))
	testkit.Await(t, "the old primary's refusal", func() error {
		err := a.client.Set(t.Context(), "k", 1, 0).Err()
		if !redis.HasErrorPrefix(err, "The cluster is only allowing syncer write") {
			return fmt.Errorf("SET: %w", err)
		}
		return nil
	})
	b.reaches(t, a, "second")
}

func TestSwitchoverRefusesUserOfStandby(t *testing.T) {
	t.Parallel()
	a, b := linkedSites(t)
	args := []string{"switchover", "--from", a.grpc, "--to", b.grpc, "--state", filepath.Join(t.TempDir(), "state")}
	eventually(t, append(args, "--dry-run")...)
	must(t, "SETUSER", b.client.ACLSetUser(t.Context(), "stray", "on", ">secret").Err())
	refuses(t, 3, "user stray (only in dc-b)", built.Repair, args...)
	if out, _, _ := program(t, built.CDC, "doctor", "--nodes", a.grpc); !strings.Contains(out, "user stray") {
		t.Errorf("doctor in the primary doesn't name the user:\n%s", out)
	}
	must(t, "DELUSER", b.client.ACLDelUser(t.Context(), "stray").Err())
	succeeds(t, built.Repair, args...)
}

func TestTopicsOfDatabasesAndTablesMove(t *testing.T) {
	t.Parallel()
	a, b := linkedSites(t)
	broker := "kafka://" + sharedBroker(t).Addr() + "/"
	for id, options := range map[string][]string{
		"databases": {"--sink-uri", broker + "{cluster}.all.{namespace}", "--all-databases"},
		"tables":    {"--sink-uri", broker + "{cluster}.each.{table}", "--records", "state", "--key", "users:*"},
	} {
		succeeds(t, built.CDC, append([]string{"changefeed", "create", "--nodes", a.grpc, "-c", id, "--handover"}, options...)...)
	}
	// Database 2 is first used in the new primary.
	for turn, s := range []*site{a, b, a} {
		for db := range min(turn+2, 3) {
			client := redis.NewClient(&redis.Options{Addr: s.Addr(processes.NamespacePort, 0), DB: db})
			defer client.Close()
			must(t, "INCR", client.Incr(t.Context(), "users:count").Err())
		}
		if other := []*site{b, a, nil}[turn]; other != nil {
			args := []string{"switchover", "--from", s.grpc, "--to", other.grpc, "--changefeeds",
				"--state", filepath.Join(t.TempDir(), "state")}
			eventually(t, append(args, "--dry-run")...)
			succeeds(t, built.Repair, args...)
		}
	}
	for topic, want := range map[string]string{
		"all.default": "123", "all.default_db1": "123", "all.default_db2": "12",
	} {
		processes.Await(t, topic, func(ctx context.Context) error {
			got := ""
			err := eachMessage(ctx, broker+"dc-a."+topic, func(m *message.Message) error {
				if _, value, _ := strings.Cut(string(m.Value), `"value":"`); string(m.Key) == "users:count" {
					got += value[:1]
				}
				return nil
			})
			if err == nil && got != want {
				return fmt.Errorf("the counter went through %q, want %q", got, want)
			}
			return err
		})
		succeeds(t, built.CDC, "verify", broker+"dc-a."+topic)
	}
	processes.Await(t, "the table's topic", func(ctx context.Context) error {
		got, err := tableOf(ctx, broker+"dc-a.each.users", jsonRow)
		if err == nil && got["users:count"].Value != "3" {
			return fmt.Errorf("it has %v", got)
		}
		return err
	})
}
