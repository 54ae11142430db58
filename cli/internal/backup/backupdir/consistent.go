package backupdir

import (
	"fmt"

	"github.com/zankv/zankv/backupfmt"
)

// checkCounts returns an error if a manifest contradicts itself. It has no checksum, but it counts its keys
// both by partition and by file. Backups that were converted from other formats have no cuts.
func checkCounts(m *backupfmt.Manifest) error {
	if m.Partitions == 0 || len(m.Cuts) == 0 && m.Archive == nil {
		return nil
	}
	keys, partitions := int64(0), map[uint32]bool{}
	for _, c := range m.Cuts {
		if keys += c.Keys; int(c.Partition) < m.Partitions {
			partitions[c.Partition] = true
		}
	}
	switch {
	case len(m.Cuts) != m.Partitions || len(partitions) != m.Partitions:
		return fmt.Errorf("want one position for each of its %d partitions", m.Partitions)
	case keys != m.Keys():
		return fmt.Errorf("its partitions had %d keys, but its files have %d", keys, m.Keys())
	}
	return nil
}
