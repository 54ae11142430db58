package testkit

// EmptyDisk is a node's Options.DiskSpace for tests. The machine's own disk may be nearly full. A node
// would warn of that, and a placement driver would move no replica to it.
func EmptyDisk(string) (free, size uint64) { return 1 << 40, 1 << 40 }
