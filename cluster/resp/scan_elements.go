package resp

import (
	"bytes"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
)

// hasNumericCursor reports whether a command is a scan of elements whose client expects numbers as
// cursors. Clients that send keys with their namespace use ZanKV's text cursors.
func hasNumericCursor(spec *command.Spec, prefixed bool) bool {
	return !prefixed && spec.Flags&command.NumericScan != 0
}

// elements runs a scan of a key's elements for a client that expects numbers as cursors.
func elements(rd *round, t *target, spec *command.Spec, args [][]byte, stale bool) (problem string) {
	at, problem := elementsFrom(rd.session, spec, args)
	if problem != "" {
		return problem
	}
	rd.finish()
	k := rd.replies.newCall()
	k.Spec, k.Args, k.ReadStale = spec, withCursor(args, at.From), stale
	k.ns, k.partition = t.ns, t.partition
	answerElements(rd.replies, at, rd.askCall(k))
	return ""
}

// elementsFrom returns the position from which a scan of elements continues.
func elementsFrom(who *session, spec *command.Spec, args [][]byte) (at *cursors.Cursor, problem string) {
	id, problem := command.ParseCursor(args[2])
	if problem != "" {
		return nil, problem
	}
	return resumed(who, id, spec.Name, args[1]), ""
}

// withCursor replaces the number in a scan of elements by the text cursor.
func withCursor(args [][]byte, text []byte) [][]byte {
	return append([][]byte{args[0], args[1], text}, args[3:]...)
}

// answerElements sends a page of elements and stores the cursor for the next one.
func answerElements(q *replies, at *cursors.Cursor, reply []byte) {
	next, found, ok := splitScan(reply)
	switch {
	case !ok:
		q.raw(reply)
	case len(next) == 0:
		answerScan(q, 0, found)
	default:
		at.From = bytes.Clone(next)
		answerScan(q, q.session.srv.cursors.Add(q.session.id, *at), found)
	}
}
