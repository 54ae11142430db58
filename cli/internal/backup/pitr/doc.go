// Package pitr does point-in-time recovery: a backup and the archive of a changefeed together give
// every moment since the backup.
//
// # The archive
//
// One changefeed archives all changes of a namespace. It has to work before a backup begins. After
// the backup, the archive is opened at the backup's position in each partition, as restore opens it.
// So a gap, another history and a folder that this machine doesn't see are noticed on the day of the
// backup, and not on the day of the disaster.
//
// Each database of a namespace has its own backup and archive. A database that was first used after
// a backup begins with an empty one, so its archive must have every event from the first on.
//
// When the namespace grows, each new partition's archive begins with a snapshot, and notes say where the former
// partitions end. A backup from before that is continued through all their events, and then through those of the new
// partitions (eras.go).
//
// # The backup of a later moment
//
// A moment is a time on the partitions' hybrid clocks, or a position in each of their logs. Make
// writes a new backup that has every event up to it and none behind it. The archive is read first,
// and its mutations go to buckets, chosen by a hash of their key. Then the base is read: keys that
// didn't change are copied, and the others go to their buckets, too. At last each bucket is folded
// in memory (event.Fold): first the content in the base, then the changes. So archive and base are
// read once, however large they are.
//
// Memory. A bucket that would take more than partBytes is folded in parts, each of which reads the
// bucket again. A part needs the changes of its keys, and the content of the collections that they
// belong to.
//
// Everything read is checked: files by the manifest's checksums before (Backup.Check), and events
// by their chain, which begins with the chain in the manifest.
package pitr
