// Package serve is the receiving side between two clusters: the gRPC services Replay and Conflicts
// of a data node.
//
// Model. A Directory knows the cluster's topology, and a Target is this node's replica of a
// partition. The server receives a call's data, checks and decodes it, and passes it to the leading
// replica. It adds to each refusal the detail (cdc/client/problem) that tells the caller how to react.
// The replica decides who leads, whether there is a gap, and how a change is applied.
//
// Invariants:
//
//  1. Memory is bounded whatever a caller does. A call reserves the memory for its range or chunk
//     (compressed, decompressed and decoded) from one budget before it allocates, by the sizes in
//     the header. If the parts don't match those sizes, the call ends. If the memory isn't free
//     soon, the answer is OVERLOAD.
//  2. Sizes are checked before anything is allocated for them. A range is decompressed only up to
//     the size in its header.
//  3. A stream that goes silent or takes too long is ended, and its memory is released.
//  4. A replica gets only complete, well-formed ranges and chunks whose versions have cluster
//     names.
//  5. If a call's outcome is unknown, the answer never says that it was refused.
//  6. ApplyMany applies and answers its requests in order, and applies none after a failure.
//
// Concurrency: all methods of a Server may be called from any goroutine. The buffers of a call are
// never reused, because a replica that was told to stop may still read them. Only the budget is
// returned when the call ends.
//
// Cost: a range that comes in one part is used in gRPC's own buffer. Several parts are copied once,
// into a buffer of the final size. Decoded keys and values point into that buffer.
package serve
