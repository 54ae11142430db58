package feed

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Connect subscribes without waiting for an event, and fails as Next does. The replica then keeps its log for
// the reader. So whoever reads a snapshot and then the changes after it connects before reading the rows.
func (r *Reader) Connect() error {
	for !r.begun {
		if _, err := r.receive(); err != nil {
			if err := r.failed(err); err != nil {
				return err
			}
		}
	}
	return nil
}

// connect subscribes at the next replica.
func (r *Reader) connect() error {
	address, err := r.search.next(r.candidates)
	if err != nil {
		return err
	}
	r.conn, err = connect[feedpb.SubscribeResponse](&r.search, address, r.cfg.Silence,
		feedpb.Feed_Subscribe_FullMethodName, func(far bool) any { return r.request(far) })
	return err
}

// request returns a request for the events after the reader's position.
func (r *Reader) request(far bool) *feedpb.SubscribeRequest {
	req := &feedpb.SubscribeRequest{Namespace: r.cfg.Namespace, Partition: r.cfg.Partition, Follow: r.cfg.Follow, LingerMs: uint32(r.cfg.Linger.Milliseconds())}
	req.Compress, req.Checksums = far && !r.cfg.Uncompressed, r.cfg.Checksums
	from := r.cfg.From
	if r.begun {
		from = After(r.reached, r.last.Chain).Of(r.last.History)
	}
	from.fill(req)
	return req
}

// message waits for the next message of the stream.
func (r *Reader) message() (*feedpb.SubscribeResponse, error) {
	m, err := r.conn.receive(r.cfg.Silence)
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("feed: %s ended the stream without an end of the log", r.conn.address)
	}
	return m, err
}

// drop closes the stream. Buffered events stay, because they are checked.
func (r *Reader) drop() {
	if r.conn != nil {
		r.conn.close()
		r.conn = nil
	}
}

// failed handles a failed stream. It returns nil if the next replica should be tried, or else the
// error for Next.
func (r *Reader) failed(err error) error {
	r.drop()
	return r.search.failed(err, r.passes, r.reached.String())
}

// passes reports whether a problem that every replica reports goes away by itself. If something
// came up to the reader's position, that position was committed. After a restart of all replicas,
// none of them has applied it again until one becomes leader. That may take longer than some
// rounds.
func (r *Reader) passes(problem *Error) bool {
	return r.begun && (problem.Kind == Ahead || problem.Kind == Elsewhere)
}

// candidates returns the replicas in the order in which to try them.
func (r *Reader) candidates() ([]string, error) {
	order, err := r.search.candidates()
	if err == nil && !r.begun && r.cfg.From.kind == fromEarliest {
		order = r.oldestFirst(order)
	}
	return order, err
}

// oldestFirst sorts the replicas by their oldest retained event, so that the one with the longest
// log comes first.
func (r *Reader) oldestFirst(order []string) []string {
	answers := askStatus(r.ctx, order, &feedpb.StatusRequest{Namespace: r.cfg.Namespace, Partition: r.cfg.Partition}, r.cfg.Dial)
	oldest := make(map[string]uint64, len(order))
	for i, answer := range answers {
		oldest[order[i]] = ^uint64(0)
		if answer.err == nil {
			oldest[order[i]] = answer.status.Oldest.GetIndex()
		}
	}
	slices.SortStableFunc(order, func(a, b string) int {
		switch x, y := oldest[a], oldest[b]; {
		case x < y:
			return -1
		case x > y:
			return 1
		}
		return 0
	})
	return order
}
