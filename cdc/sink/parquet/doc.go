// Package parquet writes changefeeds into a bucket as Parquet files, for query engines.
//
// Model. Each partition has a folder, <namespace>-<partition>, whose files are numbered from 1 without
// a gap. Each batch becomes the next file, with a row for each line. Files are never changed or merged,
// so an engine may read them at any time and gets each line once.
//
// Invariants:
//
//  1. A file is written only if there is none of its number (s3.Bucket.Create). So of two owners that
//     continue the same file, one fails, and reads the end again.
//  2. A new owner begins with a file without rows, which takes the number that the old one would write
//     next.
//  3. Each file's metadata has its owner's epoch, and the number of the last file with rows. So a
//     takeover lists the folder and reads two files at most.
//
// The commit point of a batch is the end of its upload. If the answer is lost, the next takeover finds
// the file.
//
// Concurrency: a Sink is for any goroutine.
//
// Cost: a line is parsed once. While it is written, a file takes about three times its batch in memory.
package parquet
