package tail

import (
	"bufio"
	"context"
	"errors"
	"io"
)

// merger writes the text of the chunks, one event at a time.
type merger struct {
	w     *bufio.Writer
	count uint64 // number of shown events after which it ends; 0: no limit
	shown uint64
}

// head is a partition with its next piece.
type head struct {
	order  int
	in     <-chan *chunk
	chunk  *chunk
	time   int64
	closed bool
}

// byTime writes the pieces of all channels ordered by time. Pieces with equal times go by the order
// of the channels.
func (m *merger) byTime(ctx context.Context, channels []<-chan *chunk) error {
	heads := make([]*head, 0, len(channels))
	for i, in := range channels {
		h := &head{order: i, in: in}
		if err := m.advance(ctx, h); err != nil {
			return err
		}
		if !h.closed {
			heads = append(heads, h)
		}
	}
	for i := len(heads)/2 - 1; i >= 0; i-- {
		sink(heads, i)
	}
	for len(heads) > 0 {
		h := heads[0]
		if err := m.write(h.chunk); err != nil {
			return err
		}
		if err := m.advance(ctx, h); err != nil {
			return err
		}
		if h.closed {
			heads[0] = heads[len(heads)-1]
			heads = heads[:len(heads)-1]
		}
		sink(heads, 0)
	}
	return io.EOF
}

// advance moves a head to its next piece, or closes the head if there is none.
func (m *merger) advance(ctx context.Context, h *head) error {
	for h.chunk == nil || h.chunk.empty() {
		if err := h.finish(); err != nil || h.closed {
			return err
		}
		c, err := m.receive(ctx, h.in)
		if err != nil {
			return err
		}
		h.chunk = c
	}
	h.time = h.chunk.time()
	return nil
}

// finish releases a written chunk. If that was the last one, it closes the head, or returns the
// error that ended the partition.
func (h *head) finish() error {
	if h.chunk == nil {
		return nil
	}
	err := h.chunk.err
	h.chunk.release()
	h.chunk = nil
	if errors.Is(err, io.EOF) {
		h.closed = true
		return nil
	}
	return err
}

func before(a, b *head) bool { return a.time < b.time || a.time == b.time && a.order < b.order }

// sink moves the head at i down to its place in the heap. The head that comes first is at 0.
func sink(heads []*head, i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(heads); child++ {
			if before(heads[child], heads[least]) {
				least = child
			}
		}
		if least == i {
			return
		}
		heads[i], heads[least] = heads[least], heads[i]
		i = least
	}
}

// asTheyCome writes the chunks that n partitions send on one channel, in the order of arrival.
// A chunk may announce further partitions.
func (m *merger) asTheyCome(ctx context.Context, in <-chan *chunk, n int) error {
	for n > 0 {
		c, err := m.receive(ctx, in)
		if err != nil {
			return err
		}
		for !c.empty() {
			if err := m.write(c); err != nil {
				return err
			}
		}
		n, err = n+c.joined, c.err
		c.release()
		switch {
		case errors.Is(err, io.EOF):
			n--
		case err != nil:
			return err
		}
	}
	return io.EOF
}

// receive waits for a chunk. Before it blocks, it flushes the output.
func (m *merger) receive(ctx context.Context, in <-chan *chunk) (*chunk, error) {
	select {
	case c := <-in:
		return c, nil
	default:
	}
	if err := m.w.Flush(); err != nil {
		return nil, err
	}
	select {
	case c := <-in:
		return c, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// write writes the next piece. It returns io.EOF after the last event to be shown.
func (m *merger) write(c *chunk) error {
	text, shown := c.take()
	if _, err := m.w.Write(text); err != nil {
		return err
	}
	if shown {
		m.shown++
	}
	if m.count != 0 && m.shown >= m.count {
		return io.EOF
	}
	return nil
}
