package resp

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/resp/cursors"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// As in Redis, every number is a valid cursor. A scan whose cursor is unknown begins again, because it may repeat
// keys but must not skip any.

const (
	// cursorPatience is how long the search for another node's cursor may take.
	cursorPatience = 3 * time.Second
	// cursorRelays is the number of nodes that are asked for a cursor whose own node doesn't answer.
	cursorRelays = 3
)

// findCursor returns a cursor that any node has issued, or else the scan's beginning. It may wait for other nodes.
func (s *Server) findCursor(of cursors.Subject, id uint64) cursors.Cursor {
	if at, ok := s.cursors.Use(of, id); ok {
		return at
	}
	req := &forwardpb.StatusRequest{Namespace: of.Namespace, Cursor: id, CursorDigest: of.Digest}
	issuers, others := s.issuersOf(id)
	c, answered := s.askForCursor(s.forwarder.ctx, issuers, req, statusPatience)
	if c == nil && !answered {
		// Only our line to the issuer may be cut. A client whose connections reach both nodes would then lose its
		// cursor at each change between them, and never get to the end.
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		asked := append(issuers, others[:min(len(others), cursorRelays)]...)
		c, _ = s.askForCursor(s.forwarder.ctx, asked, req, cursorPatience-statusPatience)
	}
	if c == nil {
		return s.beginAgain(of)
	}
	return cursors.Cursor{
		Subject: of, Partition: int(c.Partition), Partitions: int(c.Partitions), From: c.From,
		Again: cursors.BeganAgain(id),
	}
}

// beginAgain counts a scan that can't continue from its cursor, and returns its beginning.
func (s *Server) beginAgain(of cursors.Subject) cursors.Cursor {
	s.stats.scanRestarts.Add(1)
	return cursors.Cursor{Subject: of, Again: true}
}

// issuersOf divides the other nodes by whether they may have issued a cursor.
func (s *Server) issuersOf(id uint64) (issuers, others []Node) {
	for _, node := range s.backend.Nodes() {
		switch {
		case node.ID == s.opt.NodeID:
		case cursors.MayHave(node.ID, id):
			issuers = append(issuers, node)
		default:
			others = append(others, node)
		}
	}
	return issuers, others
}

// askForCursor asks nodes in parallel until one has the cursor. Without a cursor, answered says that all of them
// have answered.
func (s *Server) askForCursor(
	ctx context.Context, nodes []Node, req *forwardpb.StatusRequest, patience time.Duration,
) (found *forwardpb.Cursor, answered bool) {
	ns, ok := s.backend.Namespace(req.Namespace)
	if !ok {
		return nil, true
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answers := make([]*forwardpb.Statuses, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() {
			if answers[i] = s.askStatus(ctx, node, ns.Password, req); answers[i].GetCursor() != nil {
				cancel()
			}
		})
	}
	group.Wait()
	for _, answer := range answers {
		found = cmp.Or(found, answer.GetCursor())
	}
	return found, !slices.Contains(answers, nil)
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

// Issue stores a copy of a position, and returns its cursor.
func (c ScriptCursors) Issue(name string, key []byte, at command.ScanPosition) uint64 {
	const noConnection = 0
	return c.Server.cursors.Add(noConnection, cursors.Cursor{
		Subject: cursors.SubjectOf(c.Namespace, name, key), From: bytes.Clone(at.Text), Again: at.Again,
		Partitions: 1, // with more, scripts can't call SCAN
	})
}

// Lookup returns the position of one of this node's cursors.
func (c ScriptCursors) Lookup(name string, key []byte, id uint64) (command.ScanPosition, bool) {
	at, ok := c.Server.cursors.Use(cursors.SubjectOf(c.Namespace, name, key), id)
	return positionOf(at), ok
}

// Fetch returns the position of any node's cursor, or else that of BeginAgain.
func (c ScriptCursors) Fetch(name string, key []byte, id uint64) command.ScanPosition {
	return positionOf(c.Server.findCursor(cursors.SubjectOf(c.Namespace, name, key), id))
}

// BeginAgain counts a scan that can't continue from its cursor, and returns its beginning.
func (c ScriptCursors) BeginAgain() command.ScanPosition {
	return positionOf(c.Server.beginAgain(cursors.Subject{}))
}

func positionOf(at cursors.Cursor) command.ScanPosition {
	return command.ScanPosition{Text: at.From, Again: at.Again}
}
