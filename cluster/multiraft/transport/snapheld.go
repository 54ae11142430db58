package transport

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"hash/crc32"
	"io"
)

// offer tells a receiver what the sender can do, besides sending all files from their beginning.
type offer struct {
	rsync *rsyncSource // nil if no rsync daemon has the files
}

func encodeOffer(o *offer) []byte {
	if o == nil {
		return nil
	}
	b := []byte{offerVersion}
	source := rsyncSource{}
	if o.rsync != nil {
		source = *o.rsync
	}
	b = le.AppendUint16(b, source.port)
	b = appendBlob(b, source.module)
	return appendBlob(b, source.path)
}

// decodeOffer returns nil for an offer of an unknown version. The sender then gets the answer of a
// receiver that knows no offers.
func decodeOffer(b []byte) (*offer, error) {
	if len(b) == 0 || b[0] != offerVersion {
		return nil, nil
	}
	c := fieldReader{b: b[1:]}
	source := rsyncSource{port: c.u16(), module: string(c.blob(maxName)), path: string(c.blob(maxPath))}
	switch {
	case c.bad || len(c.b) != 0:
		return nil, corruptf("offer of %d bytes has another length than its content", len(b))
	case source.port == 0:
		return &offer{}, nil
	}
	return &offer{rsync: &source}, nil
}

// held is the beginning of a file that the receiver holds already, or all of it.
type held struct {
	index  int // in the manifest
	size   int64
	digest [sha256.Size]byte
	sum    uint32 // CRC-32C; not sent
}

// digest reads size bytes. A file may be that of another checkpoint, or of another replica, and
// have the right name and size by chance. So the digest is a cryptographic one.
func digest(r io.Reader, size int64) (held, error) {
	strong, quick := sha256.New(), crc32.New(castagnoli)
	r = bufio.NewReaderSize(io.LimitReader(r, size), dataStep)
	if _, err := io.CopyN(io.MultiWriter(strong, quick), r, size); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return held{}, err
	}
	h := held{size: size, sum: quick.Sum32()}
	strong.Sum(h.digest[:0])
	return h, nil
}
