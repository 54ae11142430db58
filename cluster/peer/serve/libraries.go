package serve

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store"
)

// libraryTarget is a Target that has libraries of functions, with the methods of partition.Replica.
type libraryTarget interface {
	Libraries(ctx context.Context, codes []string, after int64) (store.Libraries, error)
	MergeLibraries(ctx context.Context, versions []library.Library) error
	IndexFormat() byte
}

// libraryServer serves Libraries.
type libraryServer struct {
	replaypb.UnimplementedLibrariesServer
	server *Server
}

// at calls do with this node's replica of a partition, if it leads.
func (s libraryServer) at(namespace string, number uint32, do func(libraryTarget) error) error {
	t, err := s.server.leading(namespace, number)
	if err != nil {
		return s.server.answer(err)
	}
	target, ok := t.Target.(libraryTarget)
	if !ok {
		return status.Errorf(codes.Unimplemented, "replay: partition %s has no libraries", named(namespace, number))
	}
	return s.server.answer(t.problem(do(target)))
}

// Read implements the service.
func (s libraryServer) Read(ctx context.Context, req *replaypb.ReadLibrariesRequest,
) (*replaypb.ReadLibrariesResponse, error) {
	after := int64(-1)
	if req.ChangesAfter != nil {
		after = *req.ChangesAfter
	}
	var all store.Libraries
	var format byte
	err := s.at(req.GetNamespace(), req.GetPartition(), func(t libraryTarget) (err error) {
		format = t.IndexFormat()
		all, err = t.Libraries(ctx, req.GetCodes(), after)
		return err
	})
	if err != nil {
		return nil, err
	}
	if !req.GetIndexes() {
		maps.DeleteFunc(all.Versions, func(name string, _ library.Version) bool { return library.IsIndex(name) })
		all.Changes = slices.DeleteFunc(all.Changes, func(c library.Change) bool { return library.IsIndex(c.Name) })
	}
	resp := &replaypb.ReadLibrariesResponse{
		Forgotten: all.Forgotten, Until: all.Until, MaxEventBytes: uint64(s.server.opts.MaxEventBytes),
		TakesIndexes: format >= event.IndexFormat, IndexFormat: uint32(format),
	}
	for name, v := range all.Versions {
		pb := &replaypb.Library{Name: name, Time: v.Time}
		if v.Exists() {
			pb.Digest = v.Digest[:]
		}
		resp.Versions = append(resp.Versions, pb)
	}
	for _, l := range all.Codes {
		resp.Codes = append(resp.Codes, &replaypb.Library{Name: l.Name, Time: l.Time, Code: l.Code})
	}
	for _, c := range all.Changes {
		resp.Changes = append(resp.Changes, &replaypb.Library{Name: c.Name, Time: c.Time, Code: c.Code, After: c.After})
	}
	return resp, nil
}

// Merge implements the service.
func (s libraryServer) Merge(ctx context.Context, req *replaypb.MergeLibrariesRequest,
) (*replaypb.MergeLibrariesResponse, error) {
	var versions []library.Library
	for _, l := range req.GetLibraries() {
		versions = append(versions, library.Library{Name: l.GetName(), Time: l.GetTime(), Code: l.GetCode()})
	}
	return &replaypb.MergeLibrariesResponse{}, s.at(req.GetNamespace(), req.GetPartition(), func(t libraryTarget) error {
		return t.MergeLibraries(ctx, versions)
	})
}
