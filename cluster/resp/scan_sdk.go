package resp

import (
	"bytes"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// ZanKV's SDK sends a table scan to every node that it takes for a leader, and joins the answers.
// It takes an error for the end of that node's keys, and doesn't tell its caller. So its scans
// differ from others:
//
//   - Only one node, the scanner, begins the scan. The others answer with an empty last page. The
//     cursor names the partitions, so the scan continues on that node wherever the leaders go.
//   - The scanner asks the leaders even if the namespace doesn't forward.
//   - A partition that can't answer keeps its cursor, and the next page asks it again. A page
//     doesn't wait for an election, because the SDK's timeout would end the scan, too.

// postponeFor slows down the SDK, which asks for the next page at once and may use up a connection
// of its pool for each. Its timeout is at least a second.
const postponeFor = 250 * time.Millisecond

// lastPage is the reply that ends a scan without keys.
const lastPage = "*2\r\n$0\r\n\r\n*0\r\n"

// hasSDKCount reports whether a scan ends as all of the SDK's do: with "count" in lower case as its
// only option.
func hasSDKCount(args [][]byte) bool { return len(args) == 5 && string(args[3]) == "count" }

// isSDKScan reports whether a table scan on an unbound connection follows the SDK's rules. Without
// the namespace's setting, the command's name has to be in upper case, too. Another client with
// that spelling loses no whole scan: if the namespace forwards, every node is a scanner. If it
// doesn't, only a node that leads all partitions has a whole scan, and that node is the scanner.
func isSDKScan(ns *Namespace, args [][]byte) bool {
	return !ns.Deleted && hasSDKCount(args) && (ns.SDKRouting || bytes.HasSuffix(args[0], []byte("SCAN")))
}

// anotherNodeScans reports whether this node may leave a scan of the SDK to the scanner. The SDK's
// metadata may be newer than this node's. If the scanner has died or lost its leaderships there,
// the SDK doesn't ask it, and nobody would answer. So a read has to prove that the scanner still
// leads its partition.
func anotherNodeScans(rd *round, ns *Namespace) bool {
	if rd.srv.opt.OtherScanner == nil {
		return false
	}
	node, partition := rd.srv.opt.OtherScanner(ns.Name)
	if node == 0 || partition >= ns.Partitions { // the latter is a later namespace of the name
		return false
	}
	k := rd.replies.newCall()
	k.Args = [][]byte{[]byte("type"), nil}
	k.Spec, k.ns, k.partition = command.Lookup(k.Args[0]), ns, partition
	rd.lanes.relay, rd.lanes.hurried = true, true
	answered := bytes.HasPrefix(rd.askCall(k), []byte("+"))
	leader, _ := rd.srv.backend.Leader(ns, partition)
	return answered && leader.ID == node
}

// withoutEmptyCount removes the count from a scan of the SDK if it is 0 or less, which means the
// default.
func withoutEmptyCount(args [][]byte) [][]byte {
	if hasSDKCount(args) {
		if n, ok := command.ParseInt(args[4]); ok && n <= 0 {
			return args[:3]
		}
	}
	return args
}

// failure returns the part whose error is the reply, or nil. For the SDK that is only an error
// about the arguments. stalled means that no partition has a page for the SDK.
func (s *tableScan) failure(all *call) (failed *call, stalled bool) {
	if !s.sdk {
		return failure(all), false
	}
	stalled = true
	for _, part := range all.parts {
		switch string(part.Reply.Buf) {
		case "-" + command.ErrSyntax + "\r\n", "-" + badScanCursor + "\r\n":
			return part, false
		}
		stalled = stalled && (part.Reply.IsError() || len(part.Reply.Buf) == 0)
	}
	return nil, stalled
}

// postpone answers with a page without keys, whose cursor continues where the command's did.
func (s *tableScan) postpone(rd *round) {
	time.Sleep(postponeFor)
	var r command.Reply
	r.Array(2)
	r.Bulk(s.cursor(s.at))
	r.Array(0)
	rd.replies.raw(r.Buf)
}
