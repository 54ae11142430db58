package compare

import (
	"context"
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/store"
)

// Elements implements the service.
func (s *Server) Elements(req *comparepb.ElementsRequest, stream grpc.ServerStreamingServer[comparepb.ElementsResponse]) error {
	scope := &comparepb.Scope{Namespace: req.GetNamespace(), Partition: req.GetPartition()}
	return s.look(stream.Context(), scope, func(_ context.Context, snap *store.Snapshot) error {
		state, err := snap.State()
		if err != nil {
			return err
		}
		m, _, ok, err := snap.Meta(nil, req.GetKey())
		if err != nil || !ok {
			return err
		}
		page := &comparepb.ElementsResponse{}
		var lost error
		var buf []byte
		err = snap.Elements(req.GetKey(), &m, store.Range{}, func(sub []byte, e *store.Element) bool {
			if m.FieldsExpire() && e.Score != 0 && int64(e.Score) <= state.Wall {
				return true
			}
			buf = binary.LittleEndian.AppendUint64(buf[:0], uint64(e.Version.Time))
			buf = append(append(buf, state.Clusters.ID(e.Version.Cluster)...), 0)
			buf = append(binary.LittleEndian.AppendUint64(buf, math.Float64bits(e.Score)), e.Value...)
			page.Names, page.Digests = append(page.Names, xxh3.Hash(sub)), append(page.Digests, xxh3.Hash(buf))
			if len(page.Names) < pageBytes/16 {
				return true
			}
			lost = stream.Send(page)
			page = &comparepb.ElementsResponse{}
			return lost == nil
		})
		if err != nil || lost != nil {
			return err
		}
		return stream.Send(page)
	})
}
