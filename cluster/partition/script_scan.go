package partition

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
)

// A script may continue a scan that another node has begun, such as the previous leader. The request is then
// reverted, and its lane waits while another goroutine fetches the cursor.

// errForeignCursor ends an evaluation that needs laneCursors.wanted.
var errForeignCursor = errors.New("partition: the script needs another node's cursor")

// mostFetched bounds the cursors that are fetched for one request. The scans of further ones begin again.
const mostFetched = 128

// scriptCursor is a cursor as a script has given it.
type scriptCursor struct {
	command, key string
	id           uint64
}

// laneCursors keeps cursors between the evaluations of a lane's current request.
type laneCursors struct {
	known  map[scriptCursor]command.ScanPosition
	wanted *scriptCursor // is being fetched
}

// resolve returns the position of a cursor, or errForeignCursor.
func (lc *laneCursors) resolve(table Cursors, c scriptCursor) (command.ScanPosition, error) {
	at, ok := lc.known[c]
	if ok || c.id == 0 {
		return at, nil
	}
	at, ok = table.Lookup(c.command, []byte(c.key), c.id)
	if lc.known == nil { // a long scan pushes its first cursor out of the table, and may have to run again
		lc.known = map[scriptCursor]command.ScanPosition{c: at}
	}
	switch {
	case ok:
		return at, nil
	case len(lc.known) >= mostFetched:
		return table.BeginAgain(), nil
	}
	lc.wanted = &c
	return at, errForeignCursor
}

// fetchCursor gets the cursor that a lane waits for.
func (ld *leader) fetchCursor(l *queuedLane) {
	c := *l.cursors.wanted
	ld.tasks.Go(func() {
		at := ld.opts.Cursors.Fetch(c.command, []byte(c.key), c.id)
		ld.box.call(func() {
			l.cursors.known[c], l.cursors.wanted = at, nil
			ld.retry = true
		})
	})
}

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
	table := s.eval.opts.Cursors
	if table == nil {
		problem = fmt.Sprintf(notInScript, spec.Name)
	}
	if problem != "" {
		reply.Error(problem)
		return nil
	}
	var key []byte
	if spec.FirstKey > 0 {
		key = args[spec.FirstKey]
	}
	from, err := s.cursors.resolve(table, scriptCursor{spec.Name, string(key), n})
	if err != nil {
		return err
	}
	args = append([][]byte(nil), args...)
	args[at] = from.Text
	s.page = command.Reply{Buf: s.page.Buf[:0], RESP3: reply.RESP3}
	if err := s.eval.runPages(spec, args, &s.page, s.eval.proposer.open); err != nil {
		return err
	}
	if s.page.IsError() {
		reply.Buf = append(reply.Buf, s.page.Buf...)
		return nil
	}
	// The page is an array of two: the text, or an integer at the end of SCAN, and the array of elements.
	head, rest, _ := bytes.Cut(s.page.Buf[len("*2\r\n"):], []byte("\r\n"))
	next := uint64(0)
	if size, err := strconv.Atoi(string(head[1:])); err == nil && head[0] == '$' {
		if size > 0 || spec.Name == "scan" {
			next = table.Issue(spec.Name, key, command.ScanPosition{Text: rest[:size], Again: from.Again})
		}
		rest = rest[size+2:]
	}
	reply.Array(2)
	reply.BulkString(strconv.FormatUint(next, 10))
	reply.Raw(rest)
	return nil
}
