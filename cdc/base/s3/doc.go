// Package s3 stores files as objects in a bucket of Amazon S3 or a compatible server.
//
// A location is written as a URI (Parse):
//
//	s3://BUCKET/PREFIX?endpoint=https://minio.example:9000&region=eu-west-1&path-style=true
//
// A URI never has credentials, because lists and logs show it. newLogin says where they come from.
// All buckets of a process share one login.
//
// Objects appear as a whole or not at all, and nobody appends to them or renames them. Create
// writes one only if there is none of that name. That is the only means against a second writer.
//
// Every upload has a checksum that the server compares with the content. Requests that fail because
// of the network or a busy server are repeated with growing pauses. A read that breaks off
// continues where it was, and fails if the object was replaced meanwhile.
//
// A request also fails, and is repeated a few times, if the server neither takes nor sends a byte for
// a minute. There is no limit on the duration of a transfer, or on the pauses of its caller.
//
// The client library is minio-go. It needs a tenth of the modules of Amazon's own, and it is made
// for other servers, too. Nothing else imports it.
//
// Concurrency: a Bucket is for any goroutine, an Object for one.
package s3
