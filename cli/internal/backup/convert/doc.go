// Package convert translates between backups and the files of other programs.
//
// ToRDB writes an RDB file, which redis-server loads when it starts. FromRDB reads one. Both
// carry all databases. Data that the other side can't take is an error that names each kind, unless the
// caller asks to skip it.
//
// FromOriginal reads the files of the original backup tool. That tool writes no facts files, and may
// continue a collection after records of other keys. Such a file has no place in its middle at which
// all keys are complete, and nobody can tell a collection that is complete from one that isn't. In
// the new backup, the records of a key follow each other. FromOriginal keeps in memory a hash of each
// key, about 15 bytes, and the offset of each record of the keys that are in several places.
package convert
