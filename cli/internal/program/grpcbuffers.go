package program

import (
	"fmt"

	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// init gives gRPC's buffers more sizes.
//
// gRPC clears each buffer that it takes from its pool, and its own pool has no size between 32 KiB
// and 1 MiB. So it clears several times as much as a batch of rows has. The codec for messages takes
// the pool of the process, and only an init function may set that. Packages that other programs use
// must not set it for them.
func init() {
	pool, err := mem.NewBinaryTieredBufferPool(8, 12, 14, 15, 16, 17, 18, 19, 20) // powers of two
	if err != nil {
		panic(fmt.Sprintf("grpcbuffers: %v", err))
	}
	experimental.SetDefaultBufferPool(pool)
}
