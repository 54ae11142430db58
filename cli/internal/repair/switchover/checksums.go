package switchover

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// ByChecksums implements Equality by checksums of all hash slots.
type ByChecksums struct{ from, to *equal.Cluster }

// Checksums returns a ByChecksums for two clusters, given by the gRPC addresses of nodes. Close it
// after use.
func Checksums(from, to []string) (*ByChecksums, error) {
	a, err := equal.Dial(from)
	if err != nil {
		return nil, failure.Misuse(err)
	}
	b, err := equal.Dial(to)
	if err != nil {
		return nil, errors.Join(failure.Misuse(err), a.Close())
	}
	return &ByChecksums{a, b}, nil
}

// Close closes the connections.
func (c *ByChecksums) Close() error { return errors.Join(c.from.Close(), c.to.Close()) }

// tries is how often clusters are compared before they count as different. Nobody writes to them,
// but expired keys are still being removed.
const tries = 3

// Compare implements Equality.
func (c *ByChecksums) Compare(ctx context.Context, namespace string, after []event.Position) (*Comparison, error) {
	at := equal.At{}
	for n, p := range after {
		at[uint32(n)] = p
	}
	r, err := equal.Compare(ctx, c.from, c.to, namespace, equal.Options{Tries: tries})
	if err != nil {
		return nil, client.Wrong("comparing namespace "+namespace, err)
	}
	for _, p := range r.A.Partitions {
		if at[p.Partition].Compare(p.Position) > 0 {
			return nil, fmt.Errorf("the checksum of %s-%d is of %s, before %s", namespace, p.Partition, p.Position, at[p.Partition])
		}
	}
	return &Comparison{Differing: r.Differing, From: r.A.Keys, To: r.B.Keys}, nil
}

// Adopt implements Equality.
func (c *ByChecksums) Adopt(ctx context.Context, namespace string) error {
	return client.Wrong("namespace "+namespace, equal.AdoptPresent(ctx, c.to, c.from, namespace))
}
