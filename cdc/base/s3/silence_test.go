package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
)

// slowServer answers like S3, on a bubble's clock, where no real server can run. Each object has slowContent.
type slowServer struct {
	ctx context.Context
	// The first stalls requests stop for ever: before their first byte if mute, and otherwise in a body.
	stalls   int64
	mute     bool
	pause    time.Duration // before each piece of a body
	requests atomic.Int64
}

var slowContent = bytes.Repeat([]byte("0123456789"), 200_000)

func (s *slowServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	stalled := s.requests.Add(1) <= s.stalls
	if stalled && (s.mute || r.Method != http.MethodGet) {
		<-s.ctx.Done()
		return
	}
	for err := error(nil); err == nil; _, err = io.CopyN(io.Discard, r.Body, 128<<10) {
		_ = wait.For(s.ctx, s.pause)
	}
	if w.Header().Set("ETag", `"1"`); r.Method == http.MethodDelete {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	var content []byte
	if r.URL.RawQuery != "" {
		content = []byte("<ListBucketResult><Contents><Key>o</Key></Contents></ListBucketResult>")
	} else if r.Method == http.MethodGet {
		content = slowContent
	}
	r.Header.Del("If-None-Match")
	http.ServeContent(slowWriter{w, s, stalled}, r, "", time.Now(), bytes.NewReader(content))
}

type slowWriter struct {
	http.ResponseWriter
	server  *slowServer
	stalled bool
}

func (w slowWriter) Write(p []byte) (int, error) {
	if w.stalled {
		n, _ := w.ResponseWriter.Write(p[:len(p)/2])
		w.ResponseWriter.(http.Flusher).Flush()
		<-w.server.ctx.Done()
		return n, io.ErrShortWrite
	}
	_ = wait.For(w.server.ctx, w.server.pause)
	return w.ResponseWriter.Write(p)
}

// run calls test in a bubble, with a bucket on the server.
func (s *slowServer) run(t *testing.T, test func(context.Context, *Bucket) error) (err error) {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test-secret")
	testkit.Bubble(t, func(t *testing.T) {
		s.ctx = t.Context()
		t.Cleanup(func() { time.Sleep(time.Second) }) // net/http lingers before it closes a connection
		host := memnet.New().Host()
		listener, failed := host.Listen("127.0.0.1:9000")
		if failed != nil {
			t.Fatal(failed)
		}
		server := &http.Server{Handler: s}
		go server.Serve(listener)
		defer server.Close()
		dial := func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) }
		transports.by = map[string]*http.Transport{"": {DialContext: dial}}
		defer clear(transports.by)
		b, failed := Open(Location{Bucket: "bucket", Endpoint: "http://" + listener.Addr().String()}, time.Minute)
		if failed != nil {
			t.Fatal(failed)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		err = test(ctx, b)
	})
	return err
}

func readWithPause(ctx context.Context, b *Bucket, pause time.Duration) error {
	o, err := b.Open(ctx, "o")
	if err != nil {
		return err
	}
	defer o.Close()
	var got bytes.Buffer
	for err == nil {
		time.Sleep(pause)
		_, err = io.CopyN(&got, o, 500_000)
	}
	if !bytes.Equal(got.Bytes(), slowContent) {
		return fmt.Errorf("wrong content of %d bytes: %w", got.Len(), err)
	}
	return nil
}

func TestSilence(t *testing.T) {
	for name, operation := range map[string]func(context.Context, *Bucket) error{
		"read":             func(ctx context.Context, b *Bucket) error { return readWithPause(ctx, b, 0) },
		"read with pauses": func(ctx context.Context, b *Bucket) error { return readWithPause(ctx, b, time.Hour) },
		"create":           func(ctx context.Context, b *Bucket) error { return b.Create(ctx, "o", slowContent) },
		"stat":             func(ctx context.Context, b *Bucket) error { return b.Stat(ctx, "o") },
		"remove":           func(ctx context.Context, b *Bucket) error { return b.Remove(ctx, "o") },
		"check":            func(ctx context.Context, b *Bucket) error { return b.Check(ctx) },
		"put": func(ctx context.Context, b *Bucket) error {
			return b.Put(ctx, "o", bytes.NewBuffer(slowContent), int64(len(slowContent)))
		},
		"list": func(ctx context.Context, b *Bucket) error {
			all, err := b.List(ctx, "")
			if err == nil && len(all) != 1 {
				err = fmt.Errorf("listed %v", all)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := &slowServer{stalls: 2}
			if err := s.run(t, operation); err != nil || s.requests.Load() != 3 {
				t.Errorf("two stalls: %v after %d requests", err, s.requests.Load())
			}
			s = &slowServer{pause: longestSilence / 5}
			if err := s.run(t, operation); err != nil || s.requests.Load() != 1 {
				t.Errorf("a slow server: %v after %d requests", err, s.requests.Load())
			}
			s = &slowServer{stalls: 1000, mute: true}
			e, ok := errors.AsType[*Error](s.run(t, operation))
			if !ok || e.Final || !strings.Contains(e.Why, "silent") || s.requests.Load() != mostStalls {
				t.Errorf("a mute server: %v after %d requests", e, s.requests.Load())
			}
		})
	}
}
