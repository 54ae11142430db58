package loss

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// giveUp is how long a partition's replicas are looked for.
const giveUp = 15 * time.Second

// Running is the lost cluster, which runs again.
type Running struct{ *contents.Live }

// Database implements Source.
func (r Running) Database() string { return r.Namespace }

// Open implements Source.
func (r Running) Open(ctx context.Context, survivor *contents.Reach) (io.ReadCloser, error) {
	if !survivor.Knows(r.Cluster()) || len(survivor.Skipped(r.Cluster())) > 0 {
		if err := r.retainsEvents(ctx); err != nil {
			return nil, err
		}
	}
	var from []tail.Partition
	for number := range uint32(r.Partitions()) {
		from = append(from, tail.Partition{Number: number, From: behind(survivor, r.Cluster(), number)})
	}
	return r.lines(ctx, from)
}

// retainsEvents returns an error if a partition had events and retains none. Reading it from the
// earliest event on would show nothing.
func (r Running) retainsEvents(ctx context.Context) error {
	all, err := r.Peer.Partitions(ctx, r.Namespace)
	if err != nil {
		return err
	}
	for _, p := range all {
		logs := slices.DeleteFunc(r.Peer.Logs(ctx, r.Namespace, p), func(l client.Log) bool { return l.Err != nil })
		retains := func(l client.Log) bool { return l.Last.IsZero() || l.Oldest.Compare(l.Last) < 0 }
		if len(logs) > 0 && !slices.ContainsFunc(logs, retains) {
			return failure.New(failure.Compacted, "compare the contents with diff instead",
				"all writes of partition %d are missing, and its log has dropped them", p.Number)
		}
	}
	return nil
}

// behind returns where a partition's log goes on that the survivor doesn't have. The event there may
// have come in part. Skipped changes of a third cluster may be anywhere before it.
func behind(survivor *contents.Reach, cluster string, number uint32) feed.From {
	place, ok := survivor.Least(cluster, number)
	if !ok || place.Position.IsZero() || survivor.Outgrown || len(survivor.Skipped(cluster)) > 0 {
		return feed.Earliest()
	}
	return feed.At(place.Position).Of(place.History)
}

func (r Running) lines(ctx context.Context, from []tail.Partition) (io.ReadCloser, error) {
	format, err := tail.NewFormat(tail.Options{Format: "json"})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	out, in := io.Pipe()
	go func() {
		err := tail.Run(ctx, in, tail.Config{Feed: feed.Config{Nodes: r.Peer.Nodes(), Namespace: r.Namespace, GiveUp: giveUp}, Partitions: from, Format: format})
		if err == nil {
			err = ctx.Err() // a tail that was interrupted isn't whole
		}
		if err == nil {
			err = r.SamePartitions(ctx)
		}
		in.CloseWithError(err) // io.EOF for nil
	}()
	return &pipe{out, cancel}, nil
}

type pipe struct {
	*io.PipeReader
	cancel context.CancelFunc
}

// Close ends the tail.
func (p *pipe) Close() error {
	p.cancel()
	return p.PipeReader.Close()
}

// Missing returns the places from which the survivor lacks the log of a cluster. An export says nothing of a
// growth, so Missing gives the survivor its checkpoints for the new partitions.
func Missing(ctx context.Context, from *contents.Live, survivor *client.Cluster) ([]tail.Partition, error) {
	top, err := from.Peer.Topology(ctx, "")
	if err != nil {
		return nil, err
	}
	d, err := openDatabase(ctx, clusterclient.DatabaseOf(top, from.Namespace), Running{from}, survivor)
	if err != nil {
		return nil, err
	}
	if from.Grown() && d.survivor != nil {
		if err := from.Lineage().Introduce(ctx, d.survivor); err != nil {
			return nil, err
		}
	}
	reach, err := d.reach(ctx)
	if err == nil {
		err = d.outgrown(reach)
	}
	if err != nil {
		return nil, err
	}
	var all []tail.Partition
	for number := range uint32(from.Partitions()) {
		all = append(all, tail.Partition{Number: number, From: behind(reach, from.Cluster(), number)})
	}
	return all, nil
}

// Retained is Missing for logs that may begin later, or that the survivor has no positions in.
func Retained(ctx context.Context, from *contents.Live, survivor *client.Cluster) []tail.Partition {
	missing, err := Missing(ctx, from, survivor)
	all := make([]tail.Partition, from.Partitions())
	var group sync.WaitGroup
	for i := range all {
		if all[i] = (tail.Partition{Number: uint32(i), From: feed.Earliest()}); err == nil {
			group.Go(func() { all[i].From = from.Retained(ctx, uint32(i), missing[i].From) })
		}
	}
	group.Wait()
	return all
}

// Mutations reads the missing writes of a summary again, in the logged form. Lines lack some of its fields.
func (d *Database) Mutations(ctx context.Context, from *contents.Live, of Summary,
	visit func(*event.Stamp, *event.Mutation, event.Names) error,
) error {
	if len(of) == 0 {
		return nil
	}
	reach, err := d.reach(ctx)
	if err != nil {
		return err
	}
	begin := func(number uint32) feed.From { return behind(reach, from.Cluster(), number) }
	return from.Events(ctx, begin, func(item *feed.Item) error {
		for _, m := range item.Event.Mutations {
			k := of[string(m.Key)]
			if k == nil || m.Expires() || item.Stamp.Position.Compare(k.begin) < 0 ||
				!slices.Contains(d.shared, item.Names.ID(m.Version.Cluster)) && m.Origin != nil {
				continue
			}
			if err := visit(item.Stamp, new(contents.Own(m)), item.Names); err != nil {
				return err
			}
		}
		return nil
	})
}

// outgrown returns an error if the survivor may lack writes whose log a growth has dropped.
func (d *Database) outgrown(survivor *contents.Reach) error {
	from, runs := d.From.(Running)
	if !runs || !survivor.Outgrown {
		return nil
	}
	since := instant(survivor.Until([]string{from.Cluster()}))
	advice := fmt.Sprintf("%s still has the data, and its link delivers it. This lists the keys: "+
		"zankv-repair diff --a %s --b %s --namespace %s --since %s", from.Cluster(), from.Peer, d.peer, d.Home, since)
	return failure.New(failure.Compacted, advice,
		"%s has grown before %s had all its changes, so no log lists the writes between %s and the growth",
		from.Cluster(), d.survivor.Cluster(), since)
}
