package contents

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/client"
)

// Libraries are a side's libraries of functions and definitions of indexes.
type Libraries struct {
	// Partitions has the versions in each partition. A backup has one set.
	Partitions []library.Set
	// Undated says that the side knows neither times nor deletions.
	Undated bool
	// Unknown says why the side may have had other libraries, or is "".
	Unknown string
}

// LibrariesOf returns the libraries of a side.
func LibrariesOf(ctx context.Context, side Side) (Libraries, error) {
	switch s := side.(type) {
	case *Stored:
		return s.libraries, nil
	case *Live:
		all, err := s.Libraries().ReadAll(ctx)
		if err != nil {
			return Libraries{}, client.Wrong("cluster "+s.cluster, err)
		}
		return Libraries{Partitions: all.Partitions, Undated: all.Older}, nil
	}
	return Libraries{Unknown: "its libraries can't be read"}, nil
}

// Libraries returns the access to the namespace's libraries.
func (l *Live) Libraries() *libraries.Namespace {
	atLeader := func(ctx context.Context, number uint32, do func(context.Context, *grpc.ClientConn) error) error {
		return l.Peer.AtLeader(ctx, l.Namespace, number, func(conn *grpc.ClientConn) error { return do(ctx, conn) })
	}
	return &libraries.Namespace{Name: l.Namespace, Partitions: l.cut.Partitions, AtLeader: atLeader}
}

// librariesIn returns the libraries of a backup. m is nil if it has no manifest.
func librariesIn(m *backupfmt.Manifest) Libraries {
	if !pitr.HasLibraries(m) {
		return Libraries{Undated: true, Unknown: "only the manifest of a whole backup has libraries and indexes"}
	}
	codes := slices.Concat(m.Libraries, m.Indexes)
	return Libraries{Partitions: []library.Set{library.SetOf(codes)}, Undated: true}
}
