package serve

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/packed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// call is one range or chunk on its way to the replica.
type call struct {
	server *Server
	ctx    context.Context
	cancel context.CancelFunc
	header *replaypb.Header
	sender store.SenderID
	target *led
	lease  lease
	came   time.Time // when its last part came
	// One of these is the decoded content.
	rng   *intake.Range
	chunk *intake.Chunk
}

// readCall receives and decodes the request that begins with the part first. The caller must apply or end it.
func (s *Server) readCall(ctx context.Context, in *parts, first *replaypb.ApplyRequest) (*call, error) {
	c := &call{server: s, lease: lease{budget: s.budget}}
	slow := status.Errorf(codes.DeadlineExceeded, "replay: the call took over %s", s.opts.CallWithin)
	c.ctx, c.cancel = context.WithTimeoutCause(ctx, s.opts.CallWithin, slow)
	if err := c.read(in, first); err != nil {
		c.end()
		return nil, err
	}
	return c, nil
}

func (c *call) read(in *parts, first *replaypb.ApplyRequest) error {
	if err := c.begin(first.Header); err != nil {
		return err
	}
	plain, err := c.collect(in, first)
	if err != nil {
		return err
	}
	if h := c.header.GetChunk(); h != nil {
		err = c.decodeChunk(h, plain)
	} else {
		err = c.decodeRange(c.header.GetRange(), plain)
	}
	if err = c.target.problem(err); err != nil && c.ctx.Err() == nil {
		c.server.note(c, nil, err)
	}
	return err
}

// end returns the call's memory to the budget.
func (c *call) end() {
	c.lease.end()
	c.cancel()
}

// begin checks the header, and that this node leads the partition.
func (c *call) begin(h *replaypb.Header) (err error) {
	if c.sender, err = c.server.checkHeader(h); err != nil {
		return err
	}
	if err = c.server.checkPeer(c.sender.Cluster); err != nil {
		return err
	}
	c.header = h
	c.target, err = c.server.receiving(h.Namespace, h.Partition, h.Sender)
	return err
}

// collect receives all parts and decompresses them. It reserves the memory for both before it
// allocates any. Two calls that each held only a part of what they need would wait for each other.
func (c *call) collect(in *parts, first *replaypb.ApplyRequest) ([]byte, error) {
	h := c.header
	compressed := h.Encoding == replaypb.Header_ZSTD
	need := int64(h.Size)
	if compressed {
		need += int64(h.PlainSize)
	}
	if err := c.lease.acquire(c.ctx, need); err != nil {
		return nil, err
	}
	data, err := in.gather(c.ctx, first, int(h.Size))
	if err != nil {
		return nil, err
	}
	c.came = c.server.opts.Clock()
	c.server.metrics.Bytes.Add(h.Size)
	c.server.metrics.Plain.Add(h.PlainSize)
	if !compressed {
		return data, nil
	}
	plain, err := packed.Expand(data, int(h.PlainSize))
	if err != nil {
		return nil, malformed("%v", err)
	}
	c.lease.release(int64(h.Size))
	return plain, nil
}

// names returns the header's cluster ids by number.
func (c *call) names() event.Names {
	names := make(event.Names, max(len(c.header.Names), 1))
	copy(names, c.header.Names)
	return names
}

func (c *call) decodeRange(h *replaypb.RangeHeader, plain []byte) error {
	count, err := countRange(plain)
	if err != nil {
		return err
	}
	if err := c.lease.acquire(c.ctx, count.bytes()); err != nil {
		return err
	}
	c.rng = &intake.Range{
		Sender: c.sender, Life: lifeOf(c.header.Sender), From: cursorOf(h.From), To: cursorOf(h.To), Time: h.Time,
		Names: c.names(), Origins: originsOf(h.Origins),
	}
	d := decoder{names: c.rng.Names}
	c.rng.Slices, err = d.slices(plain, &count)
	return err
}

func (c *call) decodeChunk(h *replaypb.ChunkHeader, plain []byte) error {
	count, err := countChunk(plain)
	if err != nil {
		return err
	}
	if err := c.lease.acquire(c.ctx, count.bytes()); err != nil {
		return err
	}
	c.chunk = &intake.Chunk{
		Sender: c.sender, Life: lifeOf(c.header.Sender), Base: positionOf(h.Base), After: h.After, Through: h.Through,
		End: h.End, Part: h.Part, Names: c.names(),
	}
	d := decoder{names: c.chunk.Names}
	c.chunk.Rows, err = d.rows(plain, &count)
	return err
}

// apply passes the content to the replica, and ends the call.
func (c *call) apply() (resp *replaypb.ApplyResponse, err error) {
	defer c.end()
	defer func() { c.server.note(c, resp, err) }()
	began := c.server.opts.Clock()
	var done intake.Replayed
	if c.chunk != nil {
		c.server.metrics.Chunks.Add(1)
		done, err = c.target.ReplayChunk(c.ctx, c.chunk)
	} else {
		c.server.metrics.Ranges.Add(1)
		done, err = c.target.Replay(c.ctx, c.rng)
	}
	if err != nil {
		return nil, c.target.problem(err)
	}
	now := c.server.opts.Clock()
	resp = &replaypb.ApplyResponse{
		Reached: cursorPB(done.Sender.Reached), Applied: done.Applied, Skipped: done.Skipped, Conflicts: done.Conflicts,
		ApplyingNs: max(int64(now.Sub(began)), 1), HeldNs: int64(now.Sub(c.came)),
	}
	if sync := done.Sender.Sync; sync != nil {
		resp.Through, resp.Part = sync.Through, sync.Parts
	}
	return resp, nil
}
