// Package packed compresses the messages that cross a slow network, with zstd.
//
// The message that carries the compressed data also carries its original size, so that the receiver can bound
// the memory before it decompresses. All functions may be called from any goroutine.
package packed

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

const (
	// leastBytes is the smallest size that is worth compressing.
	leastBytes = 256
	// maxWindow limits the window that a sender may ask for.
	maxWindow = 8 << 20
)

// The process shares one encoder and one decoder. Their memory depends on how many calls run at the same time.
var encoder, decoder = newCodecs()

func newCodecs() (*zstd.Encoder, *zstd.Decoder) {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20),
		zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
	if err != nil {
		panic(err) // the options contradict each other
	}
	// The encoder makes a channel at its first use. One made in a testing/synctest bubble would be useless outside.
	e.EncodeAll([]byte{0}, nil)
	d, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(maxWindow),
		zstd.WithDecoderConcurrency(0), zstd.WithDecoderLowmem(true))
	if err != nil {
		panic(err)
	}
	return e, d
}

// Compress writes the compressed form of plain into buf, which grows as needed. ok is false if that saves less
// than a sixteenth. The caller then sends plain, and may reuse the returned buffer.
func Compress(buf, plain []byte) (out []byte, ok bool) {
	if len(plain) < leastBytes {
		return buf, false
	}
	out = encoder.EncodeAll(plain, buf[:0])
	return out, len(out) < len(plain)-len(plain)/16
}

// Expand decompresses data into a new buffer of exactly size bytes. It fails as soon as the result would be longer.
func Expand(data []byte, size int) ([]byte, error) {
	plain, err := decoder.DecodeAll(data, make([]byte, 0, size))
	if err != nil {
		return nil, fmt.Errorf("%d bytes of zstd don't unpack to %d: %w", len(data), size, err)
	}
	if len(plain) != size {
		return nil, fmt.Errorf("unpacked it has %d bytes, want %d", len(plain), size)
	}
	return plain, nil
}
