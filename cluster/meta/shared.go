package meta

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/auth/password"
)

// The shared settings of a namespace are those that its clients notice, and that should therefore be the
// same in all its clusters: each user, the password, and sharedOptions. Each is a register with the time
// of its last change, so that package profile can merge them.

// The names of shared settings. Those of users begin with SharedUser.
const (
	SharedUser       = "user:"
	SharedPassword   = "password"
	SharedStandalone = "standalone"
)

var sharedOptions = []string{
	"notify_keyspace_events", "forward", "refuse_cross_slot", "conflict_policy", SharedStandalone,
}

// keptDeletions is the number of deleted users whose times a namespace keeps.
const keptDeletions = 1024

// sharedPassword is the content of SharedPassword.
type sharedPassword struct {
	Password string
	Lock     Lock `json:",omitzero"`
}

// Shared returns the contents of the shared settings by name. It leaves out those that have their default.
// Users and the password are JSON with hashes, so keep them out of logs.
func (n *Namespace) Shared() map[string]string {
	all := n.sharedBesideUsers()
	for name, u := range n.Users {
		all[SharedUser+name] = asJSON(u)
	}
	return all
}

func (n *Namespace) sharedBesideUsers() map[string]string {
	all, usual := map[string]string{}, DefaultNamespace()
	if n.Password != "" {
		all[SharedPassword] = asJSON(sharedPassword{n.Password, n.Lock})
	}
	for _, name := range sharedOptions {
		if o := FindOption(name); o.Text(n) != o.Text(&usual) {
			all[name] = o.Text(n)
		}
	}
	if n.ConflictPolicy == ConflictDefault {
		delete(all, "conflict_policy")
	}
	return all
}

func asJSON(v any) string {
	text, _ := json.Marshal(v) // strings and numbers always encode
	return string(text)
}

// HasClearPassword reports whether the password, or the one that Lock keeps, is stored without a hash.
func (n *Namespace) HasClearPassword() bool {
	return n.OwnPassword() != "" && !password.IsHash(n.OwnPassword())
}

// SharedVersion is a shared setting as another cluster has it. An empty Content stands for a deleted user, or
// for a setting's default.
type SharedVersion struct {
	Time    int64
	Content string
}

// TakeShared is a change for Catalog.Update that sets shared settings, with their times. A database takes
// neither users nor times. A name that only a later release knows is an error.
func (n *Namespace) TakeShared(versions map[string]SharedVersion) error {
	users, stamps := map[string]User{}, map[string]int64{}
	maps.Copy(users, n.Users)
	maps.Copy(stamps, n.Stamps)
	for name, v := range versions {
		if err := n.setShared(users, name, v.Content); err != nil {
			return fmt.Errorf("meta: namespace %s: shared setting %.140q: %w", n.Name, name, err)
		}
		if v.Time > 0 {
			stamps[name] = v.Time
		}
	}
	if n.Database != 0 || len(versions) == 0 {
		return nil
	}
	if err := n.SetUsers(users); err != nil {
		return err
	}
	n.Version++ // so Changed doesn't stamp them
	if len(stamps) > 0 {
		n.Stamps = stamps
		n.forgetDeletions()
	}
	return nil
}

func (n *Namespace) setShared(users map[string]User, name, content string) error {
	switch login, isUser := strings.CutPrefix(name, SharedUser); {
	case isUser && content == "":
		delete(users, login)
		return nil
	case isUser:
		var u User
		err := json.Unmarshal([]byte(content), &u)
		users[login] = u
		return err
	case name == SharedPassword:
		var p sharedPassword
		err := json.Unmarshal([]byte(cmp.Or(content, "{}")), &p)
		n.Password, n.Lock = p.Password, p.Lock
		return err
	case !slices.Contains(sharedOptions, name):
		return fmt.Errorf("this release doesn't know it: want one of %s", strings.Join(sharedOptions, ", "))
	}
	o, usual := FindOption(name), DefaultNamespace()
	return o.Set(n, cmp.Or(content, o.Text(&usual)))
}

// stamp gives each shared setting that differs from before the time now, in ms since 1970. The time is
// above all others, so that the change wins over every one that this cluster has seen.
func (n *Namespace) stamp(before *Namespace, now int64) {
	changed := differing(before.sharedBesideUsers(), n.sharedBesideUsers(), func(a, b string) bool { return a == b })
	if n.onlyHashed(before) {
		changed = slices.DeleteFunc(changed, func(name string) bool { return name == SharedPassword })
	}
	for _, name := range differing(before.Users, n.Users, User.Equal) {
		changed = append(changed, SharedUser+name)
	}
	n.stampNames(changed, now)
}

// StampUser is a change for Catalog.Update that gives a user the time now, in ms since 1970, unless it has a time.
func (n *Namespace) StampUser(login string, now int64) {
	if name := SharedUser + login; n.Stamps[name] == 0 {
		n.stampNames([]string{name}, now)
	}
}

func (n *Namespace) stampNames(changed []string, now int64) {
	if n.Database != 0 || len(changed) == 0 {
		return
	}
	stamps := map[string]int64{}
	for name, at := range n.Stamps {
		stamps[name], now = at, max(now, at+1)
	}
	for _, name := range changed {
		stamps[name] = now
	}
	n.Stamps = stamps
	n.forgetDeletions()
}

func differing[T any](a, b map[string]T, equal func(T, T) bool) (names []string) {
	for name, was := range a {
		if is, ok := b[name]; !ok || !equal(was, is) {
			names = append(names, name)
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok {
			names = append(names, name)
		}
	}
	return names
}

// onlyHashed reports whether the password is the hash of the one that was stored in clear text.
func (n *Namespace) onlyHashed(before *Namespace) bool {
	return before.HasClearPassword() && !n.HasClearPassword() && n.DefaultOff() == before.DefaultOff() &&
		password.Matches(n.OwnPassword(), []byte(before.OwnPassword()))
}

// forgetDeletions drops the times of the oldest deleted users.
func (n *Namespace) forgetDeletions() {
	var deleted []string
	for name := range n.Stamps {
		if login, isUser := strings.CutPrefix(name, SharedUser); isUser {
			if _, exists := n.Users[login]; !exists {
				deleted = append(deleted, name)
			}
		}
	}
	slices.SortFunc(deleted, func(a, b string) int { return cmp.Compare(n.Stamps[a], n.Stamps[b]) })
	for _, name := range deleted[:max(len(deleted)-keptDeletions, 0)] {
		n.Forgotten = max(n.Forgotten, n.Stamps[name])
		delete(n.Stamps, name)
	}
}
