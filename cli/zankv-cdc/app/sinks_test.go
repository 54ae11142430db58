package app

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/base/testkit"
)

// startNATS starts a server with a stream of each retention, for the subjects below its name.
func startNATS(t *testing.T) (uri string) {
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(testkit.Patience) {
		t.Fatal("NATS hasn't started")
	}
	conn, err := nats.Connect(s.ClientURL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	for name, retention := range map[string]jetstream.RetentionPolicy{
		"limits": jetstream.LimitsPolicy, "queue": jetstream.WorkQueuePolicy, "interest": jetstream.InterestPolicy,
	} {
		if err == nil {
			config := jetstream.StreamConfig{Name: name, Subjects: []string{name + ".>"}, Retention: retention}
			_, err = js.CreateStream(t.Context(), config)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return s.ClientURL()
}

// unconditional returns the address of an S3 server that takes each conditional write. A real one checks
// the signature, so this one only changes the verdict.
func unconditional(t *testing.T, s *s3test.Server) string {
	target, err := url.Parse(s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.StatusCode == http.StatusPreconditionFailed {
			r.StatusCode = http.StatusOK
		}
		return nil
	}
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)
	return front.URL
}

// create and update refuse a sink in which changes would be lost or repeated, and define nothing.
//
//zankv:test release
func TestUnfitSinks(t *testing.T) {
	bucket, broker := s3test.Start(t), startNATS(t)
	t.Setenv("ZANKV_NODES", newNodeCluster(t, "dc-a", 2).grpc)
	lake, careless := bucket.URI("lake")+"&format=parquet", "s3://zankv/x?endpoint="+unconditional(t, bucket)
	const stream = "redis://127.0.0.1:1/changes" // it needn't run
	for _, step := range []struct{ id, uri, refusal string }{
		{"r1", stream, ""},
		{"r2", stream + "?maxlen=5", "changefeed r1 writes to stream changes:0"},
		{"r3", stream + "?db=1", ""},
		{"n1", broker + "/limits.a", ""},
		{"n2", broker + "/limits.a.{partition}", "changefeed n1 writes to subject limits.a.0"},
		{"n3", broker + "/limits.{changefeed}", ""},
		{"n4", broker + "/queue.a", "retention WorkQueue"},
		{"n5", broker + "/interest.a", "retention Interest"},
		{"p1", lake, ""},
		{"p2", lake + "&upload-every=1s", "changefeed p1 writes to folder s3://zankv/lake/default-0"},
		{"p3", careless + "&format=parquet", "If-None-Match"},
		{"a1", careless, "If-None-Match"},
	} {
		r := command(t, "changefeed create -c "+step.id+" --sink-uri "+step.uri)
		exists := command(t, "changefeed query -c "+step.id).stdout != ""
		if refused := step.refusal != ""; (r.code != 0) != refused || exists == refused || !strings.Contains(r.stderr, step.refusal) {
			t.Errorf("%s: exists %t, %+v; want the refusal %q", step.uri, exists, r, step.refusal)
		}
	}
	command(t, "changefeed pause -c r3")
	if r := command(t, "changefeed update -c r3 --no-confirm --sink-uri "+stream); !strings.Contains(r.stderr, "r1 writes to") {
		t.Errorf("update: %+v", r)
	}
}

// The libraries of Standard Webhooks parse a body as one JSON value.
func TestWebhookBodyIsOneValue(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	t.Setenv("ZANKV_NODES", c.grpc)
	var got lockedText
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var lines []struct{ Key string }
		if err := json.NewDecoder(r.Body).Decode(&lines); err != nil {
			lines = append(lines, struct{ Key string }{err.Error()})
		}
		for _, line := range lines {
			_, _ = got.Write([]byte(line.Key))
		}
	}))
	defer hook.Close()
	c.setIn(0, "a", "1")
	c.setIn(0, "b", "1")
	if r := command(t, "changefeed create -c hook --sink-uri "+hook.URL); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	testkit.Eventually(t, "the changes", func() bool { return len(got.String()) >= 2 })
	if text := got.String(); !strings.HasPrefix(text, "ab") {
		t.Error(text)
	}
}
