// Package plan reads and writes plans: text files that say, for each key that is damaged or differs
// between two clusters, which content it gets.
//
// Format. A plan has a line for each fact, and people may edit it. Spaces separate words. A quoted
// word is a Go string, so any bytes fit on a line. Everything after a # outside quotes is for people.
//
//	zankv-plan 1                        the first line
//	namespace "default"
//	A "dc-a" "10.1.0.1:12382"           the ids of the two clusters, and nodes of theirs
//	B "dc-b" "10.2.0.1:12382"
//	take A "users:42" VERSION VERSION   both get the content of A
//	take B "users:43" VERSION VERSION   both get the content of B
//	leave "users:44" VERSION VERSION    nothing is done
//	put "users:45" if=SUM at=MS dump=BASE64   both get this content; without dump they lose the key
//	leave "users:45" if=SUM at=MS dump=BASE64 nothing is done, unless a person makes it a put
//	put "users:45" if=SUM patch=BASE64        some registers change: see Patch. SUM is its digest
//	take A "users:46" db=1 VERSION VERSION    any line about a key may name a database after the key
//	through "users:99"                  all keys below this one were compared
//	through "users:99" db=1             the same in database 1, and all lower databases were compared
//	end                                 all keys were compared
//
// The two versions are the latest of the key in A and in B, as TIME@CLUSTER, or "none" if there is no
// such key. If a version has changed since, the line isn't carried out. A put line is in undo files and in
// the plans of package undo: SUM is the digest of the content that must be there, and MS is the expiry. A plan of
// put lines may name no nodes of B.
//
// Four comments have a meaning. #again "COMMAND" makes the plan again. #fullsync has a TakeBack as JSON, and #read
// the Ends. Before a note that shows a content, #CRC is that note's checksum, so that nobody edits the note in place of
// the content.
//
// A line without db= is about the plan's namespace itself. Each line names its own database, so people
// can move and delete lines. A release without databases in plans fails on that word before it writes
// any key. The word must follow the key: such a release reads the second word of a put line as the key.
package plan

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/textfile"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

const first = "zankv-plan 1"

// Choice is the first word of a line about a key.
type Choice string

const (
	TakeA Choice = "take A"
	TakeB Choice = "take B"
	Leave Choice = "leave"
	Put   Choice = "put"
)

// Head has the facts about a whole plan.
type Head struct {
	Namespace string
	A, B      Party
}

// Party is one of the two clusters: its id, and the gRPC addresses of some of its nodes.
type Party struct{ Cluster, Nodes string }

// Entry is a line about a key.
type Entry struct {
	Choice Choice
	Key    []byte
	// Database is the number of the key's database in the plan's namespace; 0 is the namespace itself.
	Database int
	A, B     contents.Version // not of Put
	// Sum, ExpireAt (ms) and Dump are of Put, and of a Leave that may become one. Dump is nil if the key is to go.
	Sum      string
	ExpireAt int64
	Dump     []byte
	// Patch takes the place of ExpireAt and Dump, unless it is nil.
	Patch *Patch
	// Line is the number of the line, from 1. Read sets it.
	Line int
	// Note is for people. Append writes it, and Read leaves it out.
	Note string
}

// AppendHead appends the first lines of a plan. notes are lines for people.
func AppendHead(dst []byte, h Head, notes ...string) []byte {
	dst = append(dst, first+"\n"...)
	for _, note := range notes {
		dst = append(append(append(dst, "# "...), note...), '\n')
	}
	return fmt.Appendf(dst, "namespace %q\nA %q %q\nB %q %q\n", h.Namespace, h.A.Cluster, h.A.Nodes, h.B.Cluster, h.B.Nodes)
}

// Append appends the line of an entry.
func Append(dst []byte, e *Entry) []byte {
	dst = append(append(dst, e.Choice...), ' ')
	dst = appendKey(dst, e.Database, e.Key)
	if e.Patch != nil {
		dst = base64.StdEncoding.AppendEncode(fmt.Appendf(dst, " if=%s patch=", e.Sum), e.Patch.encoded())
	} else if e.Choice == Put || e.Sum != "" {
		dst = fmt.Appendf(dst, " if=%s at=%d", e.Sum, e.ExpireAt)
		if e.Dump != nil {
			dst = base64.StdEncoding.AppendEncode(append(dst, " dump="...), e.Dump)
		}
	} else {
		dst = fmt.Appendf(dst, " %s %s", versionText(e.A), versionText(e.B))
	}
	if e.Note != "" && e.Sum != "" {
		dst = append(dst, " #"+noteSum([]byte(e.Note))...)
	}
	if e.Note != "" {
		dst = append(append(dst, "  # "...), e.Note...)
	}
	return append(dst, '\n')
}

// Name returns the key and its database, as the entry's line has them.
func (e *Entry) Name() string { return string(appendKey(nil, e.Database, e.Key)) }

func appendKey(dst []byte, number int, key []byte) []byte {
	if dst = strconv.AppendQuote(dst, string(key)); number == 0 {
		return dst
	}
	return fmt.Appendf(dst, " db=%d", number)
}

// cutDatabase removes the word db=N that may follow the key in words[0], and returns N.
func cutDatabase(words []string) (number int, rest []string, err error) {
	if len(words) < 2 || !strings.HasPrefix(words[1], "db=") {
		return 0, words, nil
	}
	number, err = strconv.Atoi(strings.TrimPrefix(words[1], "db="))
	if err != nil || number < 0 || number >= database.Count {
		return 0, nil, fmt.Errorf("%.40q is no database: want db=0 to db=%d", words[1], database.Count-1)
	}
	return number, slices.Concat(words[:1], words[2:]), nil
}

func versionText(v contents.Version) string {
	if v == (contents.Version{}) {
		return "none"
	}
	return fmt.Sprintf("%d@%s", v.Time, v.Cluster)
}

func parseVersion(s string) (v contents.Version, err error) {
	if s == "none" {
		return v, nil
	}
	time, cluster, ok := strings.Cut(s, "@")
	if v.Time, err = strconv.ParseInt(time, 10, 64); err != nil || !ok {
		return v, fmt.Errorf("%.80q is no version: want TIME@CLUSTER or none", s)
	}
	v.Cluster = cluster
	return v, nil
}

// maxLine bounds a line: the largest value in base64, and a key with all bytes escaped.
const maxLine = 128 << 20

// Reader reads a plan line by line.
type Reader struct {
	Head   Head
	lines  *bufio.Scanner
	number int

	libraries    []string
	unterminated bool // the last line had no line feed
	unfinished   bool
	again        string
	takeBack     string
	ends         string
}

// NewReader reads the first lines of a plan.
func NewReader(r io.Reader) (*Reader, error) {
	text := bufio.NewReader(r)
	if _, err := textfile.Skip(text); err != nil {
		return nil, err
	}
	p := &Reader{lines: bufio.NewScanner(text)}
	p.lines.Buffer(nil, maxLine)
	p.lines.Split(p.splitLines)
	if !p.scan() || strings.TrimSpace(p.lines.Text()) != first {
		return nil, errors.Join(p.lines.Err(), fmt.Errorf("it isn't a plan of this version: its first line isn't %q", first))
	}
	for _, want := range []struct {
		word string
		into []*string
	}{
		{"namespace", []*string{&p.Head.Namespace}},
		{"A", []*string{&p.Head.A.Cluster, &p.Head.A.Nodes}},
		{"B", []*string{&p.Head.B.Cluster, &p.Head.B.Nodes}},
	} {
		words, err := p.next()
		if err == nil && (len(words) != len(want.into)+1 || words[0] != want.word) {
			err = p.wrong("want %s and %d names in quotes", want.word, len(want.into))
		}
		if err != nil {
			return nil, noEOF(err)
		}
		for i, into := range want.into {
			*into = words[i+1]
		}
	}
	return p, nil
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (p *Reader) scan() bool {
	p.number++
	return p.lines.Scan()
}

func (p *Reader) wrong(format string, args ...any) error {
	return fmt.Errorf("line %d: %s", p.number, fmt.Sprintf(format, args...))
}

// next returns the words of the next line that has any.
func (p *Reader) next() ([]string, error) {
	for p.scan() {
		words, err := split(p.lines.Bytes())
		if err != nil {
			return nil, p.wrong("%v", err)
		}
		if len(words) > 0 {
			return words, nil
		}
	}
	if err := p.lines.Err(); err != nil {
		return nil, p.wrong("%v", err)
	}
	return nil, io.EOF
}

// split returns a line's words, with the quotes removed.
func split(line []byte) (words []string, err error) {
	for {
		line = bytes.TrimLeft(line, " \t\r")
		if len(line) == 0 || line[0] == '#' {
			return words, nil
		}
		if line[0] != '"' {
			end := bytes.IndexAny(line, " \t\r")
			if end < 0 {
				end = len(line)
			}
			words, line = append(words, string(line[:end])), line[end:]
			continue
		}
		quoted, err := strconv.QuotedPrefix(string(line))
		if err != nil {
			return nil, errors.New("a quote isn't closed, or has an unknown escape")
		}
		word, err := strconv.Unquote(quoted)
		if err != nil {
			return nil, err
		}
		words, line = append(words, word), line[len(quoted):]
	}
}

// Next returns the next entry, or io.EOF after the last one.
func (p *Reader) Next() (*Entry, error) {
	for {
		words, err := p.next()
		if err != nil {
			return nil, err
		}
		if len(words) == 1 && words[0] == "end" || len(words) > 1 && words[0] == "through" {
			continue
		}
		if p.noteLibrary(words) {
			continue
		}
		e, err := entry(words)
		if err != nil {
			return nil, p.wrong("%v", err)
		}
		e.Line = p.number
		return e, nil
	}
}

func entry(words []string) (e *Entry, err error) {
	e = &Entry{Choice: Choice(words[0])}
	rest := words[1:]
	if words[0] == "take" && len(rest) > 0 {
		e.Choice, rest = Choice("take "+rest[0]), rest[1:]
	}
	if e.Database, rest, err = cutDatabase(rest); err != nil {
		return nil, err
	}
	form := e.Choice
	if form == Leave && len(rest) > 1 && strings.HasPrefix(rest[1], "if=") {
		form = Put
	}
	switch form {
	case TakeA, TakeB, Leave:
		if len(rest) != 3 {
			return nil, fmt.Errorf("want %s, a key in quotes and two versions", e.Choice)
		}
		if e.A, err = parseVersion(rest[1]); err == nil {
			e.B, err = parseVersion(rest[2])
		}
	case Put:
		if len(rest) < 3 {
			return nil, errors.New("want put, a key in quotes, if=, at= and perhaps dump=")
		}
		err = e.content(rest[1:])
	default:
		return nil, fmt.Errorf("%.40q is none of take A, take B, leave, put", e.Choice)
	}
	e.Key = []byte(rest[0])
	return e, err
}

func (e *Entry) content(words []string) (err error) {
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "if":
			e.Sum = value
		case "at":
			e.ExpireAt, err = strconv.ParseInt(value, 10, 64)
		case "patch":
			e.Patch, err = parsePatch(value)
		case "dump":
			e.Dump, err = base64.StdEncoding.DecodeString(value)
		default:
			err = fmt.Errorf("what is %.40q?", word)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Parse reads the line of one entry.
func Parse(line string) (*Entry, error) {
	words, err := split([]byte(line))
	if err != nil {
		return nil, err
	}
	if len(words) == 0 {
		return nil, errors.New("an empty line")
	}
	return entry(words)
}
