package rdb

import (
	"encoding/binary"
	"fmt"
)

// functionVersion is the RDB version of payloads with functions. Redis has them since 7.0.
const functionVersion = 10

// AppendFunctions appends a payload with the codes of libraries, as FUNCTION DUMP returns it: for each
// one a byte 245 and the code as a string, then version and checksum as in any payload.
func AppendFunctions(dst []byte, codes []string) []byte {
	w := &Writer{buf: dst}
	for _, code := range codes {
		w.function([]byte(code))
	}
	w.buf = binary.LittleEndian.AppendUint16(w.buf, functionVersion)
	w.buf = binary.LittleEndian.AppendUint64(w.buf, checksum(w.buf[len(dst):]))
	return w.buf
}

func (w *Writer) function(code []byte) {
	w.buf = append(w.buf, opFunction)
	w.String(code)
}

// Function writes a library of functions. Call it between two keys.
func (f *File) Function(code []byte) { f.function(code) }

// Functions returns the codes of the libraries in a payload. limit bounds their decompressed size. The
// error is ErrChecksum or wraps ErrFormat or ErrTooLarge.
func Functions(payload []byte, limit int) (codes []string, err error) {
	if len(payload) < footer || checksum(payload[:len(payload)-8]) != binary.LittleEndian.Uint64(payload[len(payload)-8:]) {
		return nil, ErrChecksum
	}
	r := reader{p: payload[:len(payload)-footer], limit: limit}
	for len(r.p) > 0 {
		if r.byte() != opFunction {
			return nil, fmt.Errorf("%w: given type is not a function", ErrFormat)
		}
		code := r.string()
		switch {
		case r.large:
			return nil, ErrTooLarge
		case r.problem != "":
			return nil, fmt.Errorf("%w: %s", ErrFormat, r.problem)
		}
		codes = append(codes, string(code))
	}
	return codes, nil
}
