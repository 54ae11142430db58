package rdb

import (
	"encoding/binary"
	"hash/crc64"
)

// Checksum is the CRC-64 at the end of a file or payload: Jones's polynomial, without inversions.
type Checksum uint64

func checksum(p []byte) uint64 { return uint64(Checksum(0).update(p)) }

// Write implements io.Writer. It never fails.
func (c *Checksum) Write(p []byte) (int, error) {
	*c = c.update(p)
	return len(p), nil
}

// Append appends the checksum as a file has it.
func (c Checksum) Append(dst []byte) []byte { return binary.LittleEndian.AppendUint64(dst, uint64(c)) }

// update takes eight bytes at a step. For this polynomial, package crc64 either takes one, or builds
// its tables again in each call. That was a tenth of the CPU time for restoring hashes.
func (c Checksum) update(p []byte) Checksum {
	sum, t := uint64(c), remainders
	for ; len(p) >= 8; p = p[8:] {
		w := sum ^ binary.LittleEndian.Uint64(p)
		sum = t[7][byte(w)] ^ t[6][byte(w>>8)] ^ t[5][byte(w>>16)] ^ t[4][byte(w>>24)] ^
			t[3][byte(w>>32)] ^ t[2][byte(w>>40)] ^ t[1][byte(w>>48)] ^ t[0][w>>56]
	}
	for _, b := range p {
		sum = t[0][byte(sum)^b] ^ sum>>8
	}
	return Checksum(sum)
}

const jones = 0x95ac9329ac4bc9b5

// remainders[n][b] is the checksum of the byte b, followed by n zeros.
var remainders = func() *[8]crc64.Table {
	t := &[8]crc64.Table{*crc64.MakeTable(jones)}
	for n := 1; n < len(t); n++ {
		for b, shorter := range &t[n-1] {
			t[n][b] = t[0][byte(shorter)] ^ shorter>>8
		}
	}
	return t
}()
