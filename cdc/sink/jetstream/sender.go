package jetstream

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
)

const (
	// headerEpoch is the epoch of the owner that wrote a message.
	headerEpoch = "epoch"
	// headerAfter is in a fence, and has the sequence number of the last message with data before it.
	headerAfter = "after"
	typeFence   = "fence"
	// headerBytes is more than a message's headers take. They count for the server's limit.
	headerBytes = 1 << 10
	// fences bounds how often a takeover is tried while an earlier owner is still writing.
	fences = 100
)

// sender is the message.Appender of a partition.
type sender struct {
	link    *link
	subject string
	epoch   uint64
	writer  string // label.Writer
	// alone says that the stream has no other subject and no replicas. Messages then have the ids
	// LIFE.0, LIFE.1 and so on, and sent is the last one's number. Otherwise last is the subject's last
	// sequence number.
	alone  bool
	life   string
	sent   uint64
	last   uint64
	most   int
	labels []label.Label // scratch
}

// takeOver fences earlier owners off and returns the end of the subject.
func (s *sender) takeOver(ctx context.Context, sink *Sink, t *changefeed.Target) (message.Tail, error) {
	stream, err := sink.stream(ctx, s.link, s.subject)
	if err != nil {
		return message.Tail{}, err
	}
	info := stream.CachedInfo()
	c := &info.Config
	s.alone = len(c.Subjects) == 1 && c.Subjects[0] == s.subject && len(c.Sources) == 0 && c.Mirror == nil && c.Replicas <= 1
	// A stream for the subject alone works until the owner changes, and earlier releases have accepted it.
	if err := checkRetention(c); err != nil && !s.alone {
		return message.Tail{}, err
	}
	s.most = int(s.link.conn.MaxPayload())
	if c.MaxMsgSize > 0 {
		s.most = min(s.most, int(c.MaxMsgSize))
	}
	end := message.Tail{Store: info.Created.UTC().Format(time.RFC3339Nano)}
	after, err := s.fence(ctx, stream, t)
	if err != nil || after == 0 {
		end.Expired = info.State.LastSeq > 0
		return end, err
	}
	last, err := stream.GetMsg(ctx, after)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		end.Expired = true
		return end, nil
	}
	if err != nil {
		return end, err
	}
	found, err := label.Tail(t, "subject "+s.subject, last.Header.Get, last.Data)
	found.Store = end.Store
	return found, err
}

// fence adds a fence, and returns the number of the last message with data before it; 0 if there is
// none.
func (s *sender) fence(ctx context.Context, stream jetstream.Stream, t *changefeed.Target) (after uint64, err error) {
	for range fences {
		var before uint64
		last, err := stream.GetLastMsgForSubject(ctx, s.subject)
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound):
			after = 0
		case err != nil:
			return 0, err
		default:
			before, after = last.Sequence, last.Sequence
			if err := label.CheckWriter(t, "subject "+s.subject, last.Header.Get(label.Writer)); err != nil {
				return 0, err
			}
			epoch, _ := strconv.ParseUint(last.Header.Get(headerEpoch), 10, 64)
			if epoch > s.epoch {
				return 0, fenced(epoch, s.epoch)
			}
			if epoch == 0 {
				return 0, foreign(s.subject)
			}
			if last.Header.Get(label.Type) == typeFence {
				after, _ = strconv.ParseUint(last.Header.Get(headerAfter), 10, 64)
			}
		}
		m := nats.NewMsg(s.subject)
		m.Header.Set(label.Type, typeFence)
		m.Header.Set(headerAfter, strconv.FormatUint(after, 10))
		s.sign(m)
		s.life = nuid.Next()
		ack, err := s.publish(ctx, m, jetstream.WithExpectLastSequencePerSubject(before), jetstream.WithMsgID(s.id()))
		if err == nil {
			s.last = ack.Sequence
			return after, nil
		}
		if !isOvertaken(err) {
			return 0, err
		}
	}
	return 0, fmt.Errorf("subject %s is written by others all the time", s.subject)
}

// MaxBytes implements message.Appender.
func (s *sender) MaxBytes() int { return s.most - headerBytes }

// Append implements message.Appender.
func (s *sender) Append(ctx context.Context, b *message.Batch) error {
	err := s.link.while(ctx, func() error {
		for i := range b.Messages {
			if err := s.send(ctx, &b.Messages[i], i == len(b.Messages)-1); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return problem(s.link.explain(err), "writing into subject "+s.subject+" of NATS")
	}
	return nil
}

// send publishes a message. It waits until the message is stored, unless a later one of the batch
// proves that.
func (s *sender) send(ctx context.Context, of *message.Message, final bool) error {
	m := nats.NewMsg(s.subject)
	m.Data = of.Value
	s.labels = label.Append(s.labels[:0], of)
	for _, l := range s.labels {
		m.Header[l.Name] = []string{l.Value} // Set would do the same, after checking the name
	}
	s.sign(m)
	if s.alone {
		m.Header.Set(jetstream.ExpectedLastMsgIDHeader, s.id())
		s.sent++
		m.Header.Set(jetstream.MsgIDHeader, s.id())
		if !final {
			return s.link.conn.PublishMsg(m)
		}
	} else {
		m.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(s.last, 10))
	}
	ack, err := s.publish(ctx, m)
	if err != nil {
		return err
	}
	s.last = ack.Sequence
	return nil
}

// publish sends a message that names the one before it, and waits until it is stored. A stream with
// replicas refuses it unchecked while it takes another message of the subject to be under way, and
// it does so for a moment after it has acknowledged that one. So such a refusal is no verdict.
func (s *sender) publish(ctx context.Context, m *nats.Msg, options ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	backoff := wait.Backoff{First: time.Millisecond, Longest: answerWithin}
	for {
		ack, err := s.link.js.PublishMsg(ctx, m, options...)
		if !isUnderWay(err) {
			return ack, err
		}
		if err := backoff.Wait(ctx); err != nil {
			return nil, fmt.Errorf("an earlier message is still being stored: %w", err)
		}
	}
}

// sign names the owner in a message.
func (s *sender) sign(m *nats.Msg) {
	m.Header.Set(headerEpoch, strconv.FormatUint(s.epoch, 10))
	m.Header.Set(label.Writer, s.writer)
}

// id returns the id of the last message.
func (s *sender) id() string { return s.life + "." + strconv.FormatUint(s.sent, 10) }

// Close implements message.Appender.
func (s *sender) Close() error {
	s.link.Close()
	return nil
}
