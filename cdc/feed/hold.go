package feed

import (
	"context"

	"google.golang.org/grpc/peer"
)

// HoldSource is a Source that keeps its log for connected readers, within the limits for consumers.
type HoldSource interface {
	// HoldLog keeps the entries after index. reader names the reader for operators.
	HoldLog(reader string, index uint64) Hold
}

// Hold is a connected reader's position in a replica's log.
type Hold interface {
	// Move reports progress. The reader of a snapshot repeats its index.
	Move(index uint64)
	Release()
}

type noHold struct{}

func (noHold) Move(uint64) {}
func (noHold) Release()    {}

// holdLog keeps the entries after index for the caller of a stream, if the source can.
func holdLog(ctx context.Context, src Source, index uint64) Hold {
	with, ok := src.(HoldSource)
	if !ok {
		return noHold{}
	}
	reader := ""
	if p, ok := peer.FromContext(ctx); ok {
		reader = p.Addr.String()
	}
	return with.HoldLog(reader, index)
}
