package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// TestKafkaOAuth runs two changefeeds and a link through a broker that ends each session when its token expires.
// All must name the cause while there are no valid tokens, and continue by themselves afterwards.
func TestKafkaOAuth(t *testing.T) {
	t.Parallel()
	const lifetime = 5 * time.Second
	dir := t.TempDir()
	issuer, err := processes.StartIssuer(dir, lifetime)
	must(t, "the token endpoint", err)
	t.Cleanup(issuer.Close)
	k := ownBroker(t, processes.KafkaOptions{Mechanisms: []string{"OAUTHBEARER"}, Issuer: issuer,
		Properties: map[string]string{"connections.max.reauth.ms": fmt.Sprint(lifetime.Milliseconds())}})
	a := ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1, ClusterID: "dc-a"})
	b := ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1, ClusterID: "dc-b"})

	file := filepath.Join(dir, "token")
	replaceToken := func(lifetime time.Duration) {
		token, err := issuer.Token(lifetime)
		must(t, "a token", err)
		must(t, "a token", os.WriteFile(file+".new", []byte(token+"\n"), 0o600))
		must(t, "a token", os.Rename(file+".new", file))
	}
	logins := map[string]string{"client": issuer.Options(), "file": "sasl=oauthbearer&extension.a=b&token-file=" + file}
	uri := func(topic, login string) string { return "kafka://" + k.Addr() + "/" + topic + "?" + logins[login] }
	replaceToken(-time.Hour)
	if err := topicHasKey(bounded(t), uri("file", "file"), ""); !strings.Contains(fmt.Sprint(err), "invalid_token") {
		t.Fatalf("with an expired token: %v", err)
	}
	replaceToken(time.Hour)
	for _, id := range []string{"file", "client"} {
		_, err := operator(a).Create(bounded(t), id, "default", uri(id, id))
		must(t, "create", err)
	}
	for _, end := range []struct{ name, source, target string }{
		{"producer", a.GRPCAddrs()[0], uri("link", "client")}, {"consumer", uri("link", "file"), b.GRPCAddrs()[0]},
	} {
		p := processes.New(end.name, filepath.Join(dir, end.name), a.CDC,
			"sync", "--source", end.source, "--target", end.target)
		must(t, end.name, p.Start())
		t.Cleanup(p.Kill)
		showLogs(t, p.LogTail)
		must(t, end.name, p.AwaitOutput(bounded(t), "syncer started"))
	}
	source, target := plain(t, a.Nodes[0].Bound("default")), plain(t, b.Nodes[0].Bound("default"))
	delivered := func(key string) {
		must(t, "SET", source.Set(bounded(t), key, "v", 0).Err())
		testkit.Await(t, "the link", func() error { return target.Get(t.Context(), key).Err() })
		for id := range logins {
			processes.Await(t, "topic "+id, func(ctx context.Context) error {
				return topicHasKey(ctx, uri(id, id), key)
			})
		}
	}
	delivered("before")

	issuer.Down.Store(true)
	replaceToken(lifetime / 2)
	processes.Await(t, "the diagnoses", func(ctx context.Context) error {
		must(t, "INCR", source.Incr(bounded(t), "meanwhile").Err())
		return errors.Join(lackTokens(ctx, a), lackTokens(ctx, b))
	})

	issuer.Down.Store(false)
	replaceToken(time.Hour)
	delivered("after")
	for id := range logins {
		_, err := operator(a).Verify(bounded(t), uri(id, id))
		must(t, "verify", err)
	}
	const jwtPrefix = "eyJhbGci"
	log, err := a.Nodes[0].Output()
	if err != nil || strings.Contains(log, processes.ClientSecret) || strings.Contains(log, jwtPrefix) {
		t.Errorf("the node's log has a secret, or can't be read: %v", err)
	}
}

// lackTokens returns nil if all of a cluster's changefeeds report a failed login.
func lackTokens(ctx context.Context, c *processes.Cluster) error {
	var list struct{ Changefeeds []robustness.Feed }
	err := operator(c).Ask(ctx, &list, "changefeed", "list")
	for _, f := range list.Changefeeds {
		if f.Trouble == nil || f.Trouble.Code != changefeed.CodeBrokerAuth {
			return fmt.Errorf("%s reports %+v", f.ID, f.Trouble)
		}
	}
	return err
}

// topicHasKey returns nil if partition 0 of a topic has a record with this key.
func topicHasKey(ctx context.Context, uri, key string) error {
	config, err := kafka.ParseURI(uri)
	if err != nil {
		return err
	}
	topic, err := kafka.OpenTopic(ctx, config, "", "")
	if err != nil {
		return err
	}
	defer topic.Close()
	ends, err := topic.Ends(ctx)
	if err != nil {
		return err
	}
	for r := topic.Reader(0, -1, ends[0].End); ; {
		if m, err := r.Next(ctx); err != nil || string(m.Key) == key {
			return err
		}
	}
}
