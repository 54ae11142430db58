package feed

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"

	"github.com/zankv/zankv/cdc/event"
)

// rowsDigest covers a snapshot's chain and every byte of its rows so far. event.DigestOf wouldn't
// do, because it covers only the content of the JSON: counts, generations and the versions of a
// whole collection's elements are missing there, and a reader needs them unaltered too.
type rowsDigest struct {
	crc bool   // CRC-32C in place of SHA-256
	sum []byte // as the messages have it
}

func newRowsDigest(base event.Chain, crc bool) rowsDigest { return rowsDigest{crc, base[:]} }

// add takes more rows in the logged form. It doesn't change the memory of an earlier sum.
func (d *rowsDigest) add(rows []byte) {
	if d.crc {
		d.sum = binary.LittleEndian.AppendUint32(nil, crc32.Update(checksum(d.sum), castagnoli, rows))
		return
	}
	h := sha256.New()
	h.Write(d.sum)
	h.Write(rows)
	d.sum = h.Sum(nil)
}
