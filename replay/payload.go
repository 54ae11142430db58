package replay

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/packed"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// partBytes is the maximum size of the data in one message of a call.
const partBytes = 512 << 10

// payload is a sealed request in the form in which it is sent.
type payload struct {
	w       *Writer
	request *request
	header  *replaypb.Header
	body    []byte // the request's own buffer, unless the header says that it is compressed
}

// newPayload compresses a request if that pays, and waits until the bandwidth limits allow it. If it
// is a chunk, it follows the key after and has the given part number. The caller must release the
// payload.
func newPayload(ctx context.Context, l *sublink, p *request, after []byte, part uint32) (*payload, error) {
	w, size := l.w, uint64(len(p.buf))
	h := &replaypb.Header{
		Namespace: w.sink.namespace, Partition: l.n, Sender: w.sender, Names: p.names, Size: size, PlainSize: size,
	}
	if p.chunk {
		h.Covers = &replaypb.Header_Chunk{Chunk: &replaypb.ChunkHeader{
			Base: pbPosition(w.snap.base), After: after, Through: p.through, End: p.end, Part: part,
		}}
	} else {
		h.Covers = &replaypb.Header_Range{Range: &replaypb.RangeHeader{
			From: pbCursor(p.from), To: pbCursor(p.to), Time: p.time, Origins: p.origins,
		}}
	}
	out := &payload{w: w, request: p, header: h, body: p.buf}
	if w.sink.config.Zstd && size > 0 && w.compressionPays() {
		out.compress()
	}
	if err := w.throttle(ctx, len(out.body)); err != nil {
		out.release()
		return nil, err
	}
	return out, nil
}

func (out *payload) compress() {
	begin := time.Now()
	buf, ok := packed.Compress(newBuffer(len(out.body)/2), out.body)
	out.w.meter.Encoding.Add(int64(time.Since(begin)))
	if !ok {
		freeBuffer(buf)
		return
	}
	out.header.Encoding, out.header.Size, out.body = replaypb.Header_ZSTD, uint64(len(buf)), buf
	out.w.charge(int64(cap(buf)))
}

// release frees the compressed copy. It may be called again.
func (out *payload) release() {
	if out.header.Encoding == replaypb.Header_ZSTD {
		out.w.charge(-int64(cap(out.body)))
		freeBuffer(out.body)
	}
	out.body = nil
}

// writeTo sends all parts. gRPC has copied them when it returns.
func (out *payload) writeTo(stream grpc.ClientStream) error {
	req := replaypb.ApplyRequest{Header: out.header}
	for body := out.body; !req.Last; req.Header = nil {
		n := min(len(body), partBytes)
		req.Data, body = body[:n], body[n:]
		req.Last = len(body) == 0
		if err := stream.SendMsg(&req); err != nil {
			return err
		}
	}
	return nil
}
