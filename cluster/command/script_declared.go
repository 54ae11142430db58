package command

// DeclaredKeysOnly is a first line with which a script of EVAL promises to use only the keys that it declares. A
// growth then judges it like any command.
const DeclaredKeysOnly = "-- declared keys only\n"
