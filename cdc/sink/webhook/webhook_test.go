package webhook

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/sink/sinktest"
)

const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

// receiver is a server that follows README.md. It fails now and then, before or after it has stored
// a request.
type receiver struct {
	t      *testing.T
	verify *standardwebhooks.Webhook
	array  bool

	mu     sync.Mutex
	rand   *rand.Rand
	epoch  uint64
	last   event.Position
	seq    int
	lines  [][]byte
	bodies map[string]string // by the request's id
}

func newReceiver(t *testing.T, array bool) *receiver {
	t.Helper()
	verify, err := standardwebhooks.NewWebhook(secret)
	if err != nil {
		t.Fatal(err)
	}
	return &receiver{t: t, verify: verify, array: array, rand: rand.New(rand.NewPCG(testkit.Seed(t), 3)), seq: -1,
		bodies: map[string]string{}}
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // the owner died
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.verify.Verify(body, req.Header); err != nil {
		r.t.Errorf("the signature: %v", err)
	}
	id := req.Header.Get(headerID)
	if before, ok := r.bodies[id]; ok && before != string(body) {
		r.t.Errorf("two bodies have the id %s", id)
	}
	r.bodies[id] = string(body)
	epoch, _ := strconv.ParseUint(req.Header.Get(headerEpoch), 10, 64)
	if epoch < r.epoch {
		w.WriteHeader(http.StatusConflict)
		return
	}
	r.epoch = epoch
	fails := r.rand.IntN(8)
	if fails == 0 {
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	r.store(r.split(body), req.Header)
	if fails == 1 {
		panic(http.ErrAbortHandler) // stored, but the answer is lost
	}
}

func (r *receiver) split(body []byte) (lines [][]byte) {
	if !r.array {
		return bytes.SplitAfter(bytes.TrimSuffix(body, []byte("\n")), []byte("\n"))
	}
	var all []json.RawMessage
	if err := json.Unmarshal(body, &all); err != nil {
		r.t.Error(err)
	}
	for _, line := range all {
		lines = append(lines, line)
	}
	return lines
}

// store drops the lines that it has already.
func (r *receiver) store(lines [][]byte, h http.Header) {
	var p event.Parser
	var l event.Line
	if source, _ := message.StateSource(lines[0]); source.Cluster != "" { // each counts
		r.lines = append(r.lines, lines...)
		return
	}
	for i, line := range lines {
		if err := p.Parse(line, &l); err != nil {
			r.t.Errorf("%v: %.200s", err, line)
			return
		}
		at := fmt.Sprintf("%s/%d", l.Stamp.Position, l.Seq)
		if i == 0 && h.Get(headerFirst) != at || i == len(lines)-1 && h.Get(headerLast) != at {
			r.t.Errorf("line %d of %d is %s, and the headers say %s to %s", i, len(lines), at, h.Get(headerFirst), h.Get(headerLast))
		}
		before := l.Stamp.Position.Compare(r.last)
		if l.Kind == event.LineChange && (before < 0 || before == 0 && int(l.Seq) <= r.seq) {
			continue
		}
		r.last, r.seq = l.Stamp.Position, int(l.Seq)
		r.lines = append(r.lines, bytes.TrimSuffix(bytes.Clone(line), []byte("\n")))
	}
}

func (r *receiver) received() [][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([][]byte(nil), r.lines...)
}

func TestConformance(t *testing.T) {
	t.Setenv("WEBHOOK_SECRET", secret)
	for _, format := range []string{"lines", "array"} {
		t.Run(format, func(t *testing.T) {
			sinktest.Run(t, sinktest.Kind{
				Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return New(s) }, Forgets: true,
				New: func(t *testing.T) (string, func() [][]byte) {
					r := newReceiver(t, format == "array")
					s := httptest.NewServer(r)
					t.Cleanup(s.Close)
					return s.URL + "/hook?tenant=7&zankv-secret-env=WEBHOOK_SECRET&zankv-batch-bytes=4096&zankv-format=" + format, r.received
				},
			})
		})
	}
}

func TestURI(t *testing.T) {
	for uri, want := range map[string]string{
		"https://h/a/b":                        "https://h/a/b",
		"https://h/a?z=1&a=2":                  "https://h/a?z=1&a=2",
		"http://h:81/a?zankv-timeout=5s&key=7": "http://h:81/a?key=7",
		"https://me:s3cret@h/a":                "",
		"https:///a":                           "",
		"https://h/a#b":                        "",
		"https://h/a?zankv-secret=s3cret":      "",
		"http://h/a?zankv-ca=file":             "",
		"https://h/a?zankv-format=xml":         "",
	} {
		c, err := ParseURI(uri)
		if (err == nil) != (want != "") || err == nil && c.URL.String() != want {
			t.Errorf("%s: %v, %v", uri, c, err)
		}
		if err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("the error shows a secret: %v", err)
		}
	}
}

// check returns the error that a user of `changefeed create` sees.
func check(t *testing.T, uri string) *changefeed.Error {
	t.Helper()
	s, err := New(&changefeed.Spec{ID: "f", Namespace: "default", SinkURI: uri})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.Check(t.Context(), "dc-a", "default", 1)
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*changefeed.Error](err)
	if !ok || e.What == "" || e.Action == "" {
		t.Fatalf("an error without words: %#v", err)
	}
	return e
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Setenv("TOKEN", "s3cret")
	asked := make(chan string, 1)
	mux := http.NewServeMux()
	mux.HandleFunc("/s3cret/{status}", func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.PathValue("status"))
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	})
	mux.HandleFunc("/elsewhere", func(http.ResponseWriter, *http.Request) { asked <- "it followed a redirection" })
	mux.HandleFunc("/slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	s := httptest.NewServer(mux)
	defer s.Close()
	for path, want := range map[string]changefeed.Code{
		"/s3cret/200": "", "/s3cret/204": "",
		"/s3cret/301": changefeed.CodeSinkConfig, "/s3cret/307": changefeed.CodeSinkConfig, "/s3cret/404": changefeed.CodeSinkConfig,
		"/s3cret/401": changefeed.CodeBrokerAuth, "/s3cret/413": changefeed.CodeMessageTooLarge, "/s3cret/429": changefeed.CodeTargetOverload,
		"/s3cret/500": changefeed.CodeTargetRefused, "/slow": changefeed.CodeSinkSlow,
	} {
		e := check(t, s.URL+path+"?zankv-token-env=TOKEN&zankv-timeout=1s")
		if want == "" && e != nil || want != "" && (e == nil || e.Code != want) {
			t.Errorf("%s: %v, want %q", path, e, want)
		}
		if e != nil && strings.Contains(e.Error()+e.Action, "s3cret") {
			t.Errorf("%s: the error shows a secret: %v", path, e)
		}
	}
	if e := check(t, "http://127.0.0.1:1/s3cret"); e == nil || e.Code != changefeed.CodeTargetDown || strings.Contains(e.Error(), "s3cret") {
		t.Errorf("no server: %v", e)
	}
	if e := check(t, s.URL+"?zankv-token-env=NONE"); e == nil || e.Code != changefeed.CodeSinkConfig {
		t.Errorf("no token: %v", e)
	}
	select {
	case what := <-asked:
		t.Error(what)
	default:
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC)
	for value, want := range map[string]time.Duration{"": 0, "120": 2 * time.Minute, "Thu, 24 Dec 2026 18:00:05 GMT": 5 * time.Second, "soon": 0, "-3": 0} {
		if got := retryAfter(value, now); got != want {
			t.Errorf("%q: %v", value, got)
		}
	}
}

// The pause that a server asks for is kept, and the meter says meanwhile what is wrong.
func TestWaitsAsAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var times []time.Time
		s := &Sink{config: &Config{URL: &url.URL{Scheme: "http", Host: "h"}, Timeout: time.Second}}
		s.client = &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			_ = r.Body.Close()
			times = append(times, time.Now())
			resp := &http.Response{StatusCode: 503, Header: http.Header{"Retry-After": {"90"}}, Body: http.NoBody}
			if len(times) == 3 {
				resp.StatusCode = 200
			}
			return resp, nil
		})}
		a := &sender{sink: s, meter: new(changefeed.Meter)}
		u := streamtest.New(1).Event()
		if err := a.Append(t.Context(), &message.Batch{Messages: u.Messages}); err != nil {
			t.Fatal(err)
		}
		if len(times) != 3 || times[2].Sub(times[0]) != 3*time.Minute || a.meter.Retries.Load() != 2 || a.meter.Trying.Load() != nil {
			t.Errorf("tried at %v, %d retries", times, a.meter.Retries.Load())
		}
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A receiver drops a request whose id it knows. So messages that are sent again as new ones, by another
// changefeed or in another snapshot, need new ids.
func TestNewRequestsHaveNewIDs(t *testing.T) {
	ids := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "z&a=%7e" {
			t.Errorf("the server's options have become %s", r.URL.RawQuery)
		}
		ids <- r.Header.Get(headerID)
	}))
	defer server.Close()
	sink, err := New(&changefeed.Spec{SinkURI: server.URL + "?z&zankv-format=array&a=%7e"})
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Close()
	s := &sender{sink: sink, meter: new(changefeed.Meter)}
	for range 2 {
		if err := s.Append(t.Context(), &message.Batch{Messages: []message.Message{{Value: []byte("{}")}}}); err != nil {
			t.Fatal(err)
		}
	}
	if first := <-ids; first == <-ids {
		t.Errorf("both have the id %s", first)
	}
}
