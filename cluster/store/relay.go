package store

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// Origin says how far the changes that one cluster made are in a partition.
type Origin struct {
	Cluster string
	// Time is the cluster's watermark (ns): all changes that it made up to then are in, except those
	// in Gap. It is 0 until the first full sync is complete.
	Time int64
	Gap  event.Gap
	// Via lists the clusters that relay the changes on the shortest way, the nearest one last.
	Via []string
	// Gone: no more changes of the cluster are expected.
	Gone bool
}

// Has reports whether the change that the cluster made at a time is in.
func (o *Origin) Has(time int64) bool { return time <= o.Time && !o.Gap.Has(time) }

// Skip records that a sender relayed changes of another sender, and that they were skipped here.
type Skip struct {
	// Cluster and Partition name the other sender. All skipped changes are here when its Time has
	// reached this one.
	Cluster   string
	Partition uint32
	Time      int64
	// Synced: some of the changes come from a full sync, so any cluster may have made them.
	Synced bool
}

// Relay describes the changes of third clusters that a sender passes on.
type Relay struct {
	// Checked is the sender's Time when the row was written. If they differ, an earlier release
	// has moved the checkpoint, without a record of what it skipped.
	Checked int64
	// Reports: the sender's ranges list its origins. AsOf is its clock at the last list.
	Reports bool
	AsOf    int64
	// Origins says how far each third cluster's changes have come through this sender. Via lacks
	// the sender's own cluster.
	Origins []Origin
	Skips   []Skip
}

// The row of kind OwnRelay has the id of the OwnSender row that it extends. The row without an id
// has the origins that were known when a sender was last forgotten. The value, in the terms of the
// OwnSenderHistory row, where a *flag* is 00 or 01:
//
//	offset  size
//	0       1     format, 01
//	1             checked, time; reports, flag; as of, time
//	              number of origins, uvarint, and for each: cluster, text; time; gap; gone, flag;
//	              number of relays, uvarint, and each one's id, text
//	              number of skips, uvarint, and for each: cluster, text; partition, uvarint; time;
//	              synced, flag
const relayFormat = 0x01

// RelayChange returns the change that writes a sender's OwnRelay row, or removes it if r is nil.
func RelayChange(id SenderID, r *Relay) event.OwnChange {
	o := event.OwnChange{Kind: event.OwnRelay, ID: SenderKey(id)}
	if r != nil {
		o.Value = appendRelay(r)
	}
	return o
}

// ForgottenChange returns the change that stores the origins that outlast forgotten senders.
func ForgottenChange(origins []Origin) event.OwnChange {
	o := event.OwnChange{Kind: event.OwnRelay}
	if len(origins) > 0 {
		o.Value = appendRelay(&Relay{Origins: origins})
	}
	return o
}

// Forgotten returns the origins of the last ForgottenChange.
func (s *Store) Forgotten() ([]Origin, error) {
	r, err := readRelay(s.engine, nil)
	return r.Origins, err
}

func appendRelay(r *Relay) []byte {
	dst := appendFlag(binary.AppendVarint([]byte{relayFormat}, r.Checked), r.Reports)
	dst = binary.AppendUvarint(binary.AppendVarint(dst, r.AsOf), uint64(len(r.Origins)))
	for i := range r.Origins {
		o := &r.Origins[i]
		dst = appendGap(binary.AppendVarint(appendString(dst, o.Cluster), o.Time), o.Gap)
		dst = binary.AppendUvarint(appendFlag(dst, o.Gone), uint64(len(o.Via)))
		for _, cluster := range o.Via {
			dst = appendString(dst, cluster)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Skips)))
	for _, s := range r.Skips {
		dst = binary.AppendUvarint(appendString(dst, s.Cluster), uint64(s.Partition))
		dst = appendFlag(binary.AppendVarint(dst, s.Time), s.Synced)
	}
	return dst
}

func appendFlag(dst []byte, set bool) []byte {
	if set {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// readRelay reads an OwnRelay row. An absent row is the zero Relay.
func readRelay(from engine.Reader, id []byte) (r Relay, err error) {
	row, ok, err := from.Get(nil, appendOwnKey(nil, event.OwnRelay, id))
	if err != nil || !ok {
		return r, err
	}
	if err := checkRow("relay", row, 2); err != nil {
		return r, err
	}
	f := rowDecoder{p: row[1:]}
	r.Checked, r.Reports, r.AsOf = f.varint(), f.uvarint() == 1, f.varint()
	for range f.number() {
		o := Origin{Cluster: string(f.lengthPrefixed()), Time: f.varint(), Gap: f.gap(), Gone: f.uvarint() == 1}
		for range f.number() {
			o.Via = append(o.Via, string(f.lengthPrefixed()))
		}
		r.Origins = append(r.Origins, o)
	}
	for range f.number() {
		s := Skip{Cluster: string(f.lengthPrefixed()), Partition: f.uint32(), Time: f.varint()}
		s.Synced = f.uvarint() == 1
		r.Skips = append(r.Skips, s)
	}
	if f.bad || len(f.p) != 0 {
		return Relay{}, corruptf("relay row of %d bytes: % x", len(row), row[:min(len(row), 64)])
	}
	return r, nil
}
