package acl

import (
	"bytes"

	"github.com/zankv/zankv/cluster/command"
)

// Over gRPC and HTTP a user reaches all keys of a namespace at once. It needs the right to all of them, and to
// the Redis commands that do the same. Otherwise a user with ~* +@read could write.

// ReadsAll reports whether the user may read every key, as XREAD does from the streams of change events.
func (u *User) ReadsAll() bool { return u.mayDoToAll("xread streams k 0", Read) }

// WritesAll reports whether the user may replace and delete every key, as RESTORE and DELPREFIX do.
func (u *User) WritesAll() bool {
	return u.mayDoToAll("restore k 0 payload", Write) && u.mayDoToAll("delprefix k", Write)
}

func (u *User) mayDoToAll(line string, need Rights) bool {
	args := bytes.Fields([]byte(line))
	return u.MayAccessAll(command.Lookup(args[0]), args, nil, need)
}
