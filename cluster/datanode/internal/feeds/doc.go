// Package feeds serves a node's change stream: to subscribers over gRPC, to Redis clients and replicas,
// and to the changefeeds that the node runs.
//
// A changefeed's partition is read from the node's own replica as long as that replica can serve it.
// Before RunChangefeeds returns, the partition is flushed, saved and released.
package feeds
