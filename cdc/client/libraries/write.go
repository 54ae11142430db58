package libraries

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event/library"
)

// Write sends libraries to the partitions that lack them. again says that one has changed meanwhile.
func (s *State) Write(ctx context.Context, all []Due) (again bool, err error) {
	var batch []library.Library
	size := 0
	for _, d := range all {
		l, ok, err := d.State.Library(ctx, d.Name)
		if err != nil {
			return false, err
		}
		if !ok {
			again = true
			continue
		}
		need := 2*len(l.Name) + len(l.Code) + overhead
		if size += need; size > s.maxEventBytes/4 {
			if err := s.merge(ctx, batch); err != nil {
				return false, err
			}
			batch, size = nil, need
		}
		batch = append(batch, l)
	}
	return again, s.merge(ctx, batch)
}

// overhead is about the size of a library's rows in an event, without name and code.
const overhead = 128

// Due is a library that the target needs, and the cluster that has its latest version.
type Due struct {
	Name  string
	State *State
}

// merge sends each partition those of the libraries that it lacks.
func (s *State) merge(ctx context.Context, all []library.Library) error {
	versions := make([]library.Version, len(all))
	for i := range all {
		versions[i] = all[i].Version()
	}
	return s.of.each(ctx, atOnce, func(ctx context.Context, number uint32) error {
		req := &replaypb.MergeLibrariesRequest{Namespace: s.of.Name, Partition: number}
		var names []string
		for i, l := range all {
			if versions[i].Later(s.Partitions[number][l.Name]) {
				req.Libraries = append(req.Libraries, &replaypb.Library{Name: l.Name, Time: l.Time, Code: l.Code})
				names = append(names, l.Name)
			}
		}
		if len(names) == 0 {
			return nil
		}
		err := s.of.AtLeader(ctx, number, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := replaypb.NewLibrariesClient(conn).Merge(ctx, req)
			return err
		})
		if err != nil {
			return fmt.Errorf("writing %s to %s-%d: %w", Named(names), s.of.Name, number, err)
		}
		return nil
	})
}
