package switchover

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

const (
	// quiet is how long a cluster must send nothing before it counts as dead.
	quiet = links.PulseWithin
	// quietUnreachable is the same time for a cluster whose nodes were called and didn't answer.
	quietUnreachable = 2 * time.Second
	// longDead is the silence after which a cluster counts as dead without being watched.
	longDead = time.Minute
)

// checkSilent refuses the switch if changes still arrive from From.
func (b *backlog) checkSilent(ctx context.Context) error {
	before, last, err := b.checkpoints(ctx, true)
	if err != nil {
		return err
	}
	d := quiet
	switch {
	case time.Since(time.Unix(0, last)) > longDead:
		return nil
	case b.From != nil:
		d = quietUnreachable
	default:
		b.progress("watching for %s whether anything comes from %s", d, b.link.From.ID)
	}
	if err := wait.For(ctx, d); err != nil {
		return err
	}
	after, _, err := b.checkpoints(ctx, true)
	if err != nil {
		return err
	}
	if at, moved := after.movedSince(before); moved {
		return b.refuseUnlessForced(b.stillSends(at.String()+" moved", d))
	}
	return nil
}

func (b *backlog) stillSends(sign string, within time.Duration) *failure.Failure {
	from := b.link.From.ID
	return failure.New(failure.Refused, fmt.Sprintf("close %s to clients first (POST /synceronly?enable=true there), "+
		"or stop its syncer; --force opens %s anyway", from, b.link.To.ID),
		"%s still sends: %s within %s", from, sign, within)
}

// checkpoint names a sign of life of From. partitions is To's count, or 0 if the sign belongs to no partition.
type checkpoint struct {
	what                  string
	partition, partitions int
}

func (c checkpoint) String() string {
	if c.partitions == 0 {
		return c.what
	}
	return fmt.Sprintf("%s-%d", c.what, c.partition)
}

// checkpoints has their values.
type checkpoints map[checkpoint]string

// movedSince returns a checkpoint that has moved. If To has grown, its new partitions have copies of the former
// ones' checkpoints, and only another value counts.
func (c checkpoints) movedSince(before checkpoints) (checkpoint, bool) {
	counts := map[[2]string]int{}
	for at, value := range before {
		counts[[2]string{at.what, value}] = at.partitions
	}
	for at, value := range c {
		count, known := counts[[2]string{at.what, value}]
		if inherited := known && count < at.partitions; before[at] != value && !inherited {
			return at, true
		}
	}
	return checkpoint{}, false
}

// checkpoints returns To's checkpoints for From's partitions, and the latest time (ns) among them.
// With direct, it leaves out those that a topic explains.
func (b *backlog) checkpoints(ctx context.Context, direct bool) (all checkpoints, last int64, err error) {
	all = checkpoints{}
	for _, ns := range b.journal.Namespaces {
		places, err := b.To.Places(ctx, ns)
		if err != nil {
			return nil, 0, err
		}
		if o := links.RelayedFrom(places, b.link.From.ID); o != nil {
			last = max(last, o.Time)
			all[checkpoint{what: "the time of its relayed changes in " + ns}] = fmt.Sprint(o.Time)
		}
		for n, p := range places {
			for _, s := range p.Senders {
				if direct && b.inTopic(ns, s) {
					continue
				}
				if s.Sender.GetCluster() == b.link.From.ID && s.Sender.GetNamespace() == ns {
					what := fmt.Sprintf("the position of %s/%s-%d in %[2]s", b.link.From.ID, ns, s.Sender.Partition)
					at := checkpoint{what, n, len(places)}
					last = max(last, s.Time)
					all[at] = fmt.Sprint(links.Position(s.Reached.GetPosition()), s.Reached.GetDone(), s.Time,
						links.Position(s.Base), s.Through)
				}
			}
		}
	}
	return all, last, nil
}
