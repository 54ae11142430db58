package switchover

import (
	"context"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/peer/equal"
)

// withChecksums calls do with clients that compare the clusters by the checksums of their hash slots.
func (r *run) withChecksums(do func(from, to *equal.Cluster) error) error {
	from, err := equal.Dial(r.From.Nodes())
	if err != nil {
		return failure.Misuse(err)
	}
	defer from.Close()
	to, err := equal.Dial(r.To.Nodes())
	if err != nil {
		return failure.Misuse(err)
	}
	defer to.Close()
	return do(from, to)
}

// tries is how often clusters are compared before they count as different. Nobody writes to them,
// but expired keys are still being removed.
const tries = 3

// verifyFull compares the checksums of all hash slots. It returns the number of keys. closed has the
// positions at which From was closed.
func (c *comparison) verifyFull(ctx context.Context, closed map[string][]event.Position) (keys int64, err error) {
	err = c.withChecksums(func(from, to *equal.Cluster) error {
		for _, ns := range c.journal.Namespaces {
			r, err := equal.Compare(ctx, from, to, ns, equal.Options{Tries: tries})
			if err != nil {
				return client.Wrong("comparing namespace "+ns, err)
			}
			for _, p := range r.A.Partitions {
				if at := closed[ns]; int(p.Partition) < len(at) && at[p.Partition].Compare(p.Position) > 0 {
					return fmt.Errorf("the checksum of %s-%d is of %s, before %s", ns, p.Partition, p.Position,
						at[p.Partition])
				}
			}
			if keys += r.A.Keys; len(r.Differing) == 0 {
				continue
			}
			err = c.differs(differ(c.link, ns, fmt.Sprintf("in %d of 16384 hash slots (%s); %s in %s, %d in %s",
				len(r.Differing), slots(r.Differing), term.Count(r.A.Keys, "key"), c.link.From.ID, r.B.Keys,
				c.link.To.ID)))
			if err != nil {
				return err
			}
		}
		return nil
	})
	return keys, err
}

func slots(all []uint16) string {
	const most = 8
	text := strings.Trim(fmt.Sprint(all[:min(len(all), most)]), "[]")
	if len(all) > most {
		text += " …"
	}
	return text
}
