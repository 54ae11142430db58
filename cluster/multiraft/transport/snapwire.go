package transport

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"strings"
	"unicode/utf8"
)

// A snapshot's connection, after hello and welcome:
//
//	sender                              receiver
//	manifest ─────────────────────────▶
//	         ◀───────────────────────── answer      StatusOK, or the reason for a refusal, which ends the connection
//	for each file of the manifest, in its order, also if the receiver holds all of it:
//	  file, data …, file end ─────────▶
//	end ──────────────────────────────▶
//	         ◀───────────────────────── result      the outcome; a failure may come at any time
//
// Between the manifest and the result the receiver sends working frames, a few per idle timeout.
// The sender may give up at any time with abort. Payloads:
//
//	manifest   8  group
//	           4  n, then n bytes: the message
//	           4  n, then n bytes: the offer; empty from earlier releases
//	           4  number of files, and for each:
//	              2  n, then n bytes: name, a single path element in UTF-8
//	              8  size in bytes
//	              4  permission bits (0777 at most)
//	answer     2  Status
//	           4  n, then n bytes: reason
//	           4  number of files of which the receiver holds bytes; 0 without an offer. For each:
//	              4  index in the manifest
//	              8  number of bytes held
//	             32  SHA-256 of these bytes
//	file       4  index in the manifest, from 0
//	           8  offset from which the file is sent: that of the first byte that isn't held. Left
//	              out if it is 0
//	data       1 to 1 MiB bytes of the file
//	file end   8  size in bytes, with those not sent
//	           4  CRC-32C of the whole file
//	end        4  number of files
//	           8  sum of their sizes
//	           4  CRC-32C of their checksums, 4 bytes each
//	abort      the reason
//	working    nothing
//	result     2  Status
//	           4  n, then n bytes: reason
//
// The offer. A receiver that doesn't know its version, or any offer, asks for all files from their
// beginning. Earlier releases are of this kind.
//
//	1  version, 1
//	2  port of the rsync daemon that has the files, or 0
//	4  n, then n bytes: the daemon's module
//	4  n, then n bytes: path of the snapshot's folder within the module
const (
	maxFiles    = 1 << 20
	maxName     = 255
	maxBlob     = 16 << 20
	maxManifest = 128 << 20
	dataStep    = 256 << 10

	offerVersion = 1
	heldSize     = 4 + 8 + sha256.Size
)

var (
	// senderLimits and receiverLimits hold the frame types that either side of a snapshot may send,
	// with their largest payloads.
	senderLimits = map[byte]uint32{
		frameManifest: maxManifest, frameFile: 12, frameData: 1 << 20, frameFileEnd: 12, frameEnd: 16, frameAbort: maxReason,
	}
	receiverLimits = map[byte]uint32{frameAnswer: 10 + maxReason + maxFiles*heldSize, frameWorking: 0, frameResult: 6 + maxReason}
)

// encodeManifest returns the payload of a manifest frame, or an error if a limit is exceeded or a
// name is invalid.
func encodeManifest(m manifest) ([]byte, error) {
	if len(m.header.Message) > maxBlob {
		return nil, fmt.Errorf("transport: snapshot header: message of %d bytes, at most %d", len(m.header.Message), maxBlob)
	}
	b := le.AppendUint64(nil, m.header.Group)
	b = appendBlob(b, m.header.Message)
	b = appendBlob(b, encodeOffer(m.offer))
	b = le.AppendUint32(b, uint32(len(m.files)))
	for _, f := range m.files {
		if err := checkName(f.name); err != nil {
			return nil, err
		}
		b = le.AppendUint16(b, uint16(len(f.name)))
		b = append(b, f.name...)
		b = le.AppendUint64(b, uint64(f.size))
		b = le.AppendUint32(b, uint32(f.mode.Perm()))
	}
	if len(b) > maxManifest {
		return nil, fmt.Errorf("transport: manifest of %d bytes, at most %d", len(b), maxManifest)
	}
	return b, nil
}

func appendBlob[T ~string | ~[]byte](b []byte, blob T) []byte {
	b = le.AppendUint32(b, uint32(len(blob)))
	return append(b, blob...)
}

// checkName accepts only names that stay within their directory.
func checkName(name string) error {
	if name == "" || len(name) > maxName || name == "." || name == ".." || strings.ContainsAny(name, "/\\\x00") ||
		!utf8.ValidString(name) {
		return corruptf("snapshot file name %q: want a single path element of 1 to %d bytes in UTF-8", name, maxName)
	}
	return nil
}

// decodeManifest decodes the payload of a manifest frame. It copies the data, so b may be reused.
func decodeManifest(b []byte) (m manifest, err error) {
	c := fieldReader{b: b}
	m.header.Group = c.u64()
	m.header.Message = append([]byte(nil), c.blob(maxBlob)...)
	offered := c.blob(maxBlob)
	n := int(c.u32())
	if c.bad || n > maxFiles || n*minFileEntry > len(c.b) {
		return m, corruptf("manifest of %d bytes is cut short, or names %d files, at most %d", len(b), n, maxFiles)
	}
	if m.offer, err = decodeOffer(offered); err != nil {
		return m, err
	}
	m.files = make([]file, 0, n)
	seen := make(map[string]bool, n)
	for range n {
		f := file{name: string(c.take(int(c.u16())))}
		f.size, f.mode = int64(c.u64()), fs.FileMode(c.u32())
		if c.bad {
			return m, corruptf("manifest of %d bytes is cut short at file %d of %d", len(b), len(m.files), n)
		}
		if err := checkFile(f, seen); err != nil {
			return m, err
		}
		m.files = append(m.files, f)
	}
	if len(c.b) != 0 {
		return m, corruptf("%d bytes behind the manifest's last file", len(c.b))
	}
	return m, nil
}

// minFileEntry is the smallest size of a file's entry in a manifest.
const minFileEntry = 2 + 1 + 8 + 4

func checkFile(f file, seen map[string]bool) error {
	if err := checkName(f.name); err != nil {
		return err
	}
	if seen[f.name] {
		return corruptf("snapshot file %q is named twice", f.name)
	}
	seen[f.name] = true
	if f.size < 0 || f.mode != f.mode.Perm() {
		return corruptf("snapshot file %q: size %d, mode %#o", f.name, f.size, uint32(f.mode))
	}
	return nil
}

// encodeStatus returns the payload of a result.
func encodeStatus(status Status, reason string) []byte {
	return appendBlob(le.AppendUint16(nil, uint16(status)), clip(reason))
}

// encodeAnswer returns the payload of an answer.
func encodeAnswer(status Status, reason string, held []held) []byte {
	b := le.AppendUint32(encodeStatus(status, reason), uint32(len(held)))
	for _, h := range held {
		b = le.AppendUint32(b, uint32(h.index))
		b = le.AppendUint64(b, uint64(h.size))
		b = append(b, h.digest[:]...)
	}
	return b
}

// decodeStatus decodes an answer or a result. Only an answer has held files.
func decodeStatus(kind byte, b []byte) (status Status, reason string, all []held, err error) {
	c := fieldReader{b: b}
	status = Status(c.u16())
	reason = string(c.blob(maxReason))
	if kind == frameAnswer {
		n := int(c.u32())
		if n > len(c.b)/heldSize {
			return status, reason, nil, corruptf("answer: %d held files in %d bytes", n, len(c.b))
		}
		for range n {
			h := held{index: int(c.u32()), size: int64(c.u64())}
			copy(h.digest[:], c.take(sha256.Size))
			all = append(all, h)
		}
	}
	if c.bad || len(c.b) != 0 {
		return status, reason, nil, corruptf("status frame of %d bytes has another length than its content", len(b))
	}
	return status, reason, all, nil
}

// fieldReader reads fields from the start of a payload. After the first missing field, bad is true and
// all reads return zeros.
type fieldReader struct {
	b   []byte
	bad bool
}

func (c *fieldReader) take(n int) []byte {
	if c.bad || n < 0 || n > len(c.b) {
		c.bad = true
		return nil
	}
	b := c.b[:n]
	c.b = c.b[n:]
	return b
}

func (c *fieldReader) u16() uint16 {
	if b := c.take(2); b != nil {
		return le.Uint16(b)
	}
	return 0
}

func (c *fieldReader) u32() uint32 {
	if b := c.take(4); b != nil {
		return le.Uint32(b)
	}
	return 0
}

func (c *fieldReader) u64() uint64 {
	if b := c.take(8); b != nil {
		return le.Uint64(b)
	}
	return 0
}

func (c *fieldReader) blob(limit uint32) []byte {
	n := c.u32()
	if n > limit {
		c.bad = true
	}
	return c.take(int(n))
}
