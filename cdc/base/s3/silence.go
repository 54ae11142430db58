package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// longestSilence is how long a request may wait for the server to take or send its next bytes.
	longestSilence = time.Minute
	// answerBytes bounds an answer that isn't an object. A page of a listing has a few MiB at most.
	answerBytes = 64 << 20
)

var errSilent = fmt.Errorf("the server was silent for %s", longestSilence)

// watchedTransport ends requests that make no progress, with errSilent.
//
// The library repeats a request only if RoundTrip fails. So RoundTrip reads listings and other small
// answers to their end. The content of an object is left to Object, which continues after a failure.
type watchedTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t watchedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.send(r)
	if err == nil && !carriesObject(r, answer) {
		err = readAhead(answer)
	}
	if errors.Is(err, errSilent) {
		noteStall(r)
	}
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// send returns when the header of the answer has arrived.
func (t watchedTransport) send(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(longestSilence, func() { cancel(errSilent) })
	defer timer.Stop()
	if r = r.WithContext(ctx); r.Body != nil && r.Body != http.NoBody {
		r.Body = requestBody{r.Body, timer}
	}
	answer, err := t.next.RoundTrip(r)
	if err != nil {
		cancel(nil)
		return nil, orSilence(ctx, err)
	}
	answer.Body = answerBody{answer.Body, timer, ctx, cancel}
	return answer, nil
}

func carriesObject(r *http.Request, answer *http.Response) bool {
	return r.Method == http.MethodGet && r.URL.RawQuery == "" && answer.StatusCode < http.StatusMultipleChoices
}

func readAhead(answer *http.Response) error {
	body := http.MaxBytesReader(nil, answer.Body, answerBytes)
	defer body.Close()
	content, err := io.ReadAll(body)
	answer.Body = io.NopCloser(bytes.NewReader(content))
	return err
}

// orSilence returns errSilent in place of an error if silence has ended the context.
func orSilence(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, errSilent) {
		return cause
	}
	return err
}

// requestBody restarts the timer whenever the connection has taken the previous bytes.
type requestBody struct {
	io.ReadCloser
	timer *time.Timer
}

func (b requestBody) Read(p []byte) (int, error) {
	b.timer.Stop()
	defer b.timer.Reset(longestSilence)
	return b.ReadCloser.Read(p)
}

// answerBody runs the timer only during a Read, so its reader may pause for any time.
type answerBody struct {
	body   io.ReadCloser
	timer  *time.Timer
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// readBytes bounds a Read. With chunked encoding, net/http returns only when it has filled the buffer
// or the chunk ends, and that hides slow progress.
const readBytes = 32 << 10

func (b answerBody) Read(p []byte) (int, error) {
	b.timer.Reset(longestSilence)
	defer b.timer.Stop()
	n, err := b.body.Read(p[:min(len(p), readBytes)])
	return n, orSilence(b.ctx, err)
}

func (b answerBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
