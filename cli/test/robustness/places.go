package robustness

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/test/processes"
)

// replicaPlaces returns, for each replica of a partition, what it knows of senders, peers and
// conflicts, as text. It leaves out the fields that only a leader has.
func replicaPlaces(ctx context.Context, c *processes.Cluster, namespace string, partition int) ([]string, error) {
	var all []string
	for _, n := range c.Nodes {
		places, err := placesOf(ctx, n.GRPC(), namespace, partition)
		if err != nil {
			return nil, err
		}
		places.Leading, places.Outcomes = false, nil
		text, err := protojson.Marshal(places)
		if err != nil {
			return nil, err
		}
		all = append(all, string(text))
	}
	return all, nil
}

func placesOf(ctx context.Context, addr, namespace string, partition int) (*replaypb.PlacesResponse, error) {
	conn, err := direct.GRPC(addr)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	places, err := replaypb.NewReplayClient(conn).Places(ctx, &replaypb.PlacesRequest{Namespace: namespace, Partition: uint32(partition)})
	if err != nil {
		return nil, fmt.Errorf("robustness: places of %s-%d at %s: %w", namespace, partition, addr, err)
	}
	return places, nil
}

// leaderPlaces returns what the leader of a partition knows of senders, peers and conflicts.
func leaderPlaces(ctx context.Context, c *processes.Cluster, namespace string, partition int) (*replaypb.PlacesResponse, error) {
	var errs []error
	for _, n := range c.Nodes {
		places, err := placesOf(ctx, n.GRPC(), namespace, partition)
		if err == nil && places.Leading {
			return places, nil
		}
		errs = append(errs, err)
	}
	return nil, fmt.Errorf("robustness: nobody leads %s-%d of %s: %w", namespace, partition, c.ClusterID, errors.Join(errs...))
}
