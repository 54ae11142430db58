// Package viakafka carries a cluster's log and snapshots through Kafka, to clusters that have no
// route to it.
//
// Model. A Producer is the sink of the source's changefeeds. A Consumer stands in for the source in
// a target's data centre: it is the changefeed.Source and the replay.Confirmer of changefeeds that
// write with package replay. So conflicts, checkpoints and exactly-once delivery are those of a
// direct link.
//
//	source ─▶ Producer ─▶ TOPIC            catalog, libraries ─▶ Consumer ─▶ target
//	                   ─▶ TOPIC.log.NS     events, moments    ─▶
//	                   ─▶ TOPIC.state.NS   snapshots          ─▶
//	                   ◀─ TOPIC.acks       times, requests    ◀─
//
// Invariants:
//
//  1. Each frame of a log names the event before it. A stream delivers a frame only if it has
//     delivered that event, and no event twice. So repeated, late and lost records can cost a full
//     sync, but never a change.
//  2. A target's checkpoint decides where it reads. Nobody stores an offset.
//  3. A log's topic holds one history of one cluster. A producer appends to no other.
//  4. The source has registered a target before it takes that target's snapshot. It is told what
//     the target has applied, not what Kafka has stored.
//  5. A snapshot ends only if all frames of one writer came, in order.
//  6. A consumer applies the log without the source, the producer and the right to write.
//
// Crash safety. Neither end has state of its own. The commit point of a change is the target's
// event that moves its checkpoint.
//
// The format is drawn in record.go and items.go. DESIGN.md gives the reasons.
package viakafka
