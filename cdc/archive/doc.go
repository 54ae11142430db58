// Package archive stores a changefeed's stream in files, or in objects of a bucket, and reads it
// back.
//
// Model. Each partition has a folder, <namespace>-<partition>, with segments. A segment is a file
// of lines, exactly as `zankv-cdc tail --format json` prints them, or lines for filtered mutations,
// heartbeats and snapshots (see event.Line). The stream is the concatenation of the segments'
// content, with no headers or separators. One owner at a time appends to it (Sink, a
// message.Appender under message.Writer). A Reader returns the lines. For a changefeed that lost
// its place in the log, it returns whole events.
//
// A segment's name contains everything that its lines don't:
//
//	00000000000000001041-2.000000000007-000003.6-12-1048576.jsonl.zst
//	└───────┬──────────┘ │ └────┬─────┘ └─┬──┘ │ │  └──┬──┘ └───┬───┘
//	        index     term      epoch  number  │ │   bytes    form
//	        └ after ─────┘             previous┘ └ its number
//
//	after     the stream's position at the start of the segment (20 digits of index, then
//	          the term): of an event, a heartbeat or a snapshot, or "0-0" if unknown. The
//	          segment begins with the next event. A suffix s means that the segment begins
//	          within a snapshot. A suffix r means that the start was set by hand, so the
//	          segment may repeat earlier events or leave some out
//	epoch     the owner's, at least 12 digits
//	number    of the segment within the epoch, from 1, at least 6 digits
//	previous  epoch and number of the segment that this one continues, and how many bytes of
//	          that segment belong to the stream; "0-0-0" for the first
//	form      .jsonl, or .jsonl.zst: one zstd frame with checksum. bytes counts unpacked
//
// Every line ends with a line feed, and no line is longer than 512 MiB. An event never spans two
// segments; a snapshot may. Sorted by name, the stream's segments are in order, but there may be
// others between them that don't belong to the stream. The stream is found from its end. The newest
// segment is the one with the highest number of the highest epoch. Each segment names its
// predecessor, until one is missing because retention removed it. The newest segment counts up to
// its last line after which no event and no snapshot is incomplete. Files ending in .tmp are still
// being written.
//
// Invariants:
//
//  1. After an owner with a higher epoch has begun a segment, nothing that earlier owners write
//     gets into the stream, because no segment names it. There is no lock, and a stopped process
//     that wakes up does no harm.
//  2. Append returns after an fsync. What it acknowledged stays in the stream until retention
//     removes it.
//  3. Only one life of one owner appends to a segment, and nobody truncates or changes it. So the
//     bytes that a later segment's name refers to stay.
//  4. Less than 4 MiB of a segment are written and not yet synced.
//  5. The newest segment is never removed.
//
// Takeover (Sink.Open). The new owner lists the folder. It writes the newest segment's last 4 MiB
// over themselves and syncs them, because the old owner may have died before its sync. Then it
// finds the stream's end, creates its own segment and syncs the folder. That sync is the commit
// point. After a power failure, the last 4 MiB may contain anything, such as zeros or holes. So
// each event in them counts only if its chain proves it. The rest of the segment and the other
// segments aren't read. An incomplete event doesn't count: the next segment begins before it. The
// same holds for an incomplete snapshot.
//
// After a failed write or sync, the owner stops writing to the partition. A later sync of the same
// file might succeed without the pages that the failed one dropped. The next owner, in this process
// or another, rewrites the bytes that it can read and continues after them in its own segment.
//
// Old segments are packed and removed in the background, one at a time. To pack a segment, it is
// written to a .tmp file, which is synced and renamed. Then the folder is synced and the plain form
// removed. Segments of another owner's life are packed only when they are an hour old. Segments
// that branch off from the stream are removed at the same age. By then, any owner that was taking
// over has named the bytes that it relies on. If a segment is missing, the segments before it are
// cut off from the stream. They stay, unless keep-bytes or keep-age ask for the removal of old
// segments.
//
// Where to put the folder. All processes that may own the changefeed must see the same folder, on
// a shared file system with working exclusive creation and fsync. An owner writes nothing while the
// folder is missing, ends before the checkpoint, or has another history. With each batch it checks
// that its segment is still there. Only another URI or a checkpoint set by hand begins a new archive.
//
// In a bucket (s3://), objects can't be appended to, renamed or synced. So each batch becomes a
// segment, once every few seconds or some megabytes, and it is durable when the upload returns. The
// names have the offset at which the segment begins in the stream, instead of the bytes of the
// previous one:
//
//	00000000000000001041-2.000000000007-000003.6-12-at1048576.jsonl.zst
//
// Invariants 1, 2 and 5 hold there, too. A new owner's first segment is empty. Nobody can replace a
// segment, because it is written only if there is none of that name (s3.Bucket.Create). If the
// answer to an upload is lost, the next life finds the segment. If the upload arrives even later,
// nothing of it counts, because the next life's segments begin at the same offset.
//
// Small neighbours are merged in the background. The result has the first one's beginning and the
// last one's epoch and number, so among segments of the same epoch and number the one that begins
// earliest counts. Offsets stay, and so do the names of later segments. The small ones are removed
// an hour later. A reader that misses one lists the bucket again. A week of uploads every 5 s leaves
// a reader about 200 segments at 4 KiB/s, and 7000 of 16 MiB at 200 KiB/s, besides those of the last
// hour.
//
// Such segments, copied into a folder, are an archive in a folder.
//
// Changes of libraries of functions are in files beside the first partition's segments: see
// libraries.go. Notes of the namespace's growths are beside each partition's: see growth.go.
//
// Concurrency: Sink and Reader are for any goroutine; streams and Lines are for one goroutine each.
// A writer has one goroutine besides message.Writer's.
//
// Cost: bytes are copied once and synced once a batch, at about 270 MB/s in batches of 1 MiB. An
// owner holds a copy of the batch (1 MiB) and about 8 MiB while it packs. A takeover reads 5 MiB of
// the newest segment. A reader holds one line or one event, and unpacking takes some 10 MiB. In a
// bucket, the copy of the batch has up to 8 MiB, and merging takes 40 MiB at a time.
package archive
