package robustness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// basis holds the parameters that two checksums must share to be comparable: the tombstone
// watermark (ns) and the time that decides which keys have expired (ms). With zero, each replica
// uses its own.
type basis struct{ watermark, wall int64 }

// raise raises both values to those of a replica, if these are later.
func (b *basis) raise(s *nodeapi.Checksum) {
	b.watermark, b.wall = max(b.watermark, s.Checksum.Watermark), max(b.wall, s.Checksum.Wall)
}

// SlotSums returns the checksums of a namespace's hash slots over all its partitions, by slot. It
// returns an error if replicas disagree.
func SlotSums(ctx context.Context, c *processes.Cluster, namespace string, partitions int) (map[string]string, error) {
	var by basis
	if err := by.raiseAll(ctx, c, namespace, partitions); err != nil {
		return nil, err
	}
	return by.sums(ctx, c, namespace, partitions)
}

// raiseAll raises both values to the latest of any replica of a namespace.
func (b *basis) raiseAll(ctx context.Context, c *processes.Cluster, namespace string, partitions int) error {
	for n := range partitions {
		err := basis{}.eachReplica(ctx, c, fmt.Sprintf("%s-%d", namespace, n), func(_ *processes.Node, s *nodeapi.Checksum) error {
			b.raise(s)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (b basis) sums(ctx context.Context, c *processes.Cluster, namespace string, partitions int) (map[string]string, error) {
	all := map[string]string{}
	for n := range partitions {
		sums, err := b.replicaSums(ctx, c, fmt.Sprintf("%s-%d", namespace, n))
		if err != nil {
			return nil, err
		}
		for number, sum := range sums {
			slot := fmt.Sprint(number)
			if _, twice := all[slot]; twice {
				return nil, fmt.Errorf("robustness: slot %s is in partition %d of %s and in another", slot, n, namespace)
			}
			all[slot] = sum.String()
		}
	}
	return all, nil
}

// replicaSums asks each node that has a replica of a partition. All must give the same sums.
func (b basis) replicaSums(ctx context.Context, c *processes.Cluster, partition string) (map[uint16]store.Sum, error) {
	var first *nodeapi.Checksum
	err := b.eachReplica(ctx, c, partition, func(n *processes.Node, sums *nodeapi.Checksum) error {
		if first == nil {
			first = sums
		}
		if !maps.Equal(first.Checksum.Slots, sums.Checksum.Slots) {
			return fmt.Errorf("robustness: replicas of %s differ: %d keys at %s, and %d keys at %s on %s", partition,
				first.Checksum.Keys, first.Checksum.Position, sums.Checksum.Keys, sums.Checksum.Position, n.Name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if first == nil {
		return nil, fmt.Errorf("robustness: no node has a replica of %s", partition)
	}
	return first.Checksum.Slots, nil
}

// eachReplica calls visit with the sums of each replica of a partition.
func (b basis) eachReplica(ctx context.Context, c *processes.Cluster, partition string, visit func(*processes.Node, *nodeapi.Checksum) error) error {
	for _, n := range c.Nodes {
		sums, err := b.sumsOf(ctx, n, partition)
		if errors.Is(err, errNoReplica) {
			continue
		}
		if err == nil {
			err = visit(n, sums)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errNoReplica = errors.New("robustness: the node has no replica")

func (b basis) sumsOf(ctx context.Context, n *processes.Node, partition string) (*nodeapi.Checksum, error) {
	target := fmt.Sprintf("/cluster/checksum/%s?watermark=%d&wall=%d", partition, b.watermark, b.wall)
	a, err := nodeAPI.Do(ctx, nodeapi.Request{Address: n.HTTP(), Target: target})
	if err != nil {
		return nil, fmt.Errorf("robustness: %w", err)
	}
	body, status := a.Body, a.StatusCode
	if status == http.StatusNotFound {
		return nil, errNoReplica
	}
	s := new(nodeapi.Checksum)
	if err := json.Unmarshal(body, s); err != nil || status != http.StatusOK {
		return nil, fmt.Errorf("robustness: checksum of %s on %s: status %d, %w: %s", partition, n.Name, status, err, body)
	}
	return s, nil
}

// compareSums returns an error that names the slots that differ.
func compareSums(sums [2]map[string]string) error {
	var differ []string
	for slot, sum := range sums[0] {
		if sums[1][slot] != sum {
			differ = append(differ, slot)
		}
	}
	for slot := range sums[1] {
		if _, ok := sums[0][slot]; !ok {
			differ = append(differ, slot)
		}
	}
	if len(differ) == 0 {
		return nil
	}
	slices.Sort(differ)
	return fmt.Errorf("robustness: %d slots differ of %d and %d: %v", len(differ), len(sums[0]), len(sums[1]), differ[:min(10, len(differ))])
}

// postOK sends a POST request. Any status but 200 is an error.
func postOK(ctx context.Context, address, target string) error {
	a, err := nodeAPI.Do(ctx, nodeapi.Request{Method: http.MethodPost, Address: address, Target: target})
	if err == nil && a.StatusCode != http.StatusOK {
		err = fmt.Errorf("robustness: POST %s: status %d: %s", a.Request.URL, a.StatusCode, a.Body)
	}
	return err
}
