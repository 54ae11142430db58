package source

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command"
)

const (
	// argumentOverhead is the memory that an argument needs beyond its bytes.
	argumentOverhead = 24
	// arenaBytes is the size of the pieces of memory that small arguments share.
	arenaBytes = 32 << 10
)

// Parser reads the commands of a replication stream.
type Parser struct {
	in     *bufio.Reader
	offset int64
	arena  []byte
}

// NewParser returns a Parser for a stream whose next command begins at an offset.
func NewParser(in io.Reader, offset int64) *Parser {
	return &Parser{in: bufio.NewReaderSize(in, 64<<10), offset: offset}
}

// Offset returns the offset behind the last command.
func (p *Parser) Offset() int64 { return p.offset }

// Size returns the memory that a command needs.
func Size(args [][]byte) int {
	n := 0
	for _, arg := range args {
		n += len(arg) + argumentOverhead
	}
	return n
}

// Next returns the next command, which has at least a name. The caller owns it. The reader's errors are returned
// as they are, so io.EOF may come within a command.
func (p *Parser) Next() ([][]byte, error) {
	count, err := p.length('*')
	if err != nil {
		return nil, err
	}
	if count == 0 {
		return nil, p.malformed("a command is empty")
	}
	args, room := make([][]byte, 0, min(count, 64)), limits.MaxEvent
	for range count {
		n, err := p.length('$')
		if err != nil {
			return nil, err
		}
		if room -= n + argumentOverhead; room < 0 {
			return nil, p.tooLarge(args)
		}
		arg := p.allocate(n + 2)
		if _, err := io.ReadFull(p.in, arg); err != nil {
			return nil, err
		}
		if string(arg[n:]) != "\r\n" {
			return nil, p.malformed("an argument is longer than announced")
		}
		args, p.offset = append(args, arg[:n:n]), p.offset+int64(len(arg))
	}
	return args, nil
}

// length reads a line with the number of arguments or bytes.
func (p *Parser) length(kind byte) (int, error) {
	line, err := p.in.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return 0, err
	}
	digits, whole := bytes.CutSuffix(line[1:], []byte("\r\n"))
	n, err := strconv.ParseUint(string(digits), 10, 31)
	if line[0] != kind || !whole || err != nil {
		return 0, p.malformed(fmt.Sprintf("got %.40q, want %q and a number", line, kind))
	}
	p.offset += int64(len(line))
	return int(n), nil
}

func (p *Parser) allocate(n int) []byte {
	if n > arenaBytes/8 {
		return make([]byte, n)
	}
	if n > len(p.arena) {
		p.arena = make([]byte, arenaBytes)
	}
	b := p.arena[:n:n]
	p.arena = p.arena[n:]
	return b
}

func (p *Parser) malformed(what string) error {
	return failure.New(failure.Invalid, "", "the replication stream is malformed at offset %d: %s", p.offset, what)
}

func (p *Parser) tooLarge(args [][]byte) error {
	if len(args) == 0 {
		return p.malformed("a command's name is too long")
	}
	return failure.New(failure.Refused, "", "%s", command.CantReplay(args, "it is larger than any event"))
}
