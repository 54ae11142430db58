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

// SnapshotConfig says which partition a SnapshotReader reads, and from which nodes.
type SnapshotConfig struct {
	// Nodes are addresses, host:port, of any nodes of the cluster. They name the partition's
	// replicas.
	Nodes     []string
	Namespace string
	Partition uint32
	// AtLeast is the minimum position of the snapshot. A reader that has seen an event needs a
	// state that includes it. Zero accepts any position.
	AtLeast event.Position
	// Partitions is the count that the caller takes the namespace to have, or 0. If it has grown, the error is of kind
	// Mismatch: the partition has only some of the keys that the caller expects.
	Partitions uint32
	// Start asks for the partition's first state after a growth, which is AtLeast. Replicas keep that until the
	// changefeeds have read it. Then the error is of kind Elsewhere. No other option about the content goes with it.
	Start bool
	// AfterKey leaves out all keys up to it. It is for a reader that has their rows from an earlier
	// snapshot, and accepts another position for the rest.
	AfterKey []byte
	// BeforeKey leaves out this key and all above it. Older servers send them all the same. It has
	// no effect together with Tombstones.
	BeforeKey []byte
	// Keys asks for these keys only, in ascending order. Those that don't exist have no rows. Servers
	// that don't support it are skipped. Together with Tombstones, such servers send all keys after
	// AfterKey instead. It doesn't go with BeforeKey.
	Keys [][]byte
	// MostBytes, if it isn't 0, lets the server end a collection's rows as soon as its JSON is known
	// to take more bytes. Count in its last row is then that of the whole collection. It has no
	// effect together with Tombstones.
	MostBytes uint64
	// Tombstones adds the rows of deleted elements and keys, and expired keys, as in
	// store.Snapshot's FullRows. A cluster needs them to continue from the state as its source
	// does. Servers that don't support them are skipped.
	Tombstones bool
	// Libraries asks for the libraries of functions and the definitions of indexes. Each partition
	// has all of its namespace.
	Libraries bool
	// Uncompressed turns off compression, which a reader asks for if the replica is far away.
	Uncompressed bool
	// Checksums lets the server protect the rows with CRC-32C instead of SHA-256. On a CPU without
	// SHA instructions, that saves each side a third of its CPU time.
	Checksums bool
	// GiveUp is how long OpenSnapshot looks for a serving replica; 0 means for ever.
	GiveUp time.Duration
	// Silence is how long the stream may deliver no message before it is given up; 0 means 15 s. A
	// server without rows to send yet sends an empty message every second.
	Silence time.Duration
	// Dial are additional gRPC dial options. For TLS and the operator's token give the Option of
	// direct.Credentials, or set the variables ZANKV_TLS_CA, ZANKV_TLS_CERT and ZANKV_TLS_KEY.
	Dial []grpc.DialOption
	// Logger receives warnings about replicas that can't serve; nil discards them.
	Logger *slog.Logger
}

// SnapshotBase describes the point in the log at which a snapshot was taken.
type SnapshotBase struct {
	Cluster   string
	Namespace string
	Partition uint32
	// Position is the last event in the state, and Chain the chain there. Zero means that there was
	// no event yet.
	Position event.Position
	Chain    event.Chain
	// Applied is the last entry in the state, an event or not.
	Applied event.Position
	// Names maps the rows' cluster numbers to ids.
	Names event.Names
	// Wall is the partition's wall clock there, ms since 1970. Keys that had expired by then are
	// left out. An OpExpire of such a key may follow in the log.
	Wall int64
	// Time is the partition's hybrid clock there, ns since 1970: no version in the rows is above
	// it.
	Time int64
	// Keys is the approximate number of keys. It includes expired ones and those up to AfterKey.
	Keys uint64
	// Horizons are watermarks (ns) by cluster id: up to that time the state has all changes that
	// the cluster made. Clusters whose watermark isn't known are missing.
	Horizons map[string]int64
	// Gaps are exceptions to Horizons: changes that the state may lack because a cluster was
	// rebuilt.
	Gaps map[string]event.Gap
	// History is the history of Position and Applied; zero if it isn't known. Born is when the
	// history began, on the hybrid clock. It is 0 if the state has everything that the partition
	// ever made, or if an older server didn't name it. This cluster's watermark doesn't cover its
	// own changes from before Born.
	History event.History
	Born    int64
	// Libraries are the codes of the libraries of functions, if the config asks for them.
	Libraries [][]byte
	// Indexes are the definitions of the secondary indexes, if the config asks for libraries. Each is
	// an FT.CREATE in one line, with its arguments quoted as in Go.
	Indexes [][]byte
	// Replica is the address of the replica that serves the snapshot.
	Replica string
}

// After returns the starting point in the log for a reader that has read all rows.
func (b *SnapshotBase) After() From { return After(b.Position, b.Chain).Of(b.History) }

// ErrSnapshotLost is wrapped by Next's error if the stream broke: the replica is gone, its state
// was replaced, or the reader was too slow. The rows read so far can't be completed, because every
// other stream has another position. Start again with a new SnapshotReader.
var ErrSnapshotLost = errors.New("the snapshot was interrupted")

// ErrIncomplete is wrapped by the error that Next returns instead of io.EOF if keys are missing.
// The replica has skipped a part of its stored data.
var ErrIncomplete = errors.New("the snapshot is incomplete")

// SnapshotReader reads one partition's state at one position. It is for one goroutine. It holds one
// batch of rows, about 256 KiB or a single larger row.
type SnapshotReader struct {
	cfg    SnapshotConfig
	search search
	cancel context.CancelFunc
	conn   *connection[feedpb.SnapshotResponse]
	base   SnapshotBase

	digest rowsDigest
	rows   uint64
	keys   uint64 // number of keys in the rows, without deleted ones
	key    []byte // the last of these keys
	ev     event.Event
	err    error // the error that all further calls of Next return

	reading, checking time.Duration // see Spent
}

// OpenSnapshot finds a replica that serves a snapshot, and returns when the snapshot's position is
// known. When ctx ends, any wait of the reader ends. If the partition doesn't exist, it fails with
// an *Error of kind Unknown. If no replica has applied AtLeast yet, it waits.
//
// To continue after the snapshot without a gap, register a consumer at Base().Position
// (Consumers.Set) before you read the rows. Reading them may take longer than the log is kept.
func OpenSnapshot(ctx context.Context, cfg SnapshotConfig) (*SnapshotReader, error) {
	if len(cfg.Nodes) == 0 {
		return nil, errors.New("feed: open snapshot: no nodes given: name at least one, host:port")
	}
	if cfg.Namespace == "" {
		return nil, errors.New("feed: open snapshot: no namespace given")
	}
	cfg.Silence = cmp.Or(cfg.Silence, 15*time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r := &SnapshotReader{cfg: cfg}
	ctx, r.cancel = context.WithCancel(ctx)
	r.search = search{
		ctx: ctx, nodes: cfg.Nodes, namespace: cfg.Namespace, partition: cfg.Partition, giveUp: cfg.GiveUp,
		dial: pinned(cfg.Dial), logger: cfg.Logger,
	}
	if len(cfg.Keys) == 0 && !cfg.Uncompressed {
		r.search.probes = snapshotProbes
	}
	for {
		err := r.connect()
		if err == nil {
			return r, nil
		}
		r.drop()
		if err := r.search.failed(err, r.passes, cfg.AtLeast.String()); err != nil {
			r.cancel()
			return nil, err
		}
	}
}

// passes reports whether a problem that every replica reports goes away by itself. AtLeast was seen
// in the log, so it was committed. After a restart of all replicas it is applied again some time
// later. GiveUp or ctx bounds the wait for a mistyped position.
func (r *SnapshotReader) passes(problem *Error) bool {
	return problem.Kind == Ahead || problem.Kind == Elsewhere && !allLackStart(r.search.round)
}

func (r *SnapshotReader) connect() error {
	address, err := r.search.next(r.search.candidates)
	if err != nil {
		return err
	}
	req := &feedpb.SnapshotRequest{Namespace: r.cfg.Namespace, Partition: r.cfg.Partition, AfterKey: r.cfg.AfterKey, BeforeKey: r.cfg.BeforeKey, AtLeast: feedpb.PositionOf(r.cfg.AtLeast), Tombstones: r.cfg.Tombstones, Keys: r.cfg.Keys, Libraries: r.cfg.Libraries}
	req.MostBytes, req.Start, req.Checksums = r.cfg.MostBytes, r.cfg.Start, r.cfg.Checksums
	r.conn, err = connect[feedpb.SnapshotResponse](&r.search, address, r.cfg.Silence,
		feedpb.Feed_Snapshot_FullMethodName, func(far bool) any {
			req.Compress = far && !r.cfg.Uncompressed
			return req
		})
	if err != nil {
		return err
	}
	m, err := r.conn.receive(r.cfg.Silence)
	if err != nil {
		return noEOF(err)
	}
	return r.begin(m.GetBase())
}

// begin checks and keeps the base that the server sent.
func (r *SnapshotReader) begin(b *feedpb.SnapshotBase) error {
	if b == nil {
		return fmt.Errorf("feed %s: %s began a snapshot without a base", r.search.name(), r.conn.address)
	}
	if b.Namespace != r.cfg.Namespace || b.Partition != r.cfg.Partition {
		return fmt.Errorf("feed: asked for a snapshot of %s, got one of %s-%d", r.search.name(), b.Namespace, b.Partition)
	}
	if want := r.cfg.Partitions; want != 0 && b.Partitions > want {
		return &Error{Kind: Mismatch, History: event.History(b.History), What: fmt.Sprintf(
			"feed %s: the namespace has grown from %d to %d partitions meanwhile: begin again", r.search.name(), want, b.Partitions)}
	}
	r.base = SnapshotBase{
		Cluster: b.Cluster, Namespace: b.Namespace, Partition: b.Partition, Position: b.Position.Event(), Applied: b.Applied.Event(),
		Names: b.Names, Wall: b.WallMs, Time: b.Time, Keys: b.Keys, Horizons: b.Horizons,
		History: event.History(b.History), Born: b.Born, Libraries: b.Libraries, Indexes: b.Indexes,
		Replica: r.conn.address,
	}
	if len(b.Gaps) > 0 {
		r.base.Gaps = make(map[string]event.Gap, len(b.Gaps))
	}
	for cluster, g := range b.Gaps {
		r.base.Gaps[cluster] = event.Gap{After: g.GetAfter(), Before: g.GetBefore()}
	}
	if copy(r.base.Chain[:], b.Chain) != len(r.base.Chain) {
		return fmt.Errorf("feed %s: the snapshot begins with a chain of %d bytes, want %d", r.search.name(), len(b.Chain), len(r.base.Chain))
	}
	if r.base.Applied.Index < r.cfg.AtLeast.Index {
		return ahead(r.search.name(), r.cfg.AtLeast, r.base.Applied.Index)
	}
	if r.cfg.Tombstones && !b.Tombstones {
		return fmt.Errorf("feed %s: %s runs an older program, whose snapshots have no tombstones", r.search.name(), r.conn.address)
	}
	if len(r.cfg.Keys) > 0 && !b.Picked && !r.cfg.Tombstones {
		return fmt.Errorf("feed %s: %s runs an older program, which can't read single keys", r.search.name(), r.conn.address)
	}
	r.digest = newRowsDigest(r.base.Chain, b.Checksums)
	return nil
}

// Base returns the point in the log at which the state was taken. It doesn't change.
func (r *SnapshotReader) Base() *SnapshotBase { return &r.base }

// Next returns the next rows in the order of the keys, as the mutations of an event.
// store.RowReader describes the content of a row. The event belongs to the reader and is valid
// until the next call. It has no position in the log.
//
// io.EOF comes after the last row and promises that every row was returned unaltered. Any other
// error is final too, and the rows read so far are incomplete: see ErrSnapshotLost.
func (r *SnapshotReader) Next() (*event.Event, event.Names, error) {
	r.reading, r.checking = 0, 0
	for r.err == nil {
		m, err := r.conn.receive(r.cfg.Silence)
		if err != nil {
			r.err = r.lost(err)
			break
		}
		switch body := m.Body.(type) {
		case *feedpb.SnapshotResponse_Rows:
			r.reading += time.Duration(body.Rows.ReadingNs)
			if len(body.Rows.Event) == 0 && body.Rows.Count == 0 {
				continue
			}
			began := time.Now()
			if r.err = r.check(body.Rows); r.err == nil {
				r.checking = time.Since(began)
				return &r.ev, r.base.Names, nil
			}
		case *feedpb.SnapshotResponse_End:
			if r.err = r.end(body.End); r.err == nil {
				r.err = io.EOF
			}
		}
	}
	r.drop()
	return nil, nil, r.err
}

// Spent returns how long the server took to make the rows of the last call of Next, and how long the reader took to
// check them. A server of release 1.5.0 doesn't tell the former.
func (r *SnapshotReader) Spent() (reading, checking time.Duration) { return r.reading, r.checking }

// check decodes rows and checks that they are unaltered.
func (r *SnapshotReader) check(b *feedpb.SnapshotRows) (err error) {
	if b.Event, err = expand(b.Event, b.PlainSize); err != nil {
		return r.altered("%d rows after %d: %w", b.Count, r.rows, err)
	}
	r.digest.add(b.Event)
	if string(b.Digest) != string(r.digest.sum) {
		return r.altered("%d rows after %d give digest %x, the server has %x", b.Count, r.rows, r.digest.sum, b.Digest)
	}
	if err := event.Decode(b.Event, &r.ev); err != nil {
		return r.altered("%d rows after %d: %w", b.Count, r.rows, err)
	}
	if len(r.ev.Mutations) != int(b.Count) {
		return r.altered("after %d rows there are %d, the server has %d", r.rows, len(r.ev.Mutations), b.Count)
	}
	r.rows += uint64(b.Count)
	for i := range r.ev.Mutations {
		m := &r.ev.Mutations[i]
		if m.Op != event.OpDel && !m.Op.Removes() && (r.keys == 0 || string(m.Key) != string(r.key)) {
			r.keys++
			r.key = append(r.key[:0], m.Key...)
		}
	}
	return nil
}

func (r *SnapshotReader) end(e *feedpb.SnapshotEnd) error {
	if e.Rows != r.rows || string(e.Digest) != string(r.digest.sum) {
		return r.altered("it ends with %d rows and digest %x, the server sent %d and %x", r.rows, r.digest.sum, e.Rows, e.Digest)
	}
	return r.whole(e)
}

// whole compares the number of received keys with the server's own count, which the server
// maintains as it writes. That finds keys that a scan has silently skipped because it couldn't read
// them. An older server doesn't say how many keys it left out. The comparison then works only if
// all keys were asked for.
func (r *SnapshotReader) whole(e *feedpb.SnapshotEnd) error {
	if len(r.cfg.Keys) > 0 || e.Omitted == nil && (len(r.cfg.AfterKey) > 0 || !r.cfg.Tombstones) || r.keys+e.GetOmitted() == r.base.Keys {
		return nil
	}
	return fmt.Errorf("feed: snapshot of %s at %s from %s: %w: %d keys came and %d were left out, but the replica counts %d: it can't read all that it stores. "+
		"Look in its node's log for damaged files and for too few file descriptors, and restart it; another replica may be whole: stop this node meanwhile",
		r.search.name(), r.base.Position, r.base.Replica, ErrIncomplete, r.keys, e.GetOmitted(), r.base.Keys)
}

func (r *SnapshotReader) altered(format string, args ...any) error {
	return fmt.Errorf("feed: snapshot of %s at %s from %s: the content was altered: %w", r.search.name(), r.base.Position, r.base.Replica, fmt.Errorf(format, args...))
}

// lost returns the error for a stream that broke.
func (r *SnapshotReader) lost(err error) error {
	if ctxErr := r.search.ctx.Err(); ctxErr != nil {
		return ctxErr
	}
	return fmt.Errorf("feed: snapshot of %s at %s from %s: %w after %d rows: %w", r.search.name(), r.base.Position, r.base.Replica, ErrSnapshotLost, r.rows, noEOF(err))
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return errors.New("the server ended the stream before the end of the snapshot")
	}
	return err
}

func (r *SnapshotReader) drop() {
	if r.conn != nil {
		r.conn.close()
		r.conn = nil
	}
}

// Close ends the reader.
func (r *SnapshotReader) Close() error {
	r.cancel()
	r.drop()
	if r.err == nil {
		r.err = fmt.Errorf("feed: snapshot of %s: the reader is closed", r.search.name())
	}
	return nil
}
