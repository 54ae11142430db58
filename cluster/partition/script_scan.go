package partition

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
)

// scriptCursors maps the numeric cursors that scripts see to the texts with which a partition
// continues a scan. For clients the front end does that.
type scriptCursors struct {
	texts map[uint64][]byte
	last  uint64
}

// keptCursors bounds the cursors of scripts.
const keptCursors = 1000

// cursorArgument returns the index of a command's numeric cursor, or 0.
func cursorArgument(spec *command.Spec) int {
	switch {
	case spec.Name == "scan":
		return 1
	case spec.Flags&command.NumericScan != 0:
		return 2
	}
	return 0
}

// scan runs a scan that continues from a numeric cursor and returns one.
func (s *scripts) scan(spec *command.Spec, args [][]byte, at int, reply *command.Reply) error {
	n, problem := command.ParseCursor(args[at])
	text, known := s.cursors.texts[n]
	if problem == "" && n != 0 && !known {
		problem = fmt.Sprintf("ERR unknown cursor %d: it was dropped; begin again with 0", n)
	}
	if problem != "" {
		reply.Error(problem)
		return nil
	}
	args = append([][]byte(nil), args...)
	args[at] = text
	s.page = command.Reply{Buf: s.page.Buf[:0], RESP3: reply.RESP3}
	if err := s.eval.runPages(spec, args, &s.page, s.eval.proposer.open); err != nil {
		return err
	}
	if s.page.IsError() {
		reply.Buf = append(reply.Buf, s.page.Buf...)
		return nil
	}
	// The page is an array of two: the text, or null at the end of SCAN, and the array of elements.
	head, rest, _ := bytes.Cut(s.page.Buf[len("*2\r\n"):], []byte("\r\n"))
	next := uint64(0)
	if size, err := strconv.Atoi(string(head[1:])); err == nil && size >= 0 {
		if size > 0 || spec.Name == "scan" {
			next = s.cursors.add(rest[:size])
		}
		rest = rest[size+2:]
	}
	reply.Array(2)
	reply.BulkString(strconv.FormatUint(next, 10))
	reply.Raw(rest)
	return nil
}

func (c *scriptCursors) add(text []byte) uint64 {
	if c.texts == nil || len(c.texts) >= keptCursors {
		c.texts = make(map[uint64][]byte)
	}
	c.last++
	c.texts[c.last] = bytes.Clone(text)
	return c.last
}
