package meta

import "testing"

// BenchmarkViewLeader changes one leader in a cluster of ten namespaces with the maximum number of
// partitions.
func BenchmarkViewLeader(b *testing.B) {
	builder := NewBuilder()
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"} {
		ns := testNamespace(name)
		ns.Partitions = MaxPartitions
		builder.SetNamespace(name, ns)
		for i := range MaxPartitions {
			id := PartitionID{name, i}
			builder.SetPlacement(id, &Placement{Partition: id})
		}
	}
	builder.View(1)
	term := uint64(0)
	for b.Loop() {
		term++
		id := PartitionID{"e", int(term) % MaxPartitions}
		builder.SetLeader(id, &Leader{Partition: id, Node: 1, Term: term}, 0)
		if _, errs := builder.View(int64(term)); len(errs) > 0 {
			b.Fatal(errs)
		}
	}
	b.ReportAllocs()
}
