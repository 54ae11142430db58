package transport

import (
	"bufio"
	"context"
	"fmt"
	"net"
)

// maxQuestion bounds the bytes of a question, and of its answer.
const maxQuestion = 4 << 20

var (
	questionLimits = map[byte]uint32{frameQuestion: maxQuestion}
	replyLimits    = map[byte]uint32{frameReply: maxQuestion}
)

// Line is a connection on which one node asks another, one question at a time. The goroutine that reads
// a question writes its answer, so a question costs the other node one wake-up, and never waits behind
// raft's messages. The transport doesn't look at the content.
type Line struct {
	conn net.Conn
	in   *bufio.Reader
	buf  []byte // the last frame's memory
	end  context.CancelFunc
}

// OpenLine connects to a node that has Options.Answer. The line is closed when ctx ends or the transport
// closes. Nodes of a release without lines refuse the connection as corrupt.
func (t *Transport) OpenLine(ctx context.Context, to NodeID) (*Line, error) {
	if t.ctx.Err() != nil {
		return nil, ErrClosed
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.ctx, cancel)
	conn, err := t.connect(ctx, to, kindLine)
	if err != nil {
		stop()
		cancel()
		return nil, err
	}
	context.AfterFunc(ctx, func() {
		stop()
		_ = conn.Close()
	})
	return &Line{conn: conn, in: bufio.NewReader(conn), end: cancel}, nil
}

// Ask sends a question and waits for its answer, which is valid until the next call. Calls must not overlap.
// After an error the line is closed.
func (l *Line) Ask(question []byte) (answer []byte, err error) {
	if err = l.write(frameQuestion, question); err == nil {
		answer, err = l.read(replyLimits)
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("transport: ask %s: %w", l.conn.RemoteAddr(), err)
	}
	return answer, nil
}

// Close ends the line. Any goroutine may call it.
func (l *Line) Close() {
	l.end()
	_ = l.conn.Close()
}

func (l *Line) write(kind byte, payload []byte) error {
	if len(payload) > maxQuestion {
		return fmt.Errorf("%d bytes, at most %d", len(payload), maxQuestion)
	}
	l.buf = appendFrame(l.buf[:0], kind, payload)
	_, err := l.conn.Write(l.buf)
	return err
}

func (l *Line) read(limits map[byte]uint32) ([]byte, error) {
	_, payload, err := readFrame(l.in, limits, l.buf)
	return payload, err
}

// handleLine answers questions until the connection ends.
func (in *inbound) handleLine(conn net.Conn, h hello) {
	if in.t.opts.Answer == nil {
		in.refuse(conn, h, refusef(StatusRefused, "this node answers no questions"))
		return
	}
	if !in.welcome(conn, StatusOK, "") {
		return
	}
	setUserTimeout(conn, in.t.opts.WriteTimeout)
	l := &Line{conn: conn, in: bufio.NewReader(conn)}
	var err error
	for err == nil {
		err = l.answer(in.t.opts.Answer)
	}
	in.ended(conn, h, err)
}

func (l *Line) answer(with func(question []byte) ([]byte, error)) error {
	question, err := l.read(questionLimits)
	if err != nil {
		return err
	}
	answer, err := with(question)
	if err != nil {
		return corruptf("question: %v", err)
	}
	return l.write(frameReply, answer)
}
