// Package canvass gets a cluster's answer from a list of addresses, of which some may be sick. It serves the clients
// of data nodes and of placement drivers.
//
// Model. An address may be silent, lead to a process that is cut off from its cluster or from etcd, or lead to
// another cluster. "No leader" and "etcd is away" describe only the process that says so. An answer is firm if it is
// complete and its speaker has no doubt (direct.Speaker).
//
// Invariants:
//
//  1. The order of the addresses doesn't decide the cluster. It is the one that most of the answering addresses lead
//     to, and it never changes afterwards. A tie is an error.
//  2. An answer that isn't firm stands only when all addresses have been asked, and none has given a firm one.
//  3. A silent address delays a question by askNextAfter, and the next question not at all.
//
// Cost. A list of several addresses begins with one question to each, all at once. After that, a healthy process
// that answers within askNextAfter is the only one that is asked.
//
// Concurrency: a List may be used from any goroutine. No goroutine outlives a call.
package canvass
