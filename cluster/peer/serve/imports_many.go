package serve

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/partition"
)

type batchStream = grpc.BidiStreamingServer[replaypb.ImportBatch, replaypb.ImportResult]

// ApplyMany implements the service. It decodes one batch while it applies those before.
func (s importServer) ApplyMany(stream batchStream) error {
	first, err := stream.Recv()
	if errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	batches := make(chan *partition.ImportBatch)
	var unread error // valid once batches is closed
	var all bool
	err = s.atLeader(first.GetNamespace(), first.GetPartition(), func(m partition.Import) (err error) {
		// A pending Recv ends only when this method has returned, so Server.Wait waits for the goroutine.
		s.server.receivers.Go(func() {
			defer close(batches)
			unread = s.readBatches(stream, first, batches)
		})
		all, err = m.ApplyAll(stream.Context(), batches, func(out partition.ImportResult) error {
			return stream.Send(importResultPB(out))
		})
		return err
	})
	if all {
		return unread
	}
	return err
}

// readBatches decodes pb and the batches after it.
func (s importServer) readBatches(stream batchStream, pb *replaypb.ImportBatch, to chan<- *partition.ImportBatch) error {
	for namespace, number := pb.GetNamespace(), pb.GetPartition(); ; {
		if pb.GetNamespace() != namespace || pb.GetPartition() != number {
			return s.invalid("want all batches of a call for one partition")
		}
		in, err := s.decodeBatch(pb)
		if err != nil {
			return err
		}
		select {
		case to <- in:
		case <-stream.Context().Done():
			return context.Cause(stream.Context())
		}
		if pb, err = stream.Recv(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
