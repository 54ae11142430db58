package drills

import (
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store"
)

// blunder gives the primary unsent writes that could harm the standby's later clients. It may write so much
// afterwards that the log can lose them.
func (d *drill) blunder() {
	for range 4 {
		pass(20 * time.Millisecond)
		pick(d, d.shorten, d.shorten, d.rename)(pick(d, d.counter(), pick(d, d.names()...)))
	}
	if pass(20 * time.Millisecond); d.oneIn(3) {
		d.flush(d.rng.IntN(d.databases), pick(d, "", "session:", "counter:", "queue:"))
		d.work(10)
	}
	if d.padded = d.topic == "" && d.oneIn(3); d.padded {
		d.pad(d.primary)
	}
}

// record gives an unsent write to the model.
func (d *drill) record(n name, change func(*state)) {
	s := d.keys[n]
	s.written = d.next()
	change(&s)
	d.keys[n], d.trail[n] = s, append(d.trail[n], s)
}

// issue sends a command to a database of the primary.
func (d *drill) issue(db int, args ...any) {
	d.tell("%s, database %d: %v", d.primary, db, args)
	d.must(d.primary.clients[db].Do(d.ctx, args...).Err())
}

// shorten lets a key expire soon.
func (d *drill) shorten(n name) {
	if at := time.Now().Add(pick(d, briefLife, shortLife)).UnixMilli(); !n.ordered() && d.keys[n].exists() {
		d.issue(n.db, "pexpireat", n.key, at)
		d.record(n, func(s *state) { s.expire(at) })
	}
}

// rename moves a key over another one of its table and partition.
func (d *drill) rename(from name) {
	cut := store.Partitioning{Hash: meta.HashCRC16, Partitions: uint32(d.primary.Partitions)}
	for _, to := range d.names() {
		if to != from && to.db == from.db && to.table() == from.table() && !from.ordered() && d.keys[from].exists() &&
			cut.PartitionOf([]byte(to.key)) == cut.PartitionOf([]byte(from.key)) {
			d.issue(from.db, "rename", from.key, to.key)
			d.record(to, func(s *state) { *s = d.keys[from].rewritten(s.written) })
			d.record(from, (*state).remove)
		}
	}
}

// flush deletes the keys with a prefix, which may be empty.
func (d *drill) flush(db int, prefix string) {
	if prefix == "" {
		d.issue(db, "flushdb")
	} else {
		d.issue(db, "delprefix", prefix)
	}
	for _, n := range d.names() {
		s := d.keys[n]
		stored := s.exists() || len(s.fields) > 0 && s.written != d.shared[n].written // unsent, and expired
		if n.db == db && strings.HasPrefix(n.key, prefix) && stored {
			d.record(n, (*state).remove)
		}
	}
}
