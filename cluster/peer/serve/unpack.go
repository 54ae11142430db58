package serve

import (
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/zankv/zankv/cdc/client/problem"
)

// maxWindow limits zstd's window. Each concurrent decompression has one.
const maxWindow = 8 << 20

// unpacker decompresses zstd data whose size is known. It is created when the first compressed
// range comes.
type unpacker struct {
	once    sync.Once
	decoder *zstd.Decoder
	err     error
}

func (u *unpacker) open() {
	u.decoder, u.err = zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(maxWindow),
		zstd.WithDecoderConcurrency(min(runtime.GOMAXPROCS(0), 4)), zstd.WithDecoderLowmem(true))
}

// unpack returns exactly size bytes. It stops with an error as soon as the data would become
// longer.
func (u *unpacker) unpack(packed []byte, size int) ([]byte, error) {
	u.once.Do(u.open)
	if u.err != nil {
		return nil, u.err
	}
	plain, err := u.decoder.DecodeAll(packed, make([]byte, 0, size))
	if err != nil {
		return nil, problem.New(problem.Invalid, "replay: %d bytes of zstd don't unpack to %d: %v", len(packed), size, err)
	}
	if len(plain) != size {
		return nil, malformed("unpacked it has %d bytes, and the header says %d", len(plain), size)
	}
	return plain, nil
}
