package webhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// Names of the headers. The first three are those of standardwebhooks.com.
const (
	headerID        = "Webhook-Id"
	headerTimestamp = "Webhook-Timestamp"
	headerSignature = "Webhook-Signature"

	headerCluster    = "Zankv-Cluster"
	headerNamespace  = "Zankv-Namespace"
	headerPartition  = "Zankv-Partition"
	headerChangefeed = "Zankv-Changefeed"
	headerEpoch      = "Zankv-Epoch"
	headerFirst      = "Zankv-First"
	headerLast       = "Zankv-Last"
)

// answerBytes bounds what is read of an answer. A connection with a longer one isn't used again.
const answerBytes = 64 << 10

// request is a request that may be sent several times.
type request struct {
	id          string
	headers     map[string]string
	first, last string
	body        [][]byte
}

var (
	lineFeed = []byte("\n")
	comma    = []byte(",")
)

// body returns the pieces of a request's body. They point into the messages.
func (s *Sink) body(messages []message.Message) [][]byte {
	pieces := make([][]byte, 0, 2*len(messages)+2)
	if !s.config.Array {
		for i := range messages {
			pieces = append(pieces, messages[i].Value, lineFeed)
		}
		return pieces
	}
	pieces = append(pieces, []byte("["))
	for i := range messages {
		if i > 0 {
			pieces = append(pieces, comma)
		}
		pieces = append(pieces, messages[i].Value)
	}
	return append(pieces, []byte("]"))
}

// post sends a request once. wish is how long the server wants the next try to wait.
func (s *Sink) post(ctx context.Context, r *request) (wish time.Duration, problem *changefeed.Error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	req, body, err := s.request(ctx, r)
	if err != nil {
		return 0, s.problem(&secretError{err})
	}
	resp, err := s.client.Do(req)
	if err != nil {
		cancel()
		body.wait() // the messages are the caller's again
		return 0, s.problem(err)
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, answerBytes)) // only the status counts
	_ = resp.Body.Close()
	cancel()
	body.wait()
	if resp.StatusCode/100 == 2 {
		return 0, nil
	}
	return retryAfter(resp.Header.Get("Retry-After"), time.Now()), s.refused(resp)
}

func (s *Sink) request(ctx context.Context, r *request) (*http.Request, *pieces, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.config.URL.String(), nil)
	if err != nil {
		return nil, nil, err
	}
	h := req.Header
	h.Set("User-Agent", "ZanKV")
	h.Set("Content-Type", "application/x-ndjson")
	if s.config.Array {
		h.Set("Content-Type", "application/json")
	}
	for name, value := range r.headers {
		h.Set(name, value)
	}
	if r.first != "" {
		h.Set(headerFirst, r.first)
		h.Set(headerLast, r.last)
	}
	if err := s.sign(h, r, time.Now()); err != nil {
		return nil, nil, err
	}
	if s.config.Token.Given() {
		token, err := s.config.Token.Read()
		if err != nil {
			return nil, nil, err
		}
		h.Set("Authorization", "Bearer "+token)
	}
	body := newPieces(r.body)
	for _, piece := range r.body {
		req.ContentLength += int64(len(piece))
	}
	if req.ContentLength == 0 {
		_ = body.Close()
		req.Body = http.NoBody
	} else {
		req.Body = body
	}
	return req, body, nil
}

// sign sets the headers of standardwebhooks.com. A secret that begins with whsec_ is in base64.
func (s *Sink) sign(h http.Header, r *request, now time.Time) error {
	at := strconv.FormatInt(now.Unix(), 10)
	h.Set(headerID, r.id)
	h.Set(headerTimestamp, at)
	if !s.config.Secret.Given() {
		return nil
	}
	secret, err := s.config.Secret.Read()
	if err != nil {
		return err
	}
	key := []byte(secret)
	if encoded, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if key, err = base64.StdEncoding.DecodeString(encoded); err != nil {
			return fmt.Errorf("what follows whsec_ in the secret isn't base64")
		}
	}
	mac := hmac.New(sha256.New, key)
	_, _ = io.WriteString(mac, r.id+"."+at+".") // a hash never fails
	for _, piece := range r.body {
		_, _ = mac.Write(piece)
	}
	h.Set(headerSignature, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return nil
}

// retryAfter reads the header, which has a number of seconds or a time.
func retryAfter(value string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return at.Sub(now)
	}
	return 0
}

// pieces is a request's body. net/http may read it a little longer than the request takes, and closes
// it when it is done.
type pieces struct {
	net.Buffers
	once   sync.Once
	closed chan struct{}
}

func newPieces(all [][]byte) *pieces {
	// net.Buffers consumes the slice, and the request may be repeated.
	return &pieces{Buffers: append(net.Buffers(nil), all...), closed: make(chan struct{})}
}

// Close implements io.Closer.
func (p *pieces) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pieces) wait() { <-p.closed }
