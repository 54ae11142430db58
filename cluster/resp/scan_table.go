package resp

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/command"
)

const (
	badScanCursor   = "ERR invalid scan cursor"
	outgrownCursor  = badScanCursor + ": the namespace has grown since the scan began; begin again"
	tooManyScanJobs = "too much scan job"
	// defaultTableCount is the default COUNT of a table scan.
	defaultTableCount = 100
)

// tableWords maps scans of strings to the command and type that partitions are asked with. A
// partition would take "scan" for Redis's SCAN, and doesn't know "revscan".
var tableWords = map[string][2]string{"scan": {"advscan", "KV"}, "revscan": {"advrevscan", "KV"}}

// tableScan is a running scan of a table.
type tableScan struct {
	ns    *Namespace
	table []byte
	at    []partitionCursor // the unfinished partitions, ordered by number
	name  []byte            // name of the command for the partitions
	kind  []byte            // the type
	q     command.Scan
	full  bool

	sdk    bool // see scan_sdk.go
	begins bool // the command has no cursor
}

// partitionCursor is a partition with its text cursor, as the command layer makes it; "" means the
// beginning.
type partitionCursor struct {
	partition int
	text      []byte
}

// tableByPrefix scans a table whose namespace is named in the argument.
func tableByPrefix(rd *round, spec *command.Spec, args [][]byte) (problem string) {
	name, rest, problem := splitKey(args[0], args[1])
	var ns *Namespace
	if problem == "" {
		ns, problem = rd.session.namespace(name, args[0], args[1])
	}
	if problem != "" {
		return problem
	}
	s := &tableScan{ns: ns, sdk: isSDKScan(ns, args)}
	if s.sdk {
		args = withoutEmptyCount(args)
	}
	return s.run(rd, spec, args, rest)
}

// table scans a table of the bound namespace.
func table(rd *round, spec *command.Spec, args [][]byte) (problem string) {
	if table := bytes.IndexByte(args[1], ':'); table <= 0 || table > maxTable {
		return withoutTable(args[0], args[1], "table:cursor")
	}
	return (&tableScan{ns: rd.session.ns}).run(rd, spec, args, args[1])
}

// run asks all unfinished partitions in parallel for their shares of a page.
func (s *tableScan) run(rd *round, spec *command.Spec, args [][]byte, arg []byte) (problem string) {
	if problem := s.parse(rd.session, spec, args, arg); problem != "" {
		return problem
	}
	rd.finish() // answer earlier commands first, so that their time doesn't count as a scan's
	if s.sdk && s.begins && anotherNodeScans(rd, s.ns) {
		rd.replies.raw([]byte(lastPage))
		return ""
	}
	if rd.srv.scanJobs.Add(1) > int64(rd.srv.opt.MaxScanJobs) {
		rd.srv.scanJobs.Add(-1)
		if !s.sdk {
			return tooManyScanJobs
		}
		s.postpone(rd)
		return ""
	}
	postponed := func() bool {
		defer rd.srv.scanJobs.Add(-1) // also after a panic
		return s.ask(rd, spec)
	}()
	if postponed {
		s.postpone(rd)
	}
	return ""
}

// ask runs the partitions' shares of a page, like answer.
func (s *tableScan) ask(rd *round, spec *command.Spec) (postponed bool) {
	all := rd.replies.newCall()
	all.Spec = spec
	for i := range s.at {
		part := rd.newPart(all, s.ns, s.at[i].partition, rd.session.readonly, false)
		part.Spec = command.Lookup(s.name)
		part.Args = s.line(&s.at[i])
		rd.start(part)
	}
	rd.lanes.relay, rd.lanes.hurried = s.sdk, s.sdk
	rd.lanes.run()
	return s.answer(rd, all)
}

// parse parses a scan's arguments. arg is table:cursor.
func (s *tableScan) parse(who *session, spec *command.Spec, args [][]byte, arg []byte) (problem string) {
	table, text, _ := bytes.Cut(arg, []byte{':'})
	options := args[2:]
	s.table, s.name, s.full = table, []byte(spec.Name), spec.Name == "fullscan"
	if words, ok := tableWords[spec.Name]; ok {
		s.name, s.kind = []byte(words[0]), []byte(words[1])
		if len(options) > 0 && isWord(options[0], "kv") { // the SDK names the type here, too
			options = options[1:]
		}
	} else if len(options) == 0 {
		return command.ErrSyntax
	} else {
		s.kind, options = options[0], options[1:]
	}
	if s.q, problem = command.ParseScan(options); problem != "" {
		return problem
	}
	if s.q.Type != nil {
		return command.ErrSyntax
	}
	if !s.q.Counted {
		s.q.Count = defaultTableCount
	}
	s.q.Count = min(s.q.Count, int64(who.srv.opt.Limits.ScanCount))
	problem = s.choosePartitions(who, text)
	first, end := s.ns.partitionsOf(slices.Concat(table, []byte{':'}, glob.Prefix(s.q.Pattern)))
	s.at = slices.DeleteFunc(s.at, func(at partitionCursor) bool { return at.partition < first || at.partition >= end })
	return problem
}

// choosePartitions finds the partitions to ask: those named in the cursor, or at the beginning all
// that the port covers.
func (s *tableScan) choosePartitions(who *session, text []byte) (problem string) {
	if s.begins = len(text) == 0; !s.begins {
		var ok bool
		if s.at, ok = parseTableCursor(text, s.ns.Partitions+1, s.full); !ok {
			return badScanCursor
		}
		n := len(s.at) - 1
		switch marked := s.at[n].partition == s.ns.Partitions; {
		case s.ns.Grown && !marked:
			return outgrownCursor
		case marked && (!s.ns.Grown || n == 0):
			return badScanCursor
		case marked:
			s.at = s.at[:n]
		}
		return ""
	}
	only, problem := who.covered(false)
	if problem != "" {
		return problem
	}
	for p := range s.ns.Partitions {
		if only.Has(p) {
			s.at = append(s.at, partitionCursor{partition: p})
		}
	}
	return ""
}

// cursor returns the cursor for the unfinished partitions. In a namespace that has grown, it ends with the number
// after the last partition. So a cursor of fewer partitions can be told apart.
func (s *tableScan) cursor(left []partitionCursor) []byte {
	if s.ns.Grown && len(left) > 0 {
		left = append(slices.Clip(left), partitionCursor{partition: s.ns.Partitions})
	}
	return appendTableCursor(nil, left, s.full)
}

// line returns the command for a partition. COUNT is divided among the partitions.
func (s *tableScan) line(at *partitionCursor) [][]byte {
	count := max(s.q.Count/int64(len(s.at)), 1)
	line := [][]byte{s.name, s.table, at.text, s.kind, []byte("COUNT"), strconv.AppendInt(nil, count, 10)}
	if s.q.Pattern != nil {
		line = append(line, []byte("MATCH"), s.q.Pattern)
	}
	return line
}

// answer joins the parts' replies into one page and ends the round. If it returns true, the command
// has no reply yet.
func (s *tableScan) answer(rd *round, all *call) (postponed bool) {
	size := 0
	for _, part := range all.parts {
		size += len(part.Reply.Buf)
	}
	failed, stalled := s.failure(all)
	if stalled || !rd.srv.budget.reserve(int64(size)) {
		rd.end(size)
		if !s.sdk {
			rd.out.drop(errBuffersAreFull)
		}
		return s.sdk
	}
	defer rd.srv.budget.reserve(-int64(size))
	var reply []byte
	if failed != nil {
		reply = append(reply, failed.Reply.Buf...)
	} else {
		reply = s.page(all, size)
	}
	rd.end(size)
	rd.replies.rawLarge(reply)
	return false
}

// page joins the parts' pages and makes the cursor for the unfinished partitions. A partition that
// failed keeps its cursor.
func (s *tableScan) page(all *call, size int) []byte {
	left, n := s.at[:0], 0
	for i, part := range all.parts {
		next, elements, ok := splitScan(part.Reply.Buf)
		if !ok {
			left, part.rest = append(left, s.at[i]), nil
			continue
		}
		head := valueHead(elements)
		m, _ := strconv.Atoi(string(elements[1 : head-2]))
		n, part.rest = n+m, elements[head:]
		if len(next) > 0 {
			left = append(left, partitionCursor{partition: s.at[i].partition, text: next})
		}
	}
	r := command.Reply{Buf: make([]byte, 0, 2*size+64)}
	r.Array(2)
	r.Bulk(s.cursor(left))
	r.Array(n)
	for _, part := range all.parts {
		r.Buf = append(r.Buf, part.rest...)
	}
	return r.Buf
}

// appendTableCursor appends a table's cursor in ZanKV's format: base64 of
// `partition:base64(cursor);…`. The partitions' text cursors are base64 already, except FULLSCAN's.
// A partition at its beginning has an empty one.
func appendTableCursor(dst []byte, at []partitionCursor, full bool) []byte {
	var all []byte
	for i := range at {
		all = append(strconv.AppendInt(all, int64(at[i].partition), 10), ':')
		if full {
			all = base64.StdEncoding.AppendEncode(all, at[i].text)
		} else {
			all = append(all, at[i].text...)
		}
		all = append(all, ';')
	}
	return base64.StdEncoding.AppendEncode(dst, all)
}

// parseTableCursor parses a table's cursor. The partitions must be in ascending order.
func parseTableCursor(text []byte, partitions int, full bool) (at []partitionCursor, ok bool) {
	all, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(all) == 0 {
		return nil, false
	}
	last := -1
	for len(all) > 0 {
		entry, rest, ended := bytes.Cut(all, []byte{';'})
		number, place, split := bytes.Cut(entry, []byte{':'})
		p, known := command.ParseInt(number)
		if !ended || !split || !known || p <= int64(last) || p >= int64(partitions) {
			return nil, false
		}
		decoded, err := base64.StdEncoding.AppendDecode(nil, place)
		if err != nil || len(decoded) == 0 && len(place) > 0 {
			return nil, false
		}
		if full {
			place = decoded
		}
		at = append(at, partitionCursor{partition: int(p), text: place})
		last, all = int(p), rest
	}
	return at, true
}
