package command

import (
	"strconv"

	"github.com/tidwall/redcon"
)

// Reply builds a reply in RESP encoding. The zero Reply is empty and speaks RESP2.
type Reply struct {
	Buf   []byte
	RESP3 bool
	// Spill, if set, receives the parts of a large reply, so that the reply doesn't have to fit
	// into memory. Part calls it. It borrows its argument. An error means that the client is gone,
	// and ends the command.
	Spill func(part []byte) error
	// Account, if set, pays for Buf as it grows. If it can't, the reply is refused: see Err.
	Account *Account
	// Most, if not 0, refuses a reply with an Account earlier: when Buf has to grow beyond this length.
	Most int

	spent   expenses
	spilled bool
}

// partBytes is the size from which Part hands over the buffer.
const partBytes = 64 << 10

// Part hands over the reply built so far, if it is large enough and Spill is set. Call it between
// two elements of a reply whose length depends on the state. If it returns an error, which may be
// that of Err, the command must stop and return that error. A command must complete all its checks
// before its first call of Part.
func (r *Reply) Part() error {
	if len(r.Buf) < partBytes || r.Spill == nil || r.Err() != nil {
		return r.Err()
	}
	r.spilled = true
	err := r.Spill(r.Buf)
	r.Buf = r.Buf[:0]
	return err
}

// Spilled reports whether a part of the reply has been handed over. The reply can't be replaced by
// an error after that.
func (r *Reply) Spilled() bool { return r.spilled }

// Status appends a simple string.
func (r *Reply) Status(s string) {
	if r.fits(len(s)) {
		r.Buf = redcon.AppendString(r.Buf, s)
	}
}

// OK appends +OK.
func (r *Reply) OK() { r.Buf = redcon.AppendOK(r.Buf) }

// Error appends an error. msg begins with the error code, as in "ERR syntax error".
func (r *Reply) Error(msg string) { r.Buf = redcon.AppendError(r.Buf, msg) }

// IsError reports whether the whole reply is an error.
func (r *Reply) IsError() bool { return !r.spilled && len(r.Buf) > 0 && r.Buf[0] == '-' }

// Int appends an integer.
func (r *Reply) Int(n int64) {
	if r.fits(0) {
		r.Buf = redcon.AppendInt(r.Buf, n)
	}
}

// Bulk appends a bulk string.
func (r *Reply) Bulk(b []byte) {
	if r.fits(len(b)) {
		r.Buf = redcon.AppendBulk(r.Buf, b)
	}
}

// BulkString appends a bulk string.
func (r *Reply) BulkString(s string) {
	if r.fits(len(s)) {
		r.Buf = redcon.AppendBulkString(r.Buf, s)
	}
}

// Raw appends bytes that are encoded already.
func (r *Reply) Raw(b []byte) {
	if r.fits(len(b)) {
		r.Buf = append(r.Buf, b...)
	}
}

// Null appends a null: a null bulk string in RESP2, RESP3's null otherwise.
func (r *Reply) Null() {
	switch {
	case !r.fits(0):
	case r.RESP3:
		r.Buf = append(r.Buf, "_\r\n"...)
	default:
		r.Buf = redcon.AppendNull(r.Buf)
	}
}

// NullArray appends RESP2's null array, or RESP3's null.
func (r *Reply) NullArray() {
	if r.RESP3 {
		r.Null()
		return
	}
	r.Array(-1)
}

// Array starts an array. Append its n elements next.
func (r *Reply) Array(n int) {
	if r.fits(0) {
		r.Buf = redcon.AppendArray(r.Buf, n)
	}
}

// Push starts a push message, which is an array in RESP2. Append its n elements next.
func (r *Reply) Push(n int) {
	if r.RESP3 {
		r.head('>', n)
		return
	}
	r.Array(n)
}

// Map starts a map, which is a flat array in RESP2. Append its n pairs next.
func (r *Reply) Map(n int) {
	if r.RESP3 {
		r.head('%', n)
		return
	}
	r.Array(2 * n)
}

// Set starts a set, which is an array in RESP2. Append its n elements next.
func (r *Reply) Set(n int) {
	if r.RESP3 {
		r.head('~', n)
		return
	}
	r.Array(n)
}

// Double appends a float with as few digits as Redis 7.2. In RESP2 it is a bulk string.
func (r *Reply) Double(f float64) {
	var text [32]byte
	s := appendDouble(text[:0], f)
	if !r.RESP3 {
		r.Bulk(s)
		return
	}
	if !r.fits(len(s)) {
		return
	}
	r.Buf = append(r.Buf, ',')
	r.Buf = append(r.Buf, s...)
	r.Buf = append(r.Buf, '\r', '\n')
}

// Verbatim appends a verbatim string, which is a bulk string in RESP2.
func (r *Reply) Verbatim(s string) {
	if !r.RESP3 {
		r.BulkString(s)
		return
	}
	if !r.fits(len(s) + framing) {
		return
	}
	r.head('=', len(s)+4)
	r.Buf = append(r.Buf, "txt:"...)
	r.Buf = append(r.Buf, s...)
	r.Buf = append(r.Buf, '\r', '\n')
}

func (r *Reply) head(kind byte, n int) {
	if !r.fits(0) {
		return
	}
	r.Buf = append(r.Buf, kind)
	r.Buf = strconv.AppendInt(r.Buf, int64(n), 10)
	r.Buf = append(r.Buf, '\r', '\n')
}
