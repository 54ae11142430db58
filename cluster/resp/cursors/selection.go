package cursors

// Selection has a bit for each partition. The nil Selection has all partitions.
type Selection []byte

// None returns an empty Selection among so many partitions.
func None(partitions int) Selection { return make(Selection, (partitions+7)/8) }

// Add selects a partition.
func (s Selection) Add(partition int) { s[partition/8] |= 1 << (partition % 8) }

// Has reports whether a partition is selected.
func (s Selection) Has(partition int) bool { return s == nil || s[partition/8]&(1<<(partition%8)) != 0 }
