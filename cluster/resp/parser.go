package resp

import (
	"bytes"
	"errors"
	"math"

	"github.com/zankv/zankv/cluster/command"
)

// Limits that Redis fixes in the protocol. Source: Redis 7.2 networking.c and server.h.
const (
	// PROTO_INLINE_MAX_SIZE: bytes of an inline command, or of a line with a length
	maxInline     = 64 << 10
	maxArgs       = math.MaxInt32 // arguments of a command
	maxUnauthArgs = 10            // arguments of a client that hasn't authenticated yet
	maxUnauthBulk = 16 << 10      // bytes of such a client's argument
)

// Protocol errors in Redis's words. The client gets them after "-ERR Protocol error: ", and the
// connection is closed.
var (
	errBigInline      = errors.New("too big inline request")
	errNoTLS          = errors.New("this node has no TLS certificate")
	errBigCount       = errors.New("too big mbulk count string")
	errBigBulkCount   = errors.New("too big bulk count string")
	errMultibulk      = errors.New("invalid multibulk length")
	errBulk           = errors.New("invalid bulk length")
	errUnauthArgs     = errors.New("unauthenticated multibulk length")
	errUnauthBulk     = errors.New("unauthenticated bulk length")
	errUnbalanced     = errors.New("unbalanced quotes in request")
	errQueryTooBig    = errors.New("command exceeds the query buffer limit")
	errBuffersAreFull = errors.New("the node's query and reply buffers are full, try again later")
)

// span is the range of an argument in the buffer.
type span struct{ from, to int }

// parser finds commands in a buffer that grows at its end. It remembers its state within an
// incomplete command, so each byte is parsed only once however many reads the command takes. It
// accepts the same input as Redis 7.2's processInlineBuffer and processMultibulkBuffer, with the
// same errors, except that the result never depends on how the bytes were split into reads.
type parser struct {
	maxBulk  int
	maxQuery int

	pos   int // next byte to parse
	start int // first byte of the current command
	left  int // arguments that the current command still lacks; 0 between commands
	bulk  int // length of the current argument; -1 before its line is read
	args  []span
	// inline holds the arguments of an inline command. Unescaping changes them, so they can't point
	// into the buffer.
	inline [][]byte
	typed  bool
}

func newParser(maxBulk, maxQuery int) parser {
	return parser{maxBulk: maxBulk, maxQuery: maxQuery, bulk: -1}
}

// next looks for the end of the current command. True means that the command is complete: count and
// arg return its arguments until the next call. A command without arguments is to be ignored, as
// Redis does. strict applies the limits for clients that haven't authenticated yet.
func (p *parser) next(buf []byte, strict bool) (bool, error) {
	if p.left == 0 {
		p.start, p.args, p.inline, p.typed = p.pos, p.args[:0], nil, false
		if p.pos >= len(buf) {
			return false, nil
		}
		if buf[p.pos] != '*' {
			return p.nextInline(buf)
		}
		whole, err := p.header(buf, strict)
		if !whole || err != nil || p.left == 0 {
			return whole, err
		}
	}
	for p.left > 0 {
		if whole, err := p.argument(buf, strict); !whole || err != nil {
			return false, err
		}
	}
	return true, nil
}

// header reads "*<n>\r\n".
func (p *parser) header(buf []byte, strict bool) (bool, error) {
	n, ok, end, err := line(buf, p.pos, errBigCount)
	if end == 0 {
		return false, err
	}
	switch {
	case !ok || n > maxArgs:
		return false, errMultibulk
	case strict && n > maxUnauthArgs:
		return false, errUnauthArgs
	}
	p.pos = end
	p.left = int(max(n, 0))
	return true, nil
}

// argument reads "$<n>\r\n<n bytes>\r\n". Like Redis, it doesn't check the final two bytes.
func (p *parser) argument(buf []byte, strict bool) (bool, error) {
	if p.bulk < 0 {
		n, ok, end, err := line(buf, p.pos, errBigBulkCount)
		if end == 0 {
			return false, err
		}
		switch {
		case buf[p.pos] != '$':
			return false, errors.New("expected '$', got '" + string(buf[p.pos:p.pos+1]) + "'")
		case !ok || n < 0 || n > int64(p.maxBulk):
			return false, errBulk
		case strict && n > maxUnauthBulk:
			return false, errUnauthBulk
		case end-p.start+int(n)+2 > p.maxQuery:
			return false, errQueryTooBig
		}
		p.pos, p.bulk = end, int(n)
	}
	if len(buf)-p.pos < p.bulk+2 {
		return false, nil
	}
	p.args = append(p.args, span{p.pos, p.pos + p.bulk})
	p.pos += p.bulk + 2
	p.bulk = -1
	p.left--
	return true, nil
}

// line reads a type byte, a number and a line end, starting at buf[at]. end is 0 if the line is
// incomplete. ok is false if the text isn't a number for Redis's string2ll.
func line(buf []byte, at int, tooBig error) (n int64, ok bool, end int, err error) {
	// Fast path for up to four digits.
	for i := at + 1; i < len(buf) && i < at+6; i++ {
		d := buf[i] - '0'
		if d <= 9 {
			n = n*10 + int64(d)
			continue
		}
		digits := i - at - 1
		if buf[i] == '\r' && digits > 0 && (buf[at+1] != '0' || digits == 1) {
			if i+1 == len(buf) {
				return 0, false, 0, nil
			}
			return n, true, i + 2, nil
		}
		break
	}
	rest := buf[at:min(len(buf), at+maxInline+1)]
	cr := bytes.IndexByte(rest, '\r')
	if zero := bytes.IndexByte(rest, 0); zero >= 0 && (cr < 0 || zero < cr) {
		cr = -1 // Redis searches with strchr, which ends at a zero byte, so such a line never ends
	}
	if cr < 0 {
		if len(buf)-at > maxInline {
			return 0, false, 0, tooBig
		}
		return 0, false, 0, nil
	}
	if at+cr+1 >= len(buf) {
		return 0, false, 0, nil
	}
	if cr == 0 { // the type byte itself is the line end
		return 0, false, at + 2, nil
	}
	n, ok = command.ParseInt(rest[1:cr])
	return n, ok, at + cr + 2, nil
}

// count returns the number of arguments of the command that next found; arg returns one of them.
func (p *parser) count() int {
	if p.typed {
		return len(p.inline)
	}
	return len(p.args)
}

func (p *parser) arg(buf []byte, i int) []byte {
	if p.typed {
		return p.inline[i]
	}
	s := p.args[i]
	return buf[s.from:s.to:s.to]
}

// need returns the buffer size that the parser needs to continue, counted from the start of the
// current command.
func (p *parser) need() int {
	if p.bulk >= 0 {
		return p.pos - p.start + p.bulk + 2
	}
	return p.pos - p.start + 1
}

// keep returns the index of the first byte that is still needed.
func (p *parser) keep() int {
	if p.left > 0 {
		return p.start
	}
	return p.pos
}

// moved tells the parser that its bytes were moved n bytes toward the buffer's start.
func (p *parser) moved(n int) {
	p.pos -= n
	p.start -= n
	if p.left > 0 {
		for i := range p.args {
			p.args[i].from -= n
			p.args[i].to -= n
		}
	}
}

var errTooLong = errors.New("the command is too long")

// FirstCommand parses the first command in buf, for a port whose commands have at most limit bytes. size is its
// length, or 0 if it is incomplete. The arguments may point into buf.
func FirstCommand(buf []byte, limit int) (args [][]byte, size int, err error) {
	p := newParser(limit, limit)
	whole, err := p.next(buf, false)
	if err == nil && !whole && len(buf) >= limit {
		err = errTooLong
	}
	if err != nil || !whole {
		return nil, 0, err
	}
	for i := range p.count() {
		args = append(args, p.arg(buf, i))
	}
	return args, p.pos, nil
}
