package resp

import (
	"bytes"
	"time"

	"github.com/zankv/zankv/cluster/resp/cursors"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// cursorPatience is how long a node has to answer for one of its cursors.
const cursorPatience = 3 * time.Second

// findCursor returns a cursor that any node has issued. It may wait for that node.
func (s *Server) findCursor(of cursors.Subject, id uint64) (cursors.Cursor, bool) {
	if at, ok := s.cursors.Use(of, id); ok {
		return at, true
	}
	ns, ok := s.backend.Namespace(of.Namespace)
	if !ok {
		return cursors.Cursor{}, false
	}
	req := &forwardpb.StatusRequest{Namespace: ns.Name, Cursor: id, CursorDigest: of.Digest}
	for _, node := range s.backend.Nodes() {
		if !cursors.MayHave(node.ID, id) {
			continue
		}
		if c := s.statusAt(node, ns.Password, req, cursorPatience).GetCursor(); c != nil {
			at := cursors.Cursor{Subject: of, Partition: int(c.Partition), Partitions: int(c.Partitions), From: c.From}
			return at, true
		}
	}
	return cursors.Cursor{}, false
}

// askedCursor returns the cursor that another node asks for, or nil.
func askedCursor(table *cursors.Table, req *forwardpb.StatusRequest) *forwardpb.Cursor {
	at, ok := table.Use(cursors.Subject{Namespace: req.Namespace, Digest: req.CursorDigest}, req.Cursor)
	if !ok {
		return nil
	}
	return &forwardpb.Cursor{Partition: uint32(at.Partition), Partitions: uint32(at.Partitions), From: at.From}
}

// ScriptCursors implements partition.Cursors. So the scripts of a namespace share their cursors with its clients.
type ScriptCursors struct {
	Server    *Server
	Namespace string
}

// Issue stores a copy of a text, and returns its cursor.
func (c ScriptCursors) Issue(command string, key, text []byte) uint64 {
	const noConnection = 0
	return c.Server.cursors.Add(noConnection, cursors.Cursor{
		Subject: cursors.SubjectOf(c.Namespace, command, key), From: bytes.Clone(text),
		Partitions: 1, // with more, scripts can't call SCAN
	})
}

// Lookup returns the text of one of this node's cursors.
func (c ScriptCursors) Lookup(command string, key []byte, id uint64) (text []byte, ok bool) {
	at, ok := c.Server.cursors.Use(cursors.SubjectOf(c.Namespace, command, key), id)
	return at.From, ok
}

// Fetch returns the text of any node's cursor.
func (c ScriptCursors) Fetch(command string, key []byte, id uint64) (text []byte, ok bool) {
	at, ok := c.Server.findCursor(cursors.SubjectOf(c.Namespace, command, key), id)
	return at.From, ok
}
