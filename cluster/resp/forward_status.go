package resp

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/resp/cursors"
	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// statusPatience is how long a node has to describe its replicas.
const statusPatience = 500 * time.Millisecond

// statuses describes one replica of each given partition: that of the node which choose names. It
// asks each node once, all in parallel. A partition is missing from the result if its node has no
// replica or doesn't answer in time. About ttlSamples replicas estimate their average TTL.
func (s *Server) statuses(
	ns *Namespace, numbers []int, choose func(*Namespace, int) (Node, bool), ttlSamples int,
) map[int]*forwardpb.ReplicaStatus {
	asked := make(map[Node][]uint32)
	for _, number := range numbers {
		if node, ok := choose(ns, number); ok {
			asked[node] = append(asked[node], uint32(number))
		}
	}
	found := make(map[int]*forwardpb.ReplicaStatus, len(numbers))
	var mu sync.Mutex
	var group sync.WaitGroup
	for node, numbers := range asked {
		req := &forwardpb.StatusRequest{
			Namespace: ns.Name, Partitions: uint32(ns.Partitions), Numbers: numbers,
			TtlSamples: uint32((ttlSamples + len(asked) - 1) / len(asked)),
		}
		group.Go(func() {
			replicas := s.statusAt(node, ns.Password, req, statusPatience).GetReplicas()
			mu.Lock()
			defer mu.Unlock()
			for _, number := range numbers {
				if r := replicas[number]; r != nil {
					found[int(number)] = r
				}
			}
		})
	}
	group.Wait()
	return found
}

// statusAt asks a node, which may be this one. It returns nil if the node doesn't answer.
func (s *Server) statusAt(
	node Node, password string, req *forwardpb.StatusRequest, patience time.Duration,
) *forwardpb.Statuses {
	ctx, cancel := context.WithTimeout(s.forwarder.ctx, patience)
	defer cancel()
	return s.askStatus(ctx, node, password, req)
}

// askStatus is statusAt until ctx ends.
func (s *Server) askStatus(
	ctx context.Context, node Node, password string, req *forwardpb.StatusRequest,
) *forwardpb.Statuses {
	if node.ID == s.opt.NodeID {
		return s.status(req)
	}
	p, err := s.forwarder.streamTo(node, false)
	if err != nil {
		return nil
	}
	ctx = metadata.AppendToOutgoingContext(direct.ToNode(ctx, node.ID), direct.PasswordKey, password)
	answer, err := forwardpb.NewForwardClient(p.conn).Status(ctx, req)
	if err != nil {
		s.opt.Logger.Debug("asking for a node's status failed", "node", node.ID, "error", err)
	}
	return answer
}

// Status describes this node's replicas, or a cursor, for another node.
func (f *forwardService) Status(ctx context.Context, req *forwardpb.StatusRequest) (*forwardpb.Statuses, error) {
	answer := f.srv.status(req)
	// A node that may have issued the cursor asks no other, so a question is passed on once at most.
	if req.Cursor != 0 && !cursors.MayHave(f.srv.opt.NodeID, req.Cursor) {
		issuers, _ := f.srv.issuersOf(req.Cursor)
		answer.Cursor, _ = f.srv.askForCursor(ctx, issuers, req, cursorPatience)
	}
	return answer, nil
}

func (s *Server) status(req *forwardpb.StatusRequest) *forwardpb.Statuses {
	replicas, samples := make(map[uint32]*forwardpb.ReplicaStatus), req.TtlSamples
	for _, number := range req.Numbers {
		exec, _ := s.find(req.Namespace, number, req.Partitions)
		if exec == nil || replicas[number] != nil {
			continue
		}
		progress := exec.Progress()
		r := &forwardpb.ReplicaStatus{Leads: exec.Leading(), Term: progress.Term, Index: progress.Index, History: progress.History}
		var ok bool
		if r.Keys, r.Expires, ok = exec.Size(); !ok {
			continue
		}
		if r.Expires > 0 && samples > 0 {
			samples--
			r.AverageTtl, _ = exec.AverageTTL() // without an estimate, the other replicas' count
		}
		replicas[number] = r
	}
	return &forwardpb.Statuses{
		Replicas: replicas, Cursor: askedCursor(s.cursors, req), Killed: req.KillScripts && s.killScripts(req.Namespace),
	}
}
