package equal

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// AdoptOptions configure Adopt.
type AdoptOptions struct {
	// Force adopts the positions even if the clusters differ. The differences stay.
	Force bool
	// Tries is how often the clusters are compared before they count as different (3).
	Tries int
}

// Adopted is the result of Adopt.
type Adopted struct {
	Source    string `json:"source"`
	Target    string `json:"target"`
	Namespace string `json:"namespace"`
	// Equal: the clusters had equal content. Differing is the number of hash slots in which they
	// differed.
	Equal     bool `json:"equal"`
	Differing int  `json:"differing_slots"`
	// Slots are the first differing slots, at most 100.
	Slots []uint16 `json:"slots,omitempty"`
	// Places has an entry for each source partition. Every target partition that can share keys
	// with it has adopted the position.
	Places  []AdoptedPlace `json:"places"`
	Targets int            `json:"target_partitions"`
}

// AdoptedPlace is the position from which the replay of a source partition continues.
type AdoptedPlace struct {
	Partition uint32         `json:"partition"`
	Position  event.Position `json:"position"`
	Time      int64          `json:"time"` // ns
}

// Adopt lets the target continue from the source's current positions, without a full sync, because
// both clusters have equal content. If they differ and Force isn't set, the error wraps ErrDiffer.
// Then the only change is that the source keeps tombstones for the target. Adopt can be repeated.
func Adopt(ctx context.Context, source, target *Cluster, namespace string, o AdoptOptions) (*Adopted, error) {
	o.Tries = cmp.Or(o.Tries, 3)
	to, err := target.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	lives, err := confirm(ctx, source, namespace, to.Cluster)
	if err != nil {
		return nil, err
	}
	r, err := Compare(ctx, source, target, namespace, Options{Tries: o.Tries})
	if err != nil {
		return nil, err
	}
	done := &Adopted{
		Source: r.A.Cluster, Target: r.B.Cluster, Namespace: namespace, Equal: r.Equal(), Differing: len(r.Differing),
		Slots: r.Differing[:min(len(r.Differing), 100)], Targets: len(r.B.Partitions),
	}
	if !r.Equal() && !o.Force {
		return done, r.differ()
	}
	for i := range r.A.Partitions {
		place := placeOf(&r.A.Partitions[i])
		if err := adopt(ctx, target, r.A, r.B.Cut(), &place, lives[place.Partition]); err != nil {
			return done, err
		}
		done.Places = append(done.Places, place)
	}
	return done, nil
}

// AdoptPresent lets the target continue from the source's present positions, without comparing
// anything. vouch is called when the positions are read. With nil, it promises that the target has everything
// that was made in the source until then.
func AdoptPresent(ctx context.Context, source, target *Cluster, namespace string, vouch func(context.Context) error,
) error {
	from, err := source.Topology(ctx, namespace)
	if err != nil {
		return err
	}
	to, err := target.Topology(ctx, namespace)
	if err != nil {
		return err
	}
	lives, err := confirm(ctx, source, namespace, to.Cluster)
	if err == nil {
		err = vouch(ctx)
	}
	if err != nil {
		return err
	}
	sums := &Sums{Cluster: from.Cluster, Namespace: namespace, Hash: from.Hash, Partitions: make([]PartitionSum, len(lives))}
	cut := store.Partitioning{Hash: to.Hash, Partitions: uint32(len(to.Partitions))}
	return each(ctx, len(lives), func(ctx context.Context, i int) error {
		at := AdoptedPlace{Partition: uint32(i), Position: event.Position{Term: lives[i].Applied.GetTerm(), Index: lives[i].Applied.GetIndex()}, Time: lives[i].Time}
		return adopt(ctx, target, sums, cut, &at, lives[i])
	})
}

// placeOf returns the position of a partition's checksum, with the clock of the partition's log
// there. Every later event has a higher time, whoever leads then; a wall clock doesn't guarantee
// that. The time isn't old either, because confirm makes an idle partition write an entry.
func placeOf(p *PartitionSum) AdoptedPlace {
	return AdoptedPlace{Partition: p.Partition, Position: p.Position, Time: p.Clock}
}

// confirm registers the peer with all partitions of the source, so that they keep tombstones for it
// from here on. The answers name the partitions' histories.
func confirm(ctx context.Context, source *Cluster, namespace, peer string) ([]*replaypb.ConfirmResponse, error) {
	top, err := source.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	if top.Cluster == peer {
		return nil, fmt.Errorf("equal: source and target are one cluster, %s", peer)
	}
	lives := make([]*replaypb.ConfirmResponse, len(top.Partitions))
	return lives, each(ctx, len(top.Partitions), func(ctx context.Context, i int) error {
		return source.atLeader(ctx, namespace, uint32(i), callWithin, func(ctx context.Context, at client.Node) (err error) {
			req := &replaypb.ConfirmRequest{Namespace: namespace, Partition: uint32(i), Peer: peer}
			lives[i], err = replaypb.NewReplayClient(at.Conn).Confirm(ctx, req)
			return err
		})
	})
}

// adopt stores the position of a source partition in each target partition that can share keys with
// it.
func adopt(ctx context.Context, target *Cluster, source *Sums, cut store.Partitioning, from *AdoptedPlace, life *replaypb.ConfirmResponse) error {
	sender := &replaypb.Sender{
		Cluster: source.Cluster, Namespace: source.Namespace, Partition: from.Partition, Partitions: uint32(len(source.Partitions)), Hash: source.Hash,
		History: life.GetHistory(), Born: life.GetBorn(), TargetPartitions: cut.Partitions,
	}
	sharing := source.Cut().Sharing(from.Partition, cut)
	err := each(ctx, int(sharing.Count), func(ctx context.Context, i int) error {
		n := sharing.At(uint32(i))
		return target.atLeader(ctx, source.Namespace, n, callWithin, func(ctx context.Context, at client.Node) error {
			_, err := replaypb.NewReplayClient(at.Conn).Adopt(ctx, &replaypb.AdoptRequest{
				Namespace: source.Namespace, Partition: n, Sender: sender,
				Position: &replaypb.Position{Term: from.Position.Term, Index: from.Position.Index}, Time: from.Time,
			})
			return err
		})
	})
	if err != nil {
		return errors.Join(fmt.Errorf("equal: not all partitions of the target have taken over the place of %s-%d: repeat it", source.Namespace, from.Partition), err)
	}
	return nil
}
