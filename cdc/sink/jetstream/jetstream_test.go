//zankv:test system
package jetstream

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
	"github.com/zankv/zankv/cdc/sink/sinktest"
)

// start runs a real NATS server within the test.
func start(t *testing.T, o *server.Options) *server.Server {
	t.Helper()
	o.Host, o.NoSigs, o.NoLog = "127.0.0.1", true, true
	if o.Port == 0 {
		o.Port = server.RANDOM_PORT
	}
	s, err := server.NewServer(o)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("the server doesn't start")
	}
	return s
}

func storing(t *testing.T) *server.Options {
	return &server.Options{JetStream: true, StoreDir: t.TempDir()}
}

func client(t *testing.T, uri string) jetstream.JetStream {
	t.Helper()
	conn, err := nats.Connect(uri)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// lines returns the lines of a subject.
func lines(t *testing.T, js jetstream.JetStream, subject string) (all [][]byte) {
	t.Helper()
	ctx := t.Context()
	name, err := js.StreamNameBySubject(ctx, subject)
	if isMissing(err) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	var join message.Joiner
	for next := uint64(1); ; {
		raw, err := stream.GetMsg(ctx, next, jetstream.WithGetMsgSubject(subject))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		next = raw.Sequence + 1
		if raw.Header.Get(label.Type) == typeFence {
			continue
		}
		m, err := label.Read(raw.Header.Get)
		if err != nil {
			t.Fatal(err)
		}
		m.Value = raw.Data
		if m.Kind.OfStates() {
			all = append(all, m.Value)
			continue
		}
		line, err := join.Add(&m)
		if err != nil {
			t.Fatal(err)
		}
		if line != nil {
			all = append(all, append([]byte(nil), line...))
		}
	}
}

func kind(uri, options string) sinktest.Kind {
	return sinktest.Kind{
		Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return New(s) },
		New: func(t *testing.T) (string, func() [][]byte) {
			subject := strings.ReplaceAll(t.Name(), "/", ".")
			return uri + "/" + subject + options, func() [][]byte { return lines(t, client(t, uri), subject+".3") }
		},
	}
}

func TestConformance(t *testing.T) {
	o := storing(t)
	s := start(t, o)
	k := kind(s.ClientURL(), "")
	k.Save = func() {}
	k.Restart = func() {
		s.Shutdown()
		s.WaitForShutdown()
		s = start(t, &server.Options{JetStream: true, StoreDir: o.StoreDir, Port: o.Port})
	}
	sinktest.Run(t, k)
}

// A stream may have other subjects.
func TestSharedStream(t *testing.T) {
	s := start(t, storing(t))
	js := client(t, s.ClientURL())
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "shared", Subjects: []string{t.Name() + ".>", "other"}}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { // another program
		defer close(done)
		for ctx.Err() == nil {
			_, _ = js.Publish(ctx, "other", nil)
			_ = wait.For(ctx, time.Millisecond)
		}
	}()
	sinktest.Run(t, kind(s.ClientURL(), ""))
	cancel()
	<-done
}

// In a cluster the stream's leader checks the order before the messages are stored.
func TestReplicated(t *testing.T) {
	var routes []*url.URL
	var ports []int
	for range 3 {
		port, err := freeport.Range(1)
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, port)
		routes = append(routes, &url.URL{Scheme: "nats", Host: "127.0.0.1:" + strconv.Itoa(port)})
	}
	var nodes []*server.Server
	for i, port := range ports {
		o := storing(t)
		o.ServerName, o.Routes = fmt.Sprint("n", i), routes
		o.Cluster = server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: port}
		nodes = append(nodes, start(t, o))
	}
	// only the leader knows the others
	testkit.Eventually(t, "a leader", func() bool {
		return slices.ContainsFunc(nodes, func(s *server.Server) bool { return len(s.JetStreamClusterPeers()) == len(ports) })
	})
	sinktest.Run(t, kind(nodes[0].ClientURL(), "?replicas=3"))
}

// hesitant refuses every other message as a stream with replicas does while one is under way. A real
// one does that too seldom for a test.
type hesitant struct {
	jetstream.JetStream
	calls int
}

func (h *hesitant) PublishMsg(ctx context.Context, m *nats.Msg, o ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	if h.calls++; h.calls%2 == 1 {
		return nil, &jetstream.APIError{Code: 400, ErrorCode: jetstream.JSErrCodeStreamWrongLastSequenceConstant}
	}
	return h.JetStream.PublishMsg(ctx, m, o...)
}

// A message that was refused unchecked is sent again, and is still refused after another writer's.
func TestRefusalWhileUnderWay(t *testing.T) {
	ctx, js := t.Context(), client(t, start(t, storing(t)).ClientURL())
	if _, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "s", Subjects: []string{"a"}}); err != nil {
		t.Fatal(err)
	}
	s := &sender{link: &link{js: &hesitant{JetStream: js}}, subject: "a", epoch: 1}
	if err := s.send(ctx, &message.Message{}, true); err != nil || s.last != 1 {
		t.Fatalf("message %d: %v, want 1 without an error", s.last, err)
	}
	if _, err := js.Publish(ctx, "a", nil); err != nil {
		t.Fatal(err)
	}
	if err := s.send(ctx, &message.Message{}, true); !isOvertaken(err) {
		t.Fatalf("after another writer: %v, want a refusal", err)
	}
}

func check(t *testing.T, uri string) *changefeed.Error {
	t.Helper()
	s, err := New(&changefeed.Spec{ID: "f", Namespace: "default", SinkURI: uri})
	if err == nil {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // as `changefeed create`
		defer cancel()
		err = s.Check(ctx, "dc-a", "default", 1)
	}
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*changefeed.Error](err)
	if !ok || e.What == "" || e.Action == "" {
		t.Fatalf("%s: an error without words: %#v", uri, err)
	}
	return e
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Setenv("RIGHT", "s3cret")
	t.Setenv("WRONG", "secr3t")
	o := storing(t)
	o.Users = []*server.User{{Username: "me", Password: "s3cret"},
		{Username: "reader", Password: "s3cret", Permissions: &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{">"}}}}}
	at := start(t, o).ClientURL()
	at = "nats://" + at[strings.LastIndex(at, "@")+1:]
	at = "nats://" + strings.TrimPrefix(at, "nats://nats://")
	plain := start(t, &server.Options{}).ClientURL()
	for uri, want := range map[string]changefeed.Code{
		at + "/new?user=me&password-env=RIGHT":             "",
		at + "/new":                                        changefeed.CodeBrokerAuth,
		at + "/new?user=me&password-env=WRONG":             changefeed.CodeBrokerAuth,
		at + "/new?user=me&password-env=NONE":              changefeed.CodeBrokerAuth,
		at + "/new?user=reader&password-env=RIGHT":         changefeed.CodeBrokerAuth,
		at + "/no?create=false&user=me&password-env=RIGHT": changefeed.CodeTopic,
		plain + "/new":                                     changefeed.CodeSinkConfig,
		"nats://127.0.0.1:1/new":                           changefeed.CodeBrokerDown,
		at:                                                 changefeed.CodeSinkConfig,
		at + "/a.*":                                        changefeed.CodeSinkConfig,
		at + "/new?password=s3cret":                        changefeed.CodeSinkConfig,
		"nats://me:s3cret@127.0.0.1/new":                   changefeed.CodeSinkConfig,
		at + "/new?user=me":                                changefeed.CodeSinkConfig,
	} {
		e := check(t, uri)
		if want == "" && e != nil || want != "" && (e == nil || e.Code != want) {
			t.Errorf("%s: %v, want %q", uri, e, want)
		}
		if e != nil && strings.Contains(e.Error()+e.Action, "s3cret") {
			t.Errorf("%s: the error shows the password: %v", uri, e)
		}
	}
}

func TestCheckGrowth(t *testing.T) {
	uri := start(t, storing(t)).ClientURL()
	js := client(t, uri)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s.0"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, create := range []bool{true, false} {
		s, err := New(&changefeed.Spec{ID: "f", SinkURI: fmt.Sprint(uri, "/s.{partition}?create=", create)})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.CheckGrowth(t.Context(), "dc-a", "default", 2); (err == nil) != create {
			t.Errorf("create=%t: got %v", create, err)
		}
		if _, err := js.StreamNameBySubject(t.Context(), "s.1"); !isMissing(err) {
			t.Errorf("the check has created a stream: %v", err)
		}
	}
}
