package app

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/feed/feedtest"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

// cluster is a cluster of one node. It serves the feed of the namespace default and the
// administration of changefeeds. It has no workers: tests claim partitions themselves.
type cluster struct {
	*feedtest.Namespace
	registry changefeed.Registry
}

func newCluster(t *testing.T, histories ...*feedtest.History) *cluster {
	t.Helper()
	store := memmeta.New()
	t.Cleanup(func() { store.Close() })
	c := &cluster{registry: store.Changefeeds()}
	c.Namespace = feedtest.NewNamespaceWith(t, func(address string, g grpc.ServiceRegistrar) {
		source, err := worker.NewFeedSource(worker.FeedSourceOptions{Cluster: "dc-a", Nodes: []string{address}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { source.Close() })
		admin.NewServer(admin.Options{
			Registry: c.registry, Source: source, PauseWithin: 200 * time.Millisecond,
			Partitions: func(namespace string) (uint32, bool) { return uint32(len(histories)), namespace == "default" },
			Sinks:      map[string]func(context.Context, *changefeed.Spec) error{"file": checkSink, "kafka": func(context.Context, *changefeed.Spec) error { return nil }},
		}).Register(g)
	}, histories...)
	return c
}

func checkSink(_ context.Context, s *changefeed.Spec) error {
	if !strings.HasPrefix(s.SinkURI, "file:///") {
		return &changefeed.Error{Code: changefeed.CodeSinkConfig, Final: true, What: "a host in " + s.SinkURI, Action: "file:///folder has none"}
	}
	return nil
}

// own claims a partition and saves progress, as a worker does.
func (c *cluster) own(t *testing.T, id string, partition uint32, p changefeed.Progress) changefeed.Claim {
	t.Helper()
	claim, err := c.registry.Claim(t.Context(), id, partition, "10.0.0.1:12382")
	if err != nil {
		t.Fatal(err)
	}
	p.Owner, p.Epoch, p.Updated, p.Generation = "10.0.0.1:12382", claim.Epoch(), time.Now().UnixNano(), 1
	if err := claim.Save(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	return claim
}

// result is a command's exit code and output.
type result struct {
	code           int
	stdout, stderr string
}

// command runs zankv-cdc. Its arguments are the words, which are separated by spaces, and then
// more.
func command(t *testing.T, words string, more ...string) result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	args := append(append([]string{"zankv-cdc"}, strings.Fields(words)...), more...)
	code := program.Run(t.Context(), New(strings.NewReader(""), &stdout, &stderr), args)
	return result{code, stdout.String(), stderr.String()}
}

// must runs a command that must succeed and print nothing on standard error. It returns the
// standard output.
func must(t *testing.T, words string, more ...string) string {
	t.Helper()
	r := command(t, words, more...)
	if r.code != 0 || r.stderr != "" {
		t.Fatalf("%s %q: exit %d: %s", words, more, r.code, r.stderr)
	}
	return r.stdout
}

// check returns an error unless the exit code is code and the outputs contain stdout and stderr.
func (r result) check(code int, stdout, stderr string) error {
	if r.code == code && strings.Contains(r.stdout, stdout) && strings.Contains(r.stderr, stderr) {
		return nil
	}
	return errors.New(strings.Join([]string{"got", r.stdout, r.stderr}, "\n"))
}
