package resp

import (
	"bytes"
	mathrand "math/rand/v2"
	"strconv"

	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
)

// scan answers SCAN. It walks one partition after another.
func scan(rd *round, spec *command.Spec, args [][]byte) (problem string) {
	s, problem := resumeScan(rd.session, args)
	if problem != "" {
		return problem
	}
	s.fill(rd, spec, args)
	s.answer(rd.replies)
	return ""
}

// resumeScan returns the empty page with which a SCAN continues.
func resumeScan(who *session, args [][]byte) (s *scanPage, problem string) {
	id, problem := command.ParseCursor(args[1])
	if problem != "" {
		return nil, problem
	}
	q, problem := command.ParseScan(args[2:])
	if problem != "" {
		return nil, problem
	}
	if who.ns == nil {
		return nil, noNamespace
	}
	var port []byte
	if who.kind == ClusterPort { // its scans leave out partitions, so no other port can continue them
		port = []byte("cluster")
	}
	// A scan that begins again, or continues at another node, covers all partitions. The node's share may have
	// changed since the scan began, and the client may be done with the nodes that got the rest.
	at := resumed(who, id, "scan", port)
	switch {
	case id == 0:
		at.Only, problem = who.covered(false)
	case at.Partitions != 0 && at.Partitions != who.ns.Partitions: // a growth has moved the keys
		*at = who.srv.beginAgain(at.Subject)
	}
	at.Partitions = who.ns.Partitions
	first, end := who.ns.partitionsOf(glob.Prefix(q.Pattern))
	if at.Partition < first {
		at.Partition, at.From = first, nil
	}
	// If the pattern has changed, its partitions may lie behind the cursor. The scan then ends with the current one.
	end = max(end, at.Partition+1)
	return &scanPage{at: at, end: end, left: min(q.Count, int64(who.srv.opt.Limits.ScanCount))}, problem
}

// resumed returns a copy of a command's cursor with an id. For 0 or an unknown id, it returns the beginning.
func resumed(who *session, id uint64, name string, key []byte) *cursors.Cursor {
	at := cursors.Cursor{Subject: cursors.SubjectOf(who.mu.bound, name, key)}
	if id != 0 {
		at = who.srv.findCursor(at.Subject, id)
	}
	return &at
}

func answerScan(q *replies, next uint64, keys []byte) {
	r := q.begin()
	r.Array(2)
	r.BulkString(strconv.FormatUint(next, 10))
	r.Buf = append(r.Buf, keys...)
	q.end(r)
}

// splitScan splits a partition's reply into the key to continue from, which is nil at the end, and
// the array of keys. It returns false for an error.
func splitScan(b []byte) (next, keys []byte, ok bool) {
	if !bytes.HasPrefix(b, []byte("*2\r\n")) {
		return nil, nil, false
	}
	b = b[4:]
	n := valueLen(b)
	if b[0] == '$' && b[1] != '-' {
		next = b[valueHead(b) : n-2 : n-2]
	}
	return next, b[n:], true
}

// randomKey asks the partitions in random order until one has a key. So keys in partitions with few
// keys are more likely.
func randomKey(rd *round, spec *command.Spec, args [][]byte) (problem string) {
	only, problem := rd.session.covered(false)
	if problem != "" {
		return problem
	}
	var reply []byte
	for _, p := range mathrand.Perm(rd.session.ns.Partitions) {
		if !only.Has(p) {
			continue
		}
		reply = rd.askCovered(p, spec, args)
		if !isNull(reply) {
			break
		}
	}
	r := rd.replies.begin()
	if len(reply) == 0 {
		r.Null()
	}
	r.Buf = append(r.Buf, reply...)
	rd.replies.end(r)
	return ""
}

func isNull(b []byte) bool { return len(b) == 0 || b[0] == '_' || bytes.HasPrefix(b, []byte("$-1")) }
