package acl

import (
	"cmp"
	"slices"

	"github.com/zankv/zankv/cluster/command"
)

// Record is the form in which a user is stored.
type Record struct {
	// ID tells the user from an earlier one of the same name.
	ID uint64
	// Rules is the result of User.Encode.
	Rules     string
	Passwords []string
	NoPass    bool
	// AllRules replaces Rules if the user has rules about commands that ZanKV lacks. Earlier releases ignore
	// or drop it, which changes no right.
	AllRules string
}

// Load returns the user of a record. It fails for a rule that this release doesn't know.
func Load(name string, r Record) (*User, error) {
	u, err := Decode(name, cmp.Or(r.AllRules, r.Rules))
	if err == nil {
		u.id, u.passwords, u.noPass = r.ID, r.Passwords, r.NoPass
	}
	return u, err
}

// ID returns the number that tells the user from an earlier one of the same name.
func (u *User) ID() uint64 { return u.id }

// DefaultUser returns a namespace's own user. It has all rights. Its password is the namespace's, and so isn't
// among its Passwords.
func DefaultUser(on, hasPassword bool) *User {
	all := selector{allKeys: true, allChannels: true, allCommands: true}
	all.compile()
	return &User{name: Default, on: on, noPass: !hasPassword, selectors: []selector{all}}
}

// Directory is a namespace's users while they are being changed. The text of each error that its methods
// return is the reply, without "ERR". After an error, discard the Directory.
type Directory struct {
	// Users doesn't include Default. It must not be nil.
	Users map[string]Record
	// DefaultOff says that nobody can log in as Default. HasPassword says that Default needs a password while
	// it is on.
	DefaultOff, HasPassword bool
	// Confirmed are the users that Set was called for without rules. That asks to send them to other clusters.
	Confirmed []string
}

// Set applies the rules of ACL SETUSER to a user, and returns the result. A new user gets the given id.
func (d *Directory) Set(name string, rules []string, id uint64) (*User, error) {
	if name == Default {
		return d.setDefault(rules)
	}
	u, err := New(name), checkName(name)
	u.id = id
	if stored, ok := d.Users[name]; ok {
		u, err = Load(name, stored)
	}
	if err != nil {
		return nil, err
	}
	if u, err = u.Change(rules); err != nil {
		return nil, err
	}
	stored := Record{ID: u.id, Rules: u.Encode(), Passwords: u.passwords, NoPass: u.noPass}
	if all := u.encodeAll(); all != stored.Rules {
		stored.AllRules = all
	}
	d.Users[name] = stored
	if len(rules) == 0 {
		d.Confirmed = append(d.Confirmed, name)
	}
	if len(d.Users) > MaxUsers {
		return nil, tooManyUsers
	}
	return u, d.checkManageable()
}

// setDefault accepts rules that change nothing but on and off. Other protocols and earlier releases know only
// the namespace's password, and couldn't enforce more.
func (d *Directory) setDefault(rules []string) (*User, error) {
	was := DefaultUser(!d.DefaultOff, d.HasPassword)
	u, err := was.Change(rules)
	switch {
	case err != nil:
		return nil, err
	case u.Rights() != was.Rights():
		return nil, defaultRights
	case u.noPass != was.noPass || len(u.passwords) > 0 || !u.noPass && slices.ContainsFunc(rules, dropsPasswords):
		return nil, defaultPassword
	}
	d.DefaultOff = !u.on
	return u, d.checkManageable()
}

// Delete removes users, and returns the names of those that existed.
func (d *Directory) Delete(names []string) (deleted []string, err error) {
	if slices.Contains(names, Default) {
		return nil, defaultStays
	}
	for _, name := range names {
		if _, ok := d.Users[name]; ok {
			delete(d.Users, name)
			deleted = append(deleted, name)
		}
	}
	return deleted, d.checkManageable()
}

// checkManageable returns an error if nobody could log in and run ACL SETUSER.
func (d *Directory) checkManageable() error {
	if !d.DefaultOff {
		return nil
	}
	setUser := command.LookupFull([]byte("acl|setuser"))
	for name, stored := range d.Users {
		u, err := Load(name, stored)
		if err == nil && u.on && (u.noPass || len(u.passwords) > 0) && u.Check(setUser, nil).Reason == Allowed {
			return nil
		}
	}
	return lockedOut
}
