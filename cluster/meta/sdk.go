package meta

// ZanKV's SDK asks the placement driver for each partition's leader. It routes a key by murmur3. It
// sends a table scan to every node that it was told is a leader, and joins the answers. So either
// the driver shows it one partition, or only one of the leaders answers a scan.

// SDKKnowsLeaders reports whether the placement driver tells the SDK the true leaders. Without
// forwarding, one node can't stand for the others.
func (n *Namespace) SDKKnowsLeaders() bool { return n.SDKRouting || !n.Forward }

// ImplyHash sets the partition hash that the other settings of a new namespace need. Call it if the
// user has named no hash.
func (n *Namespace) ImplyHash() {
	if n.SDKRouting {
		n.PartitionHash = HashMurmur3
	}
}

// Scanner returns the announcement of the node that answers the SDK's table scans if the SDK knows
// the leaders. It is the oldest announcement of a live node; its Node is 0 if there is none. That
// node is a leader in every view since then, so an SDK with an old view asks it, too.
func (v *View) Scanner(ns *NamespaceView) (scanner Leader) {
	var oldest int64
	for i := range ns.Partitions {
		p := &ns.Partitions[i]
		if n := v.Nodes[p.Leader.Node]; n != nil && n.Live && (scanner.Node == 0 || p.Announced < oldest) {
			scanner, oldest = p.Leader, p.Announced
		}
	}
	return scanner
}
