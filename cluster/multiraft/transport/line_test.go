package transport

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
)

// answering starts two nodes. The second one answers with f.
func answering(t *testing.T, f func([]byte) ([]byte, error)) (asker, asked *testNode) {
	net := newTestNet()
	return startNode(t, net, 1, nil), startNode(t, net, 2, func(o *Options, _ *testNode) { o.Answer = f })
}

func openLine(ctx context.Context, t *testing.T, from *testNode) *Line {
	t.Helper()
	line, err := from.OpenLine(ctx, 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(line.Close)
	return line
}

func echo(question []byte) ([]byte, error) { return bytes.ToUpper(question), nil }

func TestLineAnswersEachQuestion(t *testing.T) {
	a, _ := answering(t, echo)
	lines := []*Line{openLine(t.Context(), t, a), openLine(t.Context(), t, a)}
	for i, size := range []int{5, 0, 1, maxQuestion, 5000, 3, 5000} {
		question := bytes.Repeat([]byte{'a' + byte(i)}, size)
		answer, err := lines[i%2].Ask(question)
		if err != nil || !bytes.Equal(answer, bytes.ToUpper(question)) {
			t.Errorf("a question of %d bytes: an answer of %d, %v", size, len(answer), err)
		}
	}
	if _, err := lines[0].Ask(make([]byte, maxQuestion+1)); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("a question over the limit: %v", err)
	}
}

// A question that gets no answer must not hold its asker for ever.
func TestLineEnds(t *testing.T) {
	for what, end := range map[string]func(*testNode, *Line, context.CancelFunc){
		"its context":   func(_ *testNode, _ *Line, cancel context.CancelFunc) { cancel() },
		"Close":         func(_ *testNode, l *Line, _ context.CancelFunc) { l.Close() },
		"its transport": func(n *testNode, _ *Line, _ context.CancelFunc) { n.Close() },
	} {
		t.Run(what, func(t *testing.T) {
			asked := make(chan struct{})
			a, _ := answering(t, func([]byte) ([]byte, error) {
				close(asked)
				<-t.Context().Done()
				return nil, nil
			})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			line := openLine(ctx, t, a)
			go func() {
				<-asked
				end(a, line, cancel)
			}()
			if answer, err := line.Ask([]byte("?")); err == nil {
				t.Errorf("the answer is %q", answer)
			}
		})
	}
}

func TestMalformedQuestionEndsTheLine(t *testing.T) {
	a, b := answering(t, func([]byte) ([]byte, error) { return nil, errors.New("gibberish") })
	if answer, err := openLine(t.Context(), t, a).Ask([]byte("?")); err == nil {
		t.Errorf("the answer is %q", answer)
	}
	if logs := b.logs.String(); !strings.Contains(logs, "connection dropped") || !strings.Contains(logs, "gibberish") {
		t.Errorf("the log says\n%s", logs)
	}
}

func TestLineIsRefused(t *testing.T) {
	a, _ := answering(t, nil)
	_, err := a.OpenLine(t.Context(), 2)
	if remote, ok := errors.AsType[*RemoteError](err); !ok || remote.Status != StatusRefused {
		t.Errorf("a node without Answer: %v", err)
	}
	a.Close()
	if _, err := a.OpenLine(t.Context(), 2); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
