package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// FullSync is a partition's record of its last full sync from one cluster.
type FullSync struct {
	*replaypb.SyncRecord
	Database  client.Database
	Partition uint32
}

// Torn reports whether the sync has replaced only some of the partition's keys.
func (s FullSync) Torn() bool { return s.Changed && s.Ended == 0 }

// IsTorn reports whether any sync has torn a partition. Of a release without records, its senders tell that.
func IsTorn(p *replaypb.PlacesResponse) bool {
	if p.Syncs == nil {
		return slices.ContainsFunc(p.Senders, func(s *replaypb.SenderPlace) bool { return s.Base != nil })
	}
	return slices.ContainsFunc(p.Syncs, func(s *replaypb.SyncRecord) bool { return FullSync{SyncRecord: s}.Torn() })
}

// IsHalted reports whether the sync is being taken back, or has been.
func (s FullSync) IsHalted() bool { return s.Halted }

// Name returns the partition's name.
func (s FullSync) Name() string { return fmt.Sprintf("%s-%d", s.Database.Name, s.Partition) }

// FullSyncs are records in the order of their databases and partitions.
type FullSyncs []FullSync

// Where returns the records that pass a test.
func (all FullSyncs) Where(passes func(FullSync) bool) FullSyncs {
	return slices.DeleteFunc(slices.Clone(all), func(s FullSync) bool { return !passes(s) })
}

// sameOutage is how far apart the checkpoints of two partitions may be when their link stops.
const sameOutage = int64(time.Minute)

// Interrupted returns the torn partitions, and those that have finished their part of the same sync. The way back
// covers both, because the finished ones would otherwise be ahead by the whole outage.
func (all FullSyncs) Interrupted() FullSyncs {
	torn := all.Where(FullSync.Torn)
	return all.Where(func(s FullSync) bool {
		return s.Torn() || s.Changed && s.NoWayBack == "" && slices.ContainsFunc(torn, func(t FullSync) bool {
			// A small partition may finish before a large one begins.
			together := s.Ended > t.Began || t.Had != 0 && s.Began > t.Had && s.Had > t.Had-sameOutage
			return together && t.Cluster == s.Cluster && t.NoWayBack == ""
		})
	})
}

// FullSyncsIn returns the records in the result of Places.
func FullSyncsIn(d client.Database, places []*replaypb.PlacesResponse) (all FullSyncs) {
	for n, p := range places {
		for _, record := range p.Syncs {
			all = append(all, FullSync{record, d, uint32(n)})
		}
	}
	return all
}

// FullSyncs asks the leaders of a namespace and its databases for their records.
func (c *Cluster) FullSyncs(ctx context.Context, namespace string) (FullSyncs, error) {
	return c.fullSyncs(ctx, namespace, c.Places)
}

// StaleFullSyncs is FullSyncs for partitions that may have no leader. It asks any replica.
func (c *Cluster) StaleFullSyncs(ctx context.Context, namespace string) (FullSyncs, error) {
	return c.fullSyncs(ctx, namespace, c.stalePlaces)
}

func (c *Cluster) fullSyncs(ctx context.Context, namespace string,
	ask func(context.Context, string) ([]*replaypb.PlacesResponse, error),
) (FullSyncs, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	databases := client.Databases(top, namespace)
	each := make([]FullSyncs, len(databases))
	group, ctx := errgroup.WithContext(ctx)
	for i, d := range databases {
		group.Go(func() error {
			places, err := ask(ctx, d.Name)
			if err == nil {
				each[i] = FullSyncsIn(d, places)
			}
			return err
		})
	}
	err = group.Wait()
	return slices.Concat(each...), err
}

// DecideFullSyncs tells the partitions of some records an operator's decision. After an error, some may have it.
func (c *Cluster) DecideFullSyncs(ctx context.Context, all FullSyncs, d replaypb.DecideRequest_Decision) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(placesAtOnce)
	for _, s := range all {
		req := &replaypb.DecideRequest{
			Namespace: s.Database.Name, Partition: s.Partition, Cluster: s.Cluster, Decision: d, Progress: s.Progress,
		}
		group.Go(func() error {
			return c.AtLeader(ctx, req.Namespace, req.Partition, func(conn *grpc.ClientConn) error {
				_, err := replaypb.NewFullSyncsClient(conn).Decide(ctx, req)
				return err
			})
		})
	}
	return Wrong("cluster "+c.String(), group.Wait())
}
