package meta

import (
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// UserLogFormat is the value of Namespace.EventFormat from which on a store may keep the users apart from
// the namespace's record, as a log of UserChanges. An earlier release finds no users in such a namespace,
// and so refuses their logins.
const UserLogFormat = 9

// NewestFormat is Node.EventFormat of this release.
const NewestFormat = event.GrowthFormat

// UserChange is the state of one user after a change.
type UserChange struct {
	Name string `json:"Name"`
	// User is nil if the user was deleted. Time is the user's stamp, or 0 if it has none.
	User *User `json:"User,omitempty"`
	Time int64 `json:"Time,omitempty"`
}

// UserChanges take effect together, in order.
type UserChanges []UserChange

// ChangedUsers returns the changes that turn the users of before, and their stamps, into those of n. They
// are ordered by name.
func (n *Namespace) ChangedUsers(before *Namespace) (all UserChanges) {
	names := differing(before.Users, n.Users, User.Equal)
	for _, stamp := range differing(before.Stamps, n.Stamps, func(a, b int64) bool { return a == b }) {
		if name, isUser := strings.CutPrefix(stamp, SharedUser); isUser {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c := UserChange{Name: name, Time: n.Stamps[SharedUser+name]}
		if u, exists := n.Users[name]; exists {
			c.User = &u
		}
		all = append(all, c)
	}
	return all
}

// ApplyUsers changes users and their stamps. Copies of the namespace stay as they are.
func (n *Namespace) ApplyUsers(changes UserChanges) {
	if len(changes) == 0 {
		return
	}
	users, stamps := map[string]User{}, map[string]int64{}
	maps.Copy(users, n.Users)
	maps.Copy(stamps, n.Stamps)
	for _, c := range changes {
		if delete(users, c.Name); c.User != nil {
			users[c.Name] = *c.User
		}
		if delete(stamps, SharedUser+c.Name); c.Time != 0 {
			stamps[SharedUser+c.Name] = c.Time
		}
	}
	n.Users, n.Stamps = orNil(users), orNil(stamps)
}

// WithoutUsers returns the namespace without its users and their stamps.
func (n *Namespace) WithoutUsers() Namespace {
	bare := *n
	bare.Users, bare.Stamps = nil, maps.Clone(n.Stamps)
	maps.DeleteFunc(bare.Stamps, func(name string, _ int64) bool { return strings.HasPrefix(name, SharedUser) })
	bare.Stamps = orNil(bare.Stamps)
	return bare
}

func orNil[V any](m map[string]V) map[string]V {
	if len(m) == 0 {
		return nil
	}
	return m
}
