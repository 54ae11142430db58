package resp

import "github.com/zankv/zankv/cluster/store"

// partition returns the partition of a logical key.
func (ns *Namespace) partition(key []byte) int { return int(ns.cut().PartitionOf(key)) }

// partitionsOf returns the partitions in [first, end) that may have keys with a prefix.
func (ns *Namespace) partitionsOf(prefix []byte) (first, end int) {
	if p, ok := ns.cut().PartitionOfPrefix(prefix); ok {
		return int(p), int(p) + 1
	}
	return 0, ns.Partitions
}

func (ns *Namespace) cut() store.Partitioning {
	return store.Partitioning{Hash: ns.Hash, Partitions: uint32(ns.Partitions)}
}

// keySlot returns a key's Redis Cluster slot.
func keySlot(key []byte) int { return int(store.Slot(key)) }

// slotPartition returns the partition of a slot.
func slotPartition(ns *Namespace, slot int) int {
	return int(store.PartitionOfSlot(uint16(slot), uint32(ns.Partitions)))
}

// slotRange returns the first and the last slot of a partition: those with slot·P/16384 =
// partition.
func slotRange(ns *Namespace, partition int) (first, last int) {
	begin := func(p int) int { return (p*store.Slots + ns.Partitions - 1) / ns.Partitions }
	return begin(partition), begin(partition+1) - 1
}
