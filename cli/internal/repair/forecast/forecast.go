// Package forecast works out what a link would do to the keys of its target, and changes nothing.
//
// Model. It copies a key's rows from the target, and lets package conflict decide on that copy, as the target's
// leader would. Log does so with the source's unsent mutations, and FullSync with the source's rows. An Effect is the
// difference between the copy before and afterwards. So this package has no conflict rule of its own.
//
// An Effect describes the key at the moment when it was read. Memory grows with the largest key.
package forecast

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/conflict"
)

// Link is one database of two clusters. It is for one goroutine.
type Link struct {
	source, target *contents.Live
	since          int64
	reach          *contents.Reach // of the target
	policy         conflict.Policy
	// names numbers the clusters for all copies. Each partition has its own numbers.
	names event.Names
}

// The numbers of the two clusters in Link.names.
const (
	sourceNumber event.ClusterNumber = 1
	targetNumber event.ClusterNumber = 2
)

// Open returns a Link. since is a time (ns) before the first write of the target's clients.
func Open(ctx context.Context, source, target *contents.Live, since int64) (*Link, error) {
	top, err := target.Peer.Topology(ctx, target.Namespace)
	if err != nil {
		return nil, err
	}
	l := &Link{source: source, target: target, since: since, policy: conflict.PolicyDefault}
	l.names = event.Names{"", source.Cluster(), target.Cluster()}
	if l.reach, err = target.Reach(ctx); err != nil {
		return nil, err
	}
	if top.ConflictPolicy == meta.ConflictElement {
		l.policy = conflict.PolicyElement
	}
	return l, nil
}

// NeedsFullSync reports whether the link will send rows, even if the source's log has all unsent writes.
func (l *Link) NeedsFullSync() bool {
	for stream, at := range l.reach.Times {
		if stream.Cluster == l.source.Cluster() && (at == 0 || at < l.reach.Watermark(stream.To)) {
			return true
		}
	}
	return !l.reach.Knows(l.source.Cluster())
}

// byClients reports whether a write was made after the source had stopped being the primary, and not in it.
func (l *Link) byClients(v event.Version) bool {
	return v.Cluster != 0 && v.Cluster != sourceNumber && v.Time >= l.since
}

// translate gives a key's rows the Link's cluster numbers.
func (l *Link) translate(k *contents.KeyRows) {
	for i := range k.Rows {
		conflict.Translate(&k.Rows[i], k.Base.Names, &l.names)
	}
}

// each lets deliver change a copy of each key, and returns the effects in any order.
func (l *Link) each(ctx context.Context, keys [][]byte, deliver func(*trial) error) (all []*Effect, err error) {
	err = l.target.Rows(ctx, keys, func(k *contents.KeyRows) error {
		l.translate(k)
		t := &trial{key: keyOf(k.Rows), effect: &Effect{Key: k.Key}, base: k.Base, env: conflict.Env{
			Names: l.names, Self: targetNumber, Origin: event.Origin{Cluster: sourceNumber}, Policy: l.policy,
			Generation: uint64(max(k.Base.Time, time.Now().UnixNano())),
		}}
		before := t.key.clone()
		if err := deliver(t); err != nil {
			return err
		}
		t.effect.compare(before, t.key, time.Now().UnixMilli(), l.byClients)
		if forgotten := l.reach.Forgotten(k.Key); l.reach.Replicates && forgotten >= l.since && t.effect.Changes {
			t.effect.Loses = t.effect.Loses || t.key.mayRevive(before, forgotten)
		}
		all = append(all, t.effect)
		return nil
	})
	return all, err
}

// trial is the delivery to one copy.
type trial struct {
	key    *key
	base   *feed.SnapshotBase // of the target's partition
	env    conflict.Env
	effect *Effect
}

// apply makes the changes of a decision.
func (t *trial) apply(emitted []event.Mutation) {
	for i := range emitted {
		t.key.apply(&emitted[i])
		t.effect.Touches = true
		t.env.Generation++
	}
}

// note records the outcome for a register. builds says that the write may have built on the register's value.
func (t *trial) note(m *event.Mutation, o *conflict.Outcome, builds bool) {
	switch {
	case o.Action == conflict.Diverge:
		t.effect.Touches, t.effect.Diverges = true, true
	case !builds || !o.Logged() || o.Register == conflict.RegisterExpiry:
	case m.Op.WritesString():
		t.effect.Uncombined = fmt.Sprintf("%.64q", m.Value)
	case o.Register == conflict.RegisterElement && o.Element < len(m.Elements):
		e := &m.Elements[o.Element]
		if t.effect.Uncombined = fmt.Sprintf("%.64q %.64q", e.Sub, e.Value); m.Type == event.TypeZSet {
			t.effect.Uncombined = fmt.Sprintf("%.64q %g", e.Sub, e.Score)
		}
	}
}
