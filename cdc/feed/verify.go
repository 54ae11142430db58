package feed

import (
	"fmt"
	"hash/crc32"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// incoming holds the received events that weren't returned yet. A batch is checked as a whole
// before its first event is returned, because the server's chain is that after its last event.
type incoming struct {
	// stamp is the stamp of the last returned event.
	stamp event.Stamp
	names event.Names

	records  []byte
	chains   []event.Chain // the chain after each record
	returned int           // number of records that were returned

	ev      event.Event
	scratch event.Scratch
}

// begin starts a stream with the position and chain that the server gives for the event before its
// first one.
func (in *incoming) begin(b *feedpb.Base) error {
	in.stamp = event.Stamp{Cluster: b.Cluster, Namespace: b.Namespace, Partition: b.Partition, History: event.History(b.History), Position: b.Prev.Event()}
	if copy(in.stamp.Chain[:], b.PrevChain) != len(in.stamp.Chain) {
		return fmt.Errorf("feed: the stream begins with a chain of %d bytes, want %d", len(b.PrevChain), len(in.stamp.Chain))
	}
	in.names = append(in.names[:0], b.Names...)
	in.records, in.chains, in.returned = nil, in.chains[:0], 0
	return nil
}

// left reports whether there are checked events that weren't returned yet.
func (in *incoming) left() bool { return in.returned < len(in.chains) }

// check accepts a batch if all its records are right.
func (in *incoming) check(b *feedpb.Batch) (err error) {
	if b.Records, err = expand(b.Records, b.PlainSize); err != nil {
		return in.refuse(fmt.Errorf("feed: the events after %s: the content was altered: %w", in.stamp.Position, err))
	}
	summed := len(b.Chain) == 0 && b.Checksum != nil
	if summed && checksum(b.Records) != *b.Checksum {
		return in.refuse(fmt.Errorf("feed: the events after %s have another checksum than on the server: the "+
			"content was altered", in.stamp.Position))
	}
	in.records, in.chains, in.returned = b.Records, in.chains[:0], 0
	if len(b.Names) > 0 {
		in.names = append(in.names[:0], b.Names...)
	}
	st := in.stamp
	for rest := b.Records; len(rest) > 0; {
		position, prev, data, more, err := parseRecord(rest)
		if err != nil {
			return in.refuse(err)
		}
		// Entries that are no events leave holes between the positions. So only this link shows a
		// missing event.
		if prev != st.Position {
			return in.refuse(fmt.Errorf("feed: a gap: event %s names %s as the one before it, but %s came before", position, prev, st.Position))
		}
		if position.Compare(prev) <= 0 {
			return in.refuse(fmt.Errorf("feed: out of order: event %s after %s", position, prev))
		}
		if err := event.Decode(data, &in.ev); err != nil {
			return in.refuse(fmt.Errorf("feed: event %s: %w", position, err))
		}
		if !in.ev.InFeed(position.Term) {
			return in.refuse(fmt.Errorf("feed: entry %s is no event: evaluated in term %d, %d mutations", position, in.ev.Term, len(in.ev.Mutations)))
		}
		in.names = in.names.Add(in.ev.Clusters)
		st.Prev, st.PrevChain, st.Position = st.Position, st.Chain, position
		st.Chain = event.NextChain(st.PrevChain, &st, &in.ev, in.names, &in.scratch)
		in.chains = append(in.chains, st.Chain)
		rest = more
	}
	if !summed && string(b.Chain) != string(st.Chain[:]) || int(b.Count) != len(in.chains) {
		return in.refuse(fmt.Errorf("feed: %d events up to %s give chain %s; the server has %d and chain %x: the content was altered",
			len(in.chains), st.Position, st.Chain, b.Count, b.Chain))
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(records []byte) uint32 { return crc32.Checksum(records, castagnoli) }

func (in *incoming) refuse(err error) error {
	// None of the batch is returned: only the chain at its end vouches for its first events.
	in.chains = in.chains[:0]
	return err
}

// advance moves to the next checked event. ev and stamp then describe it.
func (in *incoming) advance() {
	position, prev, data, rest, err := parseRecord(in.records)
	if err == nil {
		err = event.Decode(data, &in.ev)
	}
	if err != nil {
		panic(fmt.Sprintf("feed: event %s was read before, and now: %v", position, err))
	}
	in.records = rest
	in.stamp.Prev, in.stamp.PrevChain = prev, in.stamp.Chain
	in.stamp.Position, in.stamp.Chain = position, in.chains[in.returned]
	in.returned++
}
