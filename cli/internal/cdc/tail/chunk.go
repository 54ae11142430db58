package tail

import "context"

const (
	// chunkBytes is the size at which a chunk goes to the merger even if more events are ready.
	chunkBytes = 64 << 10
	// keptBytes bounds the buffer that a chunk keeps for reuse after a large event.
	keptBytes = 1 << 20
)

// chunk is the printed text of consecutive events of one partition. It has one owner at a time: the
// partition that fills it, then the merger, which returns it.
type chunk struct {
	text []byte
	// pieces has one entry for each event or heartbeat. The merger has already written the first
	// taken of them.
	pieces []piece
	taken  int
	// err is the error that ended the partition after these pieces; io.EOF if it is complete.
	err error
	// joined is the number of partitions that begin to send on the same channel.
	joined int
	home   chan<- *chunk
}

// piece is text that must be written as a whole.
type piece struct {
	end  int
	time int64
	// shown is true if the piece counts as an event. Heartbeats and digests of filtered mutations
	// don't.
	shown bool
}

// close makes a piece of the text appended since the last one, if there is any.
func (c *chunk) close(time int64, shown bool) {
	last := 0
	if n := len(c.pieces); n > 0 {
		last = c.pieces[n-1].end
	}
	if len(c.text) > last {
		c.pieces = append(c.pieces, piece{end: len(c.text), time: time, shown: shown})
	}
}

func (c *chunk) full() bool { return len(c.text) >= chunkBytes }

// empty reports whether all pieces were taken.
func (c *chunk) empty() bool { return c.taken == len(c.pieces) }

// time returns the time of the next piece.
func (c *chunk) time() int64 { return c.pieces[c.taken].time }

// take returns the next piece.
func (c *chunk) take() (text []byte, shown bool) {
	from := 0
	if c.taken > 0 {
		from = c.pieces[c.taken-1].end
	}
	p := c.pieces[c.taken]
	c.taken++
	return c.text[from:p.end], p.shown
}

// release returns an empty chunk to its partition.
func (c *chunk) release() {
	if cap(c.text) > keptBytes {
		c.text = nil
	}
	c.text, c.pieces, c.taken, c.err = c.text[:0], c.pieces[:0], 0, nil
	c.home <- c // never blocks: there is room for all chunks of the partition
}

// newChunks returns a partition's chunks. One is filled while the other is written.
func newChunks() chan *chunk {
	home := make(chan *chunk, 2)
	for range cap(home) {
		home <- &chunk{home: home}
	}
	return home
}

// send passes the chunk to the merger, and returns an empty one.
func (c *chunk) send(ctx context.Context, out chan<- *chunk, home <-chan *chunk) (*chunk, error) {
	select {
	case out <- c:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case next := <-home:
		return next, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
