package feed

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/packed"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// farFrom is the time to connect from which a reader asks for compression. Connecting takes two round trips. On a
// shorter line, compression costs more time than it saves.
const farFrom = 10 * time.Millisecond

// snapshotProbes is the number of calls that may show that a snapshot's replica is near after all.
const snapshotProbes = 4

// isFar reports whether a replica is far away, given the time to connect. Load prolongs that, and the
// first partitions of a full sync load both machines while the others connect. So a moderate time is
// checked by up to s.probes calls, of one round trip each.
func (s *search) isFar(ctx context.Context, conn *grpc.ClientConn, connecting time.Duration) bool {
	const surelyFar = 10 * farFrom
	far := connecting >= farFrom
	for n := 0; far && connecting < surelyFar && n < s.probes; n++ {
		began := time.Now()
		_, err := feedpb.NewFeedClient(conn).Partitions(ctx, &feedpb.PartitionsRequest{Namespace: s.namespace})
		far = err != nil || 2*time.Since(began) >= farFrom
	}
	return far
}

// keptBytes bounds the memory that a stream keeps after a large value.
const keptBytes = 1 << 20

// compressor compresses the messages of one stream, if its reader has asked for that.
type compressor struct {
	wanted bool
	buf    []byte
}

// compress returns the data to send, which is valid until the next call. plainSize is 0 if the data is plain.
func (c *compressor) compress(plain []byte) (data []byte, plainSize uint32) {
	if !c.wanted {
		return plain, 0
	}
	data, ok := packed.Compress(c.buf, plain)
	if cap(data) <= keptBytes {
		c.buf = data
	}
	if !ok {
		return plain, 0
	}
	return data, uint32(len(plain))
}

// expand reverses compress.
func expand(data []byte, plainSize uint32) ([]byte, error) {
	switch {
	case plainSize == 0:
		return data, nil
	case plainSize > limits.Message:
		return nil, fmt.Errorf("a compressed message of %d bytes, want at most %d", plainSize, limits.Message)
	}
	return packed.Expand(data, int(plainSize))
}
