package event

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"
)

// LogStart is before the first event of every log. A consumer that has read nothing stands there,
// because the zero position removes a consumer.
var LogStart = Position{Term: 1, Index: 1}

// Consumer is a registered consumer of a partition. It says how close the consumer is to losing its
// position in the log of the replica that computed it. Sizes and ages are only as exact as the
// log's own bookkeeping: see feed.proto.
//
// A new figure needs a field here, its name in JSON, and a field in feed.proto with its conversion
// in feedpb. partition.Replica.Holding computes it.
type Consumer struct {
	ID       string
	Position Position // the consumer has read everything up to it
	History  History  // history of Position; zero if the server didn't name it
	// LagEntries is the number of entries from the position to the last event, and LagBytes the
	// size of all entries after the position. Lag is the age of the oldest of them. All are 0 if
	// the consumer has read every event.
	LagEntries uint64
	LagBytes   uint64
	Lag        time.Duration
	// The consumer loses its position when one of three limits is reached: HeadroomBytes written to
	// the partition, Headroom of time passed, or HeadroomDisk bytes written to the node's log by
	// all partitions. A value of 0 or less means at the log's next check. It checks every 5 s.
	HeadroomBytes int64
	Headroom      time.Duration
	HeadroomDisk  int64 // -1: the log has no disk limit
	// TimeLeft is how long the consumer keeps its position if it reads nothing more, and writes
	// continue at their present rate. It is at most Headroom.
	TimeLeft time.Duration
	// Lost means that events after the position are gone from that replica's log. The consumer
	// holds nothing back until it is moved forward. Another replica may still have the events:
	// reading tells.
	Lost bool
}

// JSON returns a JSON object with the given members, each a name and a value, and then the figures.
// Durations are in seconds. An unknown history is left out.
func (c *Consumer) JSON(members ...any) json.RawMessage {
	members = append(members, "id", c.ID, "position", c.Position)
	if c.History != 0 {
		members = append(members, "history", c.History)
	}
	members = append(members, "lag_entries", c.LagEntries, "lag_bytes", c.LagBytes, "lag_seconds", c.Lag.Seconds(),
		"headroom_bytes", c.HeadroomBytes, "headroom_seconds", c.Headroom.Seconds(), "headroom_disk_bytes", c.HeadroomDisk,
		"lost", c.Lost, "seconds_left", c.TimeLeft.Seconds())
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // the encoder that the object is handed to decides
	separator := byte('{')
	for member := range slices.Chunk(members, 2) {
		b.WriteByte(separator)
		_ = e.Encode(member[0]) // plain values can be encoded, and a Buffer takes everything
		b.WriteByte(':')
		_ = e.Encode(member[1])
		separator = ','
	}
	b.WriteByte('}')
	return b.Bytes()
}
