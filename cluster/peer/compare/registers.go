package compare

import (
	"context"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/store"
)

// Registers implements the service.
func (s *Server) Registers(ctx context.Context, req *comparepb.RegistersRequest) (*comparepb.RegistersResponse, error) {
	if n := len(req.GetRegisters()); n > maxKeys {
		return nil, problem.New(problem.Invalid, "compare: %d registers: want at most %d", n, maxKeys)
	}
	resp := &comparepb.RegistersResponse{Versions: make([]*comparepb.Version, len(req.GetRegisters()))}
	scope := &comparepb.Scope{Namespace: req.GetNamespace(), Partition: req.GetPartition()}
	err := s.look(ctx, scope, func(_ context.Context, snap *store.Snapshot) error {
		state, err := snap.State()
		if err != nil {
			return err
		}
		r := stateReader{snap: snap, names: state.Clusters}
		registers := req.GetRegisters()
		for i, one := range registers {
			snap.PreloadAhead(i, len(registers), func(rows *store.Snapshot, i int) {
				_, _ = (&stateReader{snap: rows, names: state.Clusters}).register(registers[i])
			})
			v, err := r.register(one)
			if err != nil {
				return err
			}
			resp.Versions[i] = r.version(v)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// register returns the version of a register, or of a later write of the whole key.
func (r *stateReader) register(one *comparepb.Register) (event.Version, error) {
	key := one.GetKey()
	m, _, ok, err := r.snap.Meta(nil, key)
	if err == nil && !ok {
		m, _, _, err = r.snap.Tombstone(nil, key)
	}
	switch {
	case err != nil:
		return event.Version{}, err
	case one.GetExpiry():
		return m.ExpiryVersion, nil
	case one.Element == nil || m.Type.OneValue():
		return r.later(m.Version, m.Floor), nil
	case m.Type.Undivided():
		return m.Floor, nil
	}
	e, _, ok, err := r.snap.Element(nil, key, &m, one.GetElement())
	if err == nil && !ok {
		e.Version, _, err = r.snap.ElementTombstone(nil, key, one.GetElement())
	}
	return r.later(e.Version, m.Floor), err
}

// later returns the later of two versions: by time, then by cluster.
func (r *stateReader) later(a, b event.Version) event.Version {
	if a.Time > b.Time || a.Time == b.Time && r.names.ID(a.Cluster) > r.names.ID(b.Cluster) {
		return a
	}
	return b
}
