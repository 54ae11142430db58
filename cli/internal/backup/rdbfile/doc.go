// Package rdbfile turns a backup into an RDB file, which redis-server loads when it starts, and an
// RDB file into a backup.
package rdbfile
