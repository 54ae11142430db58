package equal

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// sumsAtOnce is how many partitions of a cluster are called at the same time.
const sumsAtOnce = 4

// At maps partitions to positions.
type At map[uint32]event.Position

// By has the parameters of a checksum. Checksums are comparable only if these are equal.
type By struct {
	// Tombstones at or below Watermark (ns) don't count, nor do keys that have expired by Wall
	// (ms). If a partition's own value is higher, it uses that one.
	Watermark int64 `json:"watermark"`
	Wall      int64 `json:"wall"`
}

// Sums are the checksums of a namespace.
type Sums struct {
	Cluster    string         `json:"cluster"`
	Namespace  string         `json:"namespace"`
	Hash       string         `json:"hash"`
	Partitions []PartitionSum `json:"partitions"`
	Keys       int64          `json:"keys"`
	Total      store.Sum      `json:"total"`
	// Slots are the slots that aren't empty.
	Slots map[uint16]store.Sum `json:"-"`
}

// Cut returns the namespace's partition hash and partition count.
func (s *Sums) Cut() store.Partitioning {
	return store.Partitioning{Hash: s.Hash, Partitions: uint32(len(s.Partitions))}
}

// PartitionSum is the checksum of one partition, computed by its leader.
type PartitionSum struct {
	Partition uint32         `json:"partition"`
	Position  event.Position `json:"position"`
	// LastEvent is the partition's last event when the leader began. It is at or before Position.
	LastEvent event.Position `json:"last_event"`
	// The checksum includes every change up to Clock (ns, the partition's hybrid clock). Now (ns)
	// is the leader's wall clock when it began.
	Clock int64     `json:"clock"`
	Now   int64     `json:"now"`
	By    By        `json:"by"`
	Keys  int64     `json:"keys"`
	Total store.Sum `json:"total"`
	slots map[uint16]store.Sum
}

// Sums returns a namespace's checksums. Each leader computes its own at the position in at, or at
// its applied position if there is none in at. A leader can't go back to a position that it has
// passed.
func (c *Cluster) Sums(ctx context.Context, namespace string, at At, by By) (*Sums, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	all := &Sums{Cluster: top.Cluster, Namespace: namespace, Hash: top.Hash, Partitions: make([]PartitionSum, len(top.Partitions)), Slots: map[uint16]store.Sum{}}
	err = each(ctx, len(all.Partitions), func(ctx context.Context, i int) error {
		return c.atLeader(ctx, namespace, uint32(i), 0, func(ctx context.Context, leader client.Node) (err error) {
			all.Partitions[i], err = c.sum(ctx, c.nodes.HTTPAddress(leader), namespace, uint32(i), at[uint32(i)], by)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	for i := range all.Partitions {
		p := &all.Partitions[i]
		all.Keys += p.Keys
		all.Total = all.Total.Add(p.Total)
		for slot, sum := range p.slots {
			all.Slots[slot] = all.Slots[slot].Add(sum)
		}
		p.slots = nil
	}
	return all, nil
}

// each calls f for 0 to n-1, at most sumsAtOnce at a time.
func each(ctx context.Context, n int, f func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(sumsAtOnce)
	for i := range n {
		group.Go(func() error { return f(ctx, i) })
	}
	return group.Wait()
}

func (c *Cluster) sum(ctx context.Context, leader, namespace string, partition uint32, at event.Position, by By) (PartitionSum, error) {
	name := fmt.Sprintf("%s-%d", namespace, partition)
	query := url.Values{"watermark": {strconv.FormatInt(by.Watermark, 10)}, "wall": {strconv.FormatInt(by.Wall, 10)}}
	if !at.IsZero() {
		query.Set("at", at.String())
	}
	where := url.URL{Path: "/cluster/checksum/" + name, RawQuery: query.Encode()}
	var got nodeapi.Checksum
	if err := c.get(ctx, leader, where.String(), &got); err != nil {
		return PartitionSum{}, err
	}
	if !got.IsLeader {
		return PartitionSum{}, &problem.Error{Kind: problem.Elsewhere, What: fmt.Sprintf("%s doesn't lead %s", leader, name)}
	}
	last, err := event.ParsePosition(got.LastEvent)
	if err != nil {
		return PartitionSum{}, fmt.Errorf("equal: http://%s%s: its answer can't be read: %w", leader, &where, err)
	}
	sum := got.Checksum
	return PartitionSum{
		Partition: partition, Position: sum.Position, LastEvent: last, Clock: got.Clock, Now: got.Now,
		By: By{Watermark: sum.Watermark, Wall: sum.Wall}, Keys: sum.Keys, Total: sum.Total, slots: sum.Slots,
	}, nil
}

// get calls a node's HTTP API. If there is no response, the error is Unavailable, so that the
// caller looks for another leader.
func (c *Cluster) get(ctx context.Context, address, target string, got any) error {
	resp, err := nodeapi.Client{HTTP: c.nodes.HTTP()}.Do(ctx, nodeapi.Request{Address: address, Target: target})
	if err != nil {
		return cmp.Or(ctx.Err(), status.Errorf(codes.Unavailable, "equal: %v", err))
	}
	where, body := resp.Request.URL, resp.Body
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound: // the replica has moved away or isn't there yet
		return status.Errorf(codes.Unavailable, "equal: %s: %.400s", where, body)
	default:
		return fmt.Errorf("equal: %s: %s: %.400s", where, resp.Status, body)
	}
	if err := json.Unmarshal(body, got); err != nil {
		return fmt.Errorf("equal: %s: its answer can't be read: %w", where, err)
	}
	return nil
}

// Differ returns the slots with different content, in order, or nil if there are none.
func (s *Sums) Differ(t *Sums) []uint16 {
	var all []uint16
	for slot, sum := range s.Slots {
		if t.Slots[slot] != sum {
			all = append(all, slot)
		}
	}
	for slot := range t.Slots {
		if _, both := s.Slots[slot]; !both {
			all = append(all, slot)
		}
	}
	slices.Sort(all)
	return all
}

// by returns the highest parameters of all partitions, and whether all partitions used exactly
// those.
func (s *Sums) by() (most By, same bool) {
	for i := range s.Partitions {
		p := s.Partitions[i].By
		most.Watermark, most.Wall = max(most.Watermark, p.Watermark), max(most.Wall, p.Wall)
	}
	for i := range s.Partitions {
		if s.Partitions[i].By != most {
			return most, false
		}
	}
	return most, true
}
