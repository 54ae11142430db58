package redisstream

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/message/label"
)

// maxBytes is the size from which on a line is split. Redis takes 512 MB by default.
const maxBytes = 256 << 20

// stream is the message.Appender of a partition.
type stream struct {
	name   string
	writer string // label.Writer
	maxLen int64
	link   *link
	last   id
	labels []label.Label // scratch
}

// takeOver fences earlier lives off and returns the stream's end.
func (s *stream) takeOver(ctx context.Context, l *link, t *changefeed.Target) (message.Tail, error) {
	found, err := l.info(ctx, s.name)
	if err != nil {
		return message.Tail{}, err
	}
	if found != nil && found.length > 0 { // nothing is written into a stream of others
		if _, err := s.tail(t, found.last); err != nil {
			return message.Tail{}, err
		}
	}
	fence, err := fenceAfter(found, t.Epoch)
	if err != nil {
		return message.Tail{}, err
	}
	answers, err := l.exec(ctx, slices.Values([]command{
		{"XADD", s.name, fence.String(), label.Type, "fence"},
		{"XDEL", s.name, fence.String()},
		{"XREVRANGE", s.name, "+", "-", "COUNT", 1},
	}))
	if err != nil {
		return message.Tail{}, err
	}
	s.last = fence.beforeFirst()
	end, err := value(answers[2]).Slice()
	if err != nil || len(end) == 0 {
		return message.Tail{Expired: fence.seq&used != 0}, err
	}
	last, err := fields(end[0])
	if err != nil {
		return message.Tail{}, err
	}
	return s.tail(t, last)
}

func (s *stream) tail(t *changefeed.Target, last map[string]string) (message.Tail, error) {
	return label.Tail(t, "stream "+s.name, func(name string) string { return last[name] }, []byte(last[label.Value]))
}

// MaxBytes implements message.Appender.
func (s *stream) MaxBytes() int { return maxBytes }

// Append implements message.Appender.
func (s *stream) Append(ctx context.Context, b *message.Batch) error {
	_, err := s.link.exec(ctx, func(yield func(command) bool) {
		for i := range b.Messages {
			if !yield(s.add(&b.Messages[i], i == len(b.Messages)-1)) {
				return
			}
		}
	})
	if err != nil {
		return problem(err, "writing into stream "+s.name+" of Redis")
	}
	return nil
}

// add returns the command that adds a message. The last one of a batch shortens the stream.
func (s *stream) add(m *message.Message, final bool) command {
	s.last.seq++
	c := command{"XADD", s.name}
	if final && s.maxLen > 0 {
		c = append(c, "MAXLEN", "~", s.maxLen)
	}
	c = append(c, s.last.String())
	s.labels = label.Append(s.labels[:0], m)
	for _, l := range s.labels {
		c = append(c, l.Name, l.Value)
	}
	if m.Key != nil {
		c = append(c, label.Key, m.Key)
	}
	return append(c, label.Value, m.Value, label.Writer, s.writer)
}

// Close implements message.Appender.
func (s *stream) Close() error {
	s.link.Close()
	return nil
}
