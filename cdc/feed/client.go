package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Config says which partition a Reader reads, and from which nodes.
type Config struct {
	// Nodes are addresses, host:port, of any nodes of the cluster. They name the partition's
	// replicas.
	Nodes     []string
	Namespace string
	Partition uint32
	From      From
	// Follow continues for ever at the end of the log. Without it, the Reader ends at the leader,
	// because only the leader has certainly applied the last acknowledged write.
	Follow bool
	// Stale lets a Reader without Follow end at any replica, so that it never waits for a leader.
	Stale bool
	// GiveUp is how long the Reader looks for a serving replica before Next fails; 0 means for
	// ever.
	GiveUp time.Duration
	// Silence is how long a followed stream may deliver nothing, not even a bookmark, before the
	// Reader tries another replica; 0 means 15 s.
	Silence time.Duration
	// Linger is the minimum time between two batches of a followed stream, in whole ms. It counts
	// only if it is less than the server's own; 0 means the server's own (20 ms). A smaller value
	// costs both sides processor time while the partition is busy.
	Linger time.Duration
	// Uncompressed turns off compression, which a reader asks for if the replica is far away.
	Uncompressed bool
	// Checksums lets the server protect batches with a checksum instead of the chain, which halves its CPU time for
	// large values. The Reader still computes the chain, and the server checks it whenever a stream is resumed.
	Checksums bool
	// Dial are additional gRPC dial options. For TLS and the operator's token give the Option of
	// direct.Credentials, or set the variables ZANKV_TLS_CA, ZANKV_TLS_CERT and ZANKV_TLS_KEY.
	Dial []grpc.DialOption
	// Logger receives warnings about lost and changed replicas; nil discards them.
	Logger *slog.Logger
}

// Item is an event, or a bookmark if there is currently no event. It belongs to the Reader and is
// valid until the next call of Next.
type Item struct {
	// Event is nil in a bookmark.
	Event *event.Event
	// Stamp is the event's stamp. In a bookmark, Stamp.Position and Stamp.Chain are those of the
	// last event, and cluster, namespace and partition are set.
	Stamp *event.Stamp
	// Names maps the event's cluster numbers to ids.
	Names event.Names
	// Bookmark is the position up to which all events were returned: the event's own position, or
	// the bookmark's.
	Bookmark event.Position
	// ServerTime is set in a bookmark. It is the server's wall clock when it had applied nothing
	// beyond the bookmark and knew a leader.
	ServerTime time.Time
	// Sealed is set in a bookmark while the namespace is about to grow.
	Sealed bool
	// Reading and Checking are set in the first item after a batch has arrived. They say how long the server took
	// to make the batch, or 0 if it doesn't say, and how long the Reader took to check it.
	Reading, Checking time.Duration
}

// Reader reads one partition's feed. It is for one goroutine.
type Reader struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc

	in         incoming
	last       event.Stamp    // stamp of the last returned event, or the start of the first stream
	reached    event.Position // position up to which all events came: last's or a bookmark's
	begun      bool           // last and reached are known
	extent     Extent
	conn       *connection[feedpb.SubscribeResponse]
	search     search
	item       Item
	done       bool
	redirected bool // a follower's stream has ended, and the search began again at the leader

	reading, checking time.Duration // for the next item
}

// Open returns a reader. It connects at the first call of Next. When ctx ends, any wait of the
// reader ends.
func Open(ctx context.Context, cfg Config) (*Reader, error) {
	if len(cfg.Nodes) == 0 {
		return nil, errors.New("feed: open: no nodes given: name at least one, host:port")
	}
	if cfg.Namespace == "" {
		return nil, errors.New("feed: open: no namespace given")
	}
	cfg.Silence = cmp.Or(cfg.Silence, 15*time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Dial = pinned(cfg.Dial)
	r := &Reader{cfg: cfg}
	r.ctx, r.cancel = context.WithCancel(ctx)
	// A reader that stops at the end of the log wants all acknowledged writes, so it prefers the
	// leader. A reader that follows spares the leader.
	r.search = search{
		ctx: r.ctx, nodes: cfg.Nodes, namespace: cfg.Namespace, partition: cfg.Partition, leader: !cfg.Follow, giveUp: cfg.GiveUp, dial: cfg.Dial, logger: cfg.Logger,
	}
	return r, nil
}

// Close ends the reader.
func (r *Reader) Close() error {
	r.cancel()
	r.drop()
	return nil
}

// Position returns the position and chain of the last returned event. Pass them to After to
// continue with another Reader. Before the first event they are those at the start of the first
// stream, or zero.
func (r *Reader) Position() (event.Position, event.Chain) { return r.last.Position, r.last.Chain }

// Resume returns the starting point for another Reader that continues after the last returned
// event.
func (r *Reader) Resume() From { return After(r.last.Position, r.last.Chain).Of(r.last.History) }

// Buffered reports whether Next can return an event without waiting. If not, it is time to flush
// the results of earlier events.
func (r *Reader) Buffered() bool { return r.in.left() }

// Next waits for the next event or bookmark. Without Follow it returns io.EOF at the end of the
// log. It returns an *Error if no replica can continue from the reader's position, and ctx's error
// if ctx has ended. If only the leader is missing for Config.GiveUp, the error wraps ErrUnconfirmed.
func (r *Reader) Next() (*Item, error) {
	for {
		if r.done {
			return nil, io.EOF
		}
		// Checked events come before the next message. A bookmark that passed them would let the
		// caller store a position beyond events that it never got.
		if r.in.left() {
			if item := r.takeEvent(); item != nil {
				return item, nil
			}
			continue
		}
		item, err := r.receive()
		if item != nil {
			return item, nil
		}
		if err == nil {
			continue
		}
		if err := r.failed(err); err != nil {
			return nil, err
		}
	}
}

// takeEvent returns the next buffered event. It returns nil for an event that was returned before.
func (r *Reader) takeEvent() *Item {
	r.in.advance()
	if r.in.stamp.Position.Compare(r.last.Position) <= 0 {
		return nil
	}
	r.last, r.reached = r.in.stamp, r.in.stamp.Position
	r.item = Item{Event: &r.in.ev, Stamp: &r.in.stamp, Names: r.in.names, Bookmark: r.reached}
	r.item.Reading, r.item.Checking, r.reading, r.checking = r.reading, r.checking, 0, 0
	return &r.item
}

// receive handles one message of the stream, and connects first if there is no stream. It returns
// an item only for a bookmark.
func (r *Reader) receive() (*Item, error) {
	if r.conn == nil {
		if err := r.connect(); err != nil {
			return nil, err
		}
	}
	m, err := r.message()
	if err != nil {
		return nil, err
	}
	switch body := m.Body.(type) {
	case *feedpb.SubscribeResponse_Base:
		err = r.begin(body.Base)
	case *feedpb.SubscribeResponse_Batch:
		err = r.takeBatch(body.Batch)
	case *feedpb.SubscribeResponse_Bookmark:
		return r.bookmark(body.Bookmark)
	case *feedpb.SubscribeResponse_End:
		err = r.end(body.End)
	}
	return nil, err
}

// end handles the end of a replica's log. A follower may be behind, and a restarted replica applies
// its last entries only after an election. So the reader continues at the leader.
func (r *Reader) end(e *feedpb.End) error {
	switch {
	case !e.GetUnconfirmed() || r.cfg.Stale:
		r.done = true
	case r.redirected:
		return ErrUnconfirmed
	default:
		r.redirected, r.search.queue = true, nil
		r.drop()
	}
	return nil
}

// begin checks that a new stream continues after the last returned event.
func (r *Reader) begin(b *feedpb.Base) error {
	if err := r.in.begin(b); err != nil {
		return err
	}
	st := &r.in.stamp
	if st.Namespace != r.cfg.Namespace || st.Partition != r.cfg.Partition {
		return fmt.Errorf("feed: asked for %s-%d, got %s-%d", r.cfg.Namespace, r.cfg.Partition, st.Namespace, st.Partition)
	}
	known, position := r.last.History, r.last.Position
	if !r.begun {
		known, position = r.cfg.From.history, r.cfg.From.position
	}
	// After a rebuild the same positions name other entries, so the history comes first.
	if err := sameHistory(r.name(), position, known, st.History); err != nil {
		return err
	}
	if st.History == 0 { // an older server
		st.History = known
	}
	if !r.begun {
		r.last, r.reached, r.begun = *st, st.Position, true
		r.extent = Extent{Oldest: b.Oldest.GetIndex(), Start: st.Position.Index, Last: b.LastIndex, Bytes: b.LogBytes}
		return nil
	}
	r.last.History = st.History
	if st.Cluster != r.last.Cluster {
		return mismatch(r.name(), r.last.Position, fmt.Sprintf("it is of cluster %q, the replica is of %q", r.last.Cluster, st.Cluster))
	}
	// A later start would skip events. Another chain means that the replica's log isn't the one that
	// was read so far.
	if c := st.Position.Compare(r.last.Position); c > 0 || c == 0 && st.Chain != r.last.Chain {
		return mismatch(r.name(), r.last.Position, fmt.Sprintf("the stream continued after %s with chain %s, "+
			"before it was %s", st.Position, st.Chain, r.last.Chain))
	}
	return nil
}

// takeBatch checks a batch. If it begins with repeated events, they must lead to the reader's
// position.
func (r *Reader) takeBatch(b *feedpb.Batch) error {
	before, began := r.in.stamp.Position.Compare(r.last.Position) < 0, time.Now()
	if err := r.in.check(b); err != nil {
		return err
	}
	r.reading, r.checking = time.Duration(b.ReadingNs), time.Since(began)
	// takeEvent drops repeated events unseen. They must be the ones that were returned, or the new
	// events would continue another log.
	if before {
		if err := r.checkRepeats(); err != nil {
			return r.in.refuse(err)
		}
	}
	r.search.succeeded()
	return nil
}

// checkRepeats checks a batch that begins with repeated events. Either it ends before the last returned
// event, or it contains that event with the same chain.
func (r *Reader) checkRepeats() error {
	rest := r.in.records
	for _, chain := range r.in.chains {
		position, _, _, more, err := parseRecord(rest)
		if err != nil {
			return err
		}
		if c := position.Compare(r.last.Position); c > 0 || c == 0 && chain != r.last.Chain {
			return mismatch(r.name(), r.last.Position, fmt.Sprintf("the replica has %s with chain %s instead",
				position, chain))
		} else if c == 0 {
			return nil
		}
		rest = more
	}
	return nil
}

func (r *Reader) bookmark(b *feedpb.Bookmark) (*Item, error) {
	p := b.Position.Event()
	if p.Index < r.reached.Index {
		return nil, nil // the replica is behind the previous one
	}
	r.reached = p
	r.search.succeeded()
	r.item = Item{Stamp: &r.in.stamp, Names: r.in.names, Bookmark: p, ServerTime: time.Unix(0, b.Time), Sealed: b.Sealed}
	return &r.item, nil
}

func (r *Reader) name() string { return fmt.Sprintf("%s-%d", r.cfg.Namespace, r.cfg.Partition) }
