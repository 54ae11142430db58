package meta

import (
	"encoding/json"
	"fmt"
	"slices"
)

// MaxUsersBytes bounds the JSON of a namespace's users. etcd takes values of 1.5 MiB.
const MaxUsersBytes = 1 << 20

// User is an ACL user of a namespace. Package acl gives the fields their meaning (acl.Record).
type User struct {
	ID    uint64 `json:"ID"`
	Rules string `json:"Rules"`
	// Passwords are hashes. Keep them out of logs and of the replies of HTTP routes.
	Passwords []string `json:"Passwords,omitempty"`
	NoPass    bool     `json:"NoPass,omitempty"`
	AllRules  string   `json:"AllRules,omitempty"`
}

// Equal reports whether two records are the same.
func (u User) Equal(v User) bool {
	return u.ID == v.ID && u.Rules == v.Rules && u.AllRules == v.AllRules && u.NoPass == v.NoPass &&
		slices.Equal(u.Passwords, v.Passwords)
}

// SetUsers replaces the namespace's users. It refuses more of them than the store can hold.
func (n *Namespace) SetUsers(users map[string]User) error {
	if len(users) == 0 {
		users = nil
	}
	text, _ := json.Marshal(users) // strings and numbers always encode
	if len(text) > MaxUsersBytes {
		return fmt.Errorf("the users of namespace %s would take %d bytes: want at most %d",
			n.Name, len(text), MaxUsersBytes)
	}
	n.Users = users
	return nil
}

// Lock records that a namespace's own user is off. The namespace's Password is then one that nobody knows. So
// every protocol refuses that user, and so does every earlier release. An operator who sets another password
// switches the user on again.
type Lock struct {
	// Unknown is the namespace's Password while the lock holds.
	Unknown string `json:"Unknown"`
	// Former is the Password from before.
	Former string `json:"Former,omitempty"`
}

// DefaultOff reports whether the namespace's own user is off.
func (n *Namespace) DefaultOff() bool { return n.Password != "" && n.Password == n.Lock.Unknown }

// OwnPassword returns the Password that the namespace has while its own user is on.
func (n *Namespace) OwnPassword() string {
	if n.DefaultOff() {
		return n.Lock.Former
	}
	return n.Password
}

// SwitchDefault switches the namespace's own user off or on. unknown is the hash of a random password.
func (n *Namespace) SwitchDefault(off bool, unknown string) {
	switch {
	case off && !n.DefaultOff():
		n.Lock, n.Password = Lock{Unknown: unknown, Former: n.Password}, unknown
	case !off:
		n.Lock, n.Password = Lock{}, n.OwnPassword()
	}
}

// WithoutSecurity returns the nodes of earlier releases that are live or hold replicas, in order. They know
// no users.
func (v *View) WithoutSecurity() (older []NodeID) {
	for id, n := range v.Nodes {
		if n.Security < SecurityLevel && (n.Live || v.HasReplicas(id)) {
			older = append(older, id)
		}
	}
	slices.Sort(older)
	return older
}
