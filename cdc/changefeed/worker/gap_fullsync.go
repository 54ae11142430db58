package worker

import (
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/conflict"
)

// sendersApart is how long after the first partition of a source the others may begin the same sync.
const sendersApart = time.Minute

// noteFullSync records a gap before the sink gets keys that a full sync has copied into this cluster. They have the
// result of the other cluster's changes, but not the changes. It returns an error if the changefeed has to stop.
func (a *attempt) noteFullSync(item *changefeed.Item) error {
	w := a.w
	source, written := copiedFrom(item, w.o.Source.Cluster)
	if source == "" || w.spec.SnapshotEndsGap() || slices.Equal(w.spec.Filter.Origins, []string{w.o.Source.Cluster()}) {
		return nil
	}
	// One gap stands for all of the source's writes up to its time. Otherwise each event of the sync would need its
	// own acceptance.
	why, was := changefeed.WhyFullSync(source), w.checkpoint()
	if g := was.Gap; g != nil && g.Why == why && written <= g.Until {
		if g.Through != item.Stamp.Position || g.Found == 0 || w.spec.OpenGap(&was) != nil {
			return w.stopAtGap(&was)
		}
		// The changefeed has waited here for the acceptance, which also covers what the sync has brought meanwhile.
		accepted := *g
		accepted.Until = max(g.Until, time.Now().UnixNano())
		return w.saveGap(a.read, &accepted)
	}
	if err := a.flushBeforeGap(); err != nil {
		return err
	}
	gap := changefeed.Gap{
		After: a.at.After, From: min(was.Time, item.Event.Time), LastAfter: a.at.After, Count: 1, Why: why,
		Through: item.Stamp.Position, Until: max(item.Event.Time, written, time.Now().UnixNano()),
		Found: foundNow(w.spec),
	}
	if open := w.spec.OpenGap(&was); open != nil {
		gap.After, gap.From, gap.Count = open.After, open.From, open.Count+1
	} else if item.Stamp.Prev.IsZero() && item.Event.Time < w.spec.Created {
		// The sync has filled the partition before the changefeed existed. Like a first snapshot, it needs no acceptance.
		gap.Found, gap.Until = w.spec.GapsAccepted, min(w.spec.Created, item.Event.Time+int64(sendersApart))
	}
	// The next owner continues at the sink's end, so the gap must be saved before the sink has the event.
	if err := w.saveGap(a.read, &gap); err != nil {
		return err
	}
	was.Gap = &gap
	return w.stopAtGap(&was)
}

// copiedFrom returns the cluster from which a full sync has copied keys in an event, or "", and the time of their last
// write in another cluster.
func copiedFrom(item *changefeed.Item, own func() string) (source string, written int64) {
	for i := range item.Event.Mutations {
		m := &item.Event.Mutations[i]
		if m.Command != conflict.TakeoverCommand || m.Origin == nil || m.Expires() {
			continue
		}
		source = item.Names.ID(m.Origin.Cluster)
		if item.Names.ID(m.Version.Cluster) != own() {
			written = max(written, m.Version.Time)
		}
	}
	return source, written
}
