package resp

import (
	"bytes"
	"sync"

	"github.com/zankv/zankv/cluster/auth/acl"
)

// A lane brings the rules of its scripts' user, and not only the name. So the leader decides as the client's
// node would, even if it has yet to hear of the user or of its latest rules.

// restrictedWord comes before a command that has the lane's user. It is no flag, because a node that doesn't
// know it must refuse the command instead of running it with all rights.
const restrictedWord = "restricted"

// laneUsers remembers the users that lanes have carried, in both directions. If they take more than
// mostLaneUsers bytes, it forgets all.
type laneUsers struct {
	sync.Mutex
	encoded map[*acl.User][]byte
	decoded map[string]*acl.User
	bytes   int
}

const (
	mostLaneUsers = 2 << 20
	// selectorBytes is about what a selector takes beyond its rules.
	selectorBytes = 1 << 10
)

// encodeCaller returns the user who calls a lane's scripts, encoded. It returns nil if no ACL user
// restricts them.
func (l *laneUsers) encodeCaller(sent *lane) []byte {
	for _, k := range sent.calls {
		if user, ok := k.Scripting.Caller.(*acl.User); ok {
			return l.encode(user)
		}
	}
	return nil
}

// encode returns the user's name, a space and its rules. The result must not be changed.
func (l *laneUsers) encode(user *acl.User) []byte {
	l.Lock()
	defer l.Unlock()
	wire := l.encoded[user]
	if wire == nil {
		wire = []byte(user.Name() + " " + user.Encode())
		l.makeRoomLocked(user, wire)
		l.encoded[user] = wire
	}
	return wire
}

// decode is the inverse of encode. A user whose rules this node doesn't understand may do nothing.
func (l *laneUsers) decode(wire []byte) *acl.User {
	l.Lock()
	defer l.Unlock()
	if user := l.decoded[string(wire)]; user != nil {
		return user
	}
	name, rules, _ := bytes.Cut(wire, []byte{' '})
	if len(name) > acl.MaxName || len(rules) > acl.MaxRulesBytes {
		return acl.Nobody
	}
	user, err := acl.Decode(string(name), string(rules))
	if err != nil {
		return acl.Nobody
	}
	l.makeRoomLocked(user, wire)
	l.decoded[string(wire)] = user
	return user
}

func (l *laneUsers) makeRoomLocked(user *acl.User, wire []byte) {
	size := len(wire) + len(user.Selectors())*selectorBytes
	if l.bytes += size; l.encoded == nil || l.bytes > mostLaneUsers {
		l.encoded, l.decoded, l.bytes = make(map[*acl.User][]byte), make(map[string]*acl.User), size
	}
}
