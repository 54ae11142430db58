package plan

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"

	"github.com/zankv/zankv/cluster/command/rdb"
)

// Check returns an error if the content of a put line is damaged. The entry must be the last one that Next
// has returned.
func (p *Reader) Check(e *Entry) error {
	switch {
	case e.Choice != Put:
	case noteEdited(p.lines.Bytes()):
		return p.wrong("the text after the # of %s was edited, but it only shows the content: restore or delete that "+
			"text. For another value, change the line to leave, and write the key yourself", e.Name())
	case e.Patch != nil:
		if e.Patch.Sum() != e.Sum {
			return p.wrong("the content of %s is damaged; to go on without it, delete the line", e.Name())
		}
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

func noteSum(note []byte) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(bytes.TrimSpace(note)))
}

// noteEdited reports whether the note of a put line differs from its checksum.
func noteEdited(line []byte) bool {
	_, line, _ = bytes.Cut(line, []byte(`"`))
	key, err := strconv.QuotedPrefix(`"` + string(line))
	if err != nil {
		return false
	}
	_, comment, _ := bytes.Cut(line[len(key)-1:], []byte("#"))
	m := summedNote.FindSubmatch(comment)
	return m != nil && noteSum(comment[len(m[0]):]) != string(m[1])
}

var summedNote = regexp.MustCompile(`^([0-9a-f]{8})\s+#`)

const againMark = "#again "

// AppendAgain appends the line with the command that makes a plan again. It must precede the entries.
func AppendAgain(dst []byte, command string) []byte {
	return fmt.Appendf(dst, "%s%q\n", againMark, command)
}

// Again returns that command, or "" if no line so far has one.
func (p *Reader) Again() string { return p.again }

// Unfinished reports whether the lines so far are of an undo file whose apply didn't record its end. That
// apply was interrupted, or the file is cut short.
func (p *Reader) Unfinished() bool { return p.unfinished }

// splitLines is bufio.ScanLines, and notes what a line tells about the file.
func (p *Reader) splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if advance, line, err = bufio.ScanLines(data, atEOF); advance > 0 {
		p.unterminated = data[advance-1] != '\n'
		p.unfinished = (p.unfinished || bytes.HasPrefix(line, []byte("#plan "))) && string(line) != "#end"
		if quoted, ok := bytes.CutPrefix(line, []byte(againMark)); ok {
			p.again, _ = strconv.Unquote(string(quoted))
		}
		if text, ok := bytes.CutPrefix(line, []byte(takeBackMark)); ok {
			p.takeBack = string(text)
		}
		if text, ok := bytes.CutPrefix(line, []byte(endsMark)); ok {
			p.ends = string(text)
		}
	}
	return advance, line, err
}
