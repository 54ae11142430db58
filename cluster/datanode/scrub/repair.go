package scrub

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
)

// handOverWithin bounds the wait for another leader.
const handOverWithin = 10 * time.Second

// repair works on the first difference that the last pass has left: it compares that range again,
// and acts on the result. It reports whether the record has changed.
func (t *turn) repair(ctx context.Context) bool {
	rec := t.rec
	d := &rec.Found[0]
	if d.Odd != 0 && !slices.Contains(t.voters, d.Odd) {
		return t.resolved()
	}
	t.pause()
	o, err := t.compare(ctx, partition.PartOf{From: d.From, To: d.To, Limit: slack * t.s.partBytes()})
	if err != nil {
		return false
	}
	t.read += o.bytes
	right := o.right(len(t.voters), rec.Keep) // the pass has proven who is good, and copies of those count
	if d.Odd == 0 {
		right = o.proven(len(t.voters), rec)
	}
	switch {
	case right == nil:
		return false
	case d.Odd == 0 && !o.differs() && len(o.absent) == 0, slices.Contains(right, d.Odd):
		return t.resolved()
	case d.Odd == 0 && !o.differs(), d.Odd != 0 && o.answers[d.Odd] == nil:
		return false // it is away, or is being rebuilt
	case d.Odd == 0, rec.Missing != "" && len(rec.Good) == 0 && len(o.absent) == 0:
		// A voter that was missing is back. Only a whole pass can tell who is good.
		rec.begin(t.voters, rec.Asked, time.Now())
		return true
	}
	return t.replace(ctx, d, o.answers[d.Odd].Instance, common(rec.Good, right))
}

// resolved drops the first difference. After the last one a new pass begins: a difference also ends
// when a client overwrites its key, and the replica may have others.
func (t *turn) resolved() bool {
	d := t.rec.Found[0]
	t.s.opts.Logger.Info("a difference between replicas is gone", "partition", t.Name(), "where", d.Where)
	t.pauses, t.notBefore = 0, time.Time{}
	if t.rec.Found = t.rec.Found[1:]; len(t.rec.Found) == 0 {
		t.rec.begin(t.voters, t.rec.Asked, time.Now())
	}
	return true
}

// replace has an odd replica rebuilt if this one is good. Otherwise it makes a good one the leader,
// which goes on from the record.
func (t *turn) replace(ctx context.Context, d *difference, instance string, good []meta.NodeID) bool {
	log := t.s.opts.Logger.With("partition", t.Name())
	if slices.Contains(good, t.s.opts.Node) {
		err := t.call(ctx, d.Odd, &request{Rebuild: &rebuildRequest{Term: t.term, Instance: instance}}, new(struct{}))
		if err != nil {
			log.Warn("a replica that differs wasn't rebuilt", "node", uint64(d.Odd), "error", err)
			return false
		}
		log.Warn("a replica that differs is rebuilt from this one", "node", uint64(d.Odd))
		rebuilt := d.ScrubDifference
		rebuilt.Time = time.Now()
		t.rec.Rebuilt = &rebuilt
		return true
	}
	if len(good) > 0 {
		to := good[t.pauses%len(good)]
		t.exchange(ctx)
		ctx, cancel := context.WithTimeout(ctx, handOverWithin)
		defer cancel()
		if err := t.HandOver(ctx, t.replicas[to]); err != nil {
			log.Warn("a good replica didn't take the leadership for a repair", "node", uint64(to), "error", err)
		}
	}
	return false
}
