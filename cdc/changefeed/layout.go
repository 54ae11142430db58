package changefeed

import "fmt"

// OnGrowth says what becomes of a Kafka topic of changes when its namespace grows. The names are also used on the
// command line. An empty OnGrowth means that nobody has chosen, which is an obstacle to a growth.
type OnGrowth string

const (
	// KeepPartitions leaves each key in its Kafka partition. The new partitions of the namespace share that of
	// their ancestor, and write no snapshot.
	KeepPartitions OnGrowth = "keep"
	// AddPartitions gives each partition of the namespace a Kafka partition, where it begins with a snapshot.
	AddPartitions OnGrowth = "add"
)

// KeepsPartitions reports whether each key's records stay in their partition of a Kafka topic when the namespace grows.
// In another one, a reader could apply an old record after a newer one.
func (s *Spec) KeepsPartitions() bool {
	return s.Keyed() && (s.Records == States && s.Partitioner != Murmur2 || s.OnGrowth == KeepPartitions)
}

// TakesOnGrowth reports whether the sink is a Kafka topic of changes.
func (s *Spec) TakesOnGrowth() bool { return s.Keyed() && s.Records != States && !s.IsLink() }

func (s *Spec) validateLayout() error {
	switch {
	case s.OnGrowth != "" && s.OnGrowth != KeepPartitions && s.OnGrowth != AddPartitions:
		return fmt.Errorf("changefeed %s: on a growth: %.40q: want %s or %s",
			s.ID, s.OnGrowth, KeepPartitions, AddPartitions)
	case s.OnGrowth != "" && !s.TakesOnGrowth():
		return fmt.Errorf("changefeed %s: --on-growth is for Kafka topics of changes only", s.ID)
	case len(s.Layout) > 0 && !s.KeepsPartitions():
		return fmt.Errorf("changefeed %s: only a Kafka topic that keeps its partitions has a layout", s.ID)
	}
	return nil
}
