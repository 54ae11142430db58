// Package compare serves digests of a partition's keys, so that a tool finds the differences
// between two clusters while it reads little more than these.
//
// Model. The tool divides the keys into ranges, and the server divides the keys of a range into
// buckets by hash. The digests of a bucket are added up over all partitions of a cluster. If they
// differ between two clusters, the tool asks for the bucket's keys with their digests, and then for
// the state of the keys that differ.
//
// Invariants:
//
//  1. Each answer is about one state of a partition that its leader had applied during the call.
//  2. Digests depend neither on the partition nor on the cluster, if watermark and wall are equal.
//
// Concurrency: a Server may be used from any goroutine. It answers a few calls at a time. Up to
// 4096 more wait, and it refuses further ones with problem.Overload. Cost: a call reads its range
// once. It uses 16 bytes a bucket, and some 100 bytes for each key that it returns.
package compare
