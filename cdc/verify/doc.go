// Package verify checks a change stream against the feed's promises. It needs nothing but the
// stream.
//
// Model. A stream consists of lines of JSON (from files, an archive's folder or the messages of a
// topic) or of events (from a live partition). It has one partition, or several in any mixture. A
// line's partition is identified by cluster, namespace and number. Each partition has its own
// event.Validator, which computes the chain over the content. For each partition the report says
// how far the stream came. If something is wrong, it names the broken promise, the position and the
// place in the file.
//
// Invariants:
//
//  1. If an event, a line or a part of a message is lost, repeated, moved or altered, the report
//     has a violation there or later. There are three exceptions. Losses at the very end show only
//     through a known end (Expect.Until) or a heartbeat. The content of the first event is unproved
//     if the chain before it is unknown; Expect.After provides it, and the very first event of a
//     log needs none. A lost heartbeat is never found.
//  2. A partition that fails doesn't stop the check of the others.
//  3. A last line without a line feed counts as incomplete, not as altered.
//  4. Memory is bounded by the longest line, the digests of the largest event and the number of
//     partitions, which is limited.
//  5. An error of Run or Lines means that the source couldn't be read. Problems of the content are
//     in the report.
//
// Lines may have been stored with sorted JSON keys. The chain covers the order of the fields that a
// change writes, so the validator searches for it. An event with too many orders makes the verdict
// Incomplete.
//
// Lines checks any reader and uses no disk or network besides it. The other sources have files of
// their own.
//
// Cost: about 2 µs a line, almost all of it for parsing JSON and for SHA-256. One core checks 200
// MB/s and more. Allowing replays costs a third more.
package verify
