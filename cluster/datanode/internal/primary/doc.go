// Package primary tells clients which node of which cluster takes a namespace's writes.
//
// # Model
//
// A node watches each namespace that has a Sentinel port here, or peers in other clusters. It asks a leader
// for the namespace's role, and asks GET /primary of a few nodes of its own cluster and of all peers. From the
// answers it names one node, the master. While its own cluster is open that is a live node there, and
// otherwise the node that the open peer names.
//
// # Invariants
//
//  1. The master changes only if its node dies, is slow, is outside leader_dcs or can't reach a leader, or if its
//     cluster closes. Without forwarding it follows the leader.
//  2. Nodes that reach each other name the same master. Some clients ask a random Sentinel every second, and
//     drop their connections whenever the answer differs.
//  3. A node that hears of a sole primary with a higher generation refuses writes at once, and until all
//     partitions are closed. A partition that was opened later stays open, so old news do no harm.
//  4. A node that starts takes no write before a peer has answered, or askFor has passed.
//  5. Clients of a cluster that closes are disconnected when the new master is known, or after dismissAfter.
//     The front end disconnects those that come later if they write, publish or subscribe.
//  6. After a stall, a start, or the return of a partition's quorum, the leaders hold clients' writes until each
//     peer has answered or failed a probe that began afterwards, for at most holdFor. If an answer fences the
//     namespace, they refuse the writes. A namespace without peers never waits.
//
// There is no lease, because two clusters can't tell a cut from a death. A primary that reaches no peer stays open.
//
// # Cost
//
// A watched namespace costs each node four requests a second to a leader, and five to each of about three
// nodes and to each peer. While no master is known, it is 2.5 times as many. With peers, a leader reads the clock
// once for each lane, and twice for each batch.
package primary
