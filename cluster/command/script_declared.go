package command

// DeclaredKeysOnly is a first line with which a script of EVAL promises to use only the keys that it declares. A
// growth then judges it like any command.
const DeclaredKeysOnly = "-- declared keys only\n"

// TakesBack is the beginning of a script of EVAL that takes back a full sync. It may write exactly while the
// partition has a halted sync, even if the partition is closed to clients. Releases up to 1.5.0 read it as a comment.
const TakesBack = DeclaredKeysOnly + "-- takes back a full sync\n"
