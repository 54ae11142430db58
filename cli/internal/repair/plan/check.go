package plan

import (
	"bufio"
	"bytes"
	"errors"

	"github.com/zankv/zankv/cluster/command/rdb"
)

// Check returns an error if the content of a put line is damaged. The entry must be the last one that Next
// has returned.
func (p *Reader) Check(e *Entry) error {
	switch {
	case e.Choice != Put:
	case e.Dump != nil:
		if _, err := rdb.Decode(e.Dump, 0); errors.Is(err, rdb.ErrChecksum) {
			return p.wrong("the content of %s is damaged: %v; to go on without it, delete the line", e.Name(), err)
		}
	case p.unterminated: // without its dump, the line would remove the key
		return p.wrong("the file may be cut within the line of %s: delete the line, or end it with a line feed",
			e.Name())
	}
	return nil
}

// Unfinished reports whether the lines so far are of an undo file whose apply didn't record its end. That
// apply was interrupted, or the file is cut short.
func (p *Reader) Unfinished() bool { return p.unfinished }

// splitLines is bufio.ScanLines, and notes what a line tells about the file's end.
func (p *Reader) splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if advance, line, err = bufio.ScanLines(data, atEOF); advance > 0 {
		p.unterminated = data[advance-1] != '\n'
		p.unfinished = (p.unfinished || bytes.HasPrefix(line, []byte("#plan "))) && string(line) != "#end"
	}
	return advance, line, err
}
