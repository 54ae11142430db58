package access

import (
	"context"
	"errors"
	"strings"
)

// User is an ACL user of a namespace.
type User interface {
	Name() string
	// Accepts reports whether the user is on and has the password. NoPass says that it accepts any.
	Accepts(password []byte) bool
	NoPass() bool
	// ReadsAll and WritesAll report whether the user may read, or replace and delete, every key.
	ReadsAll() bool
	WritesAll() bool
}

// The errors of MayUse for a request with an ACL user.
var (
	ErrLogin    = errors.New("wrong user or password, or the user is off")
	errReadAll  = errors.New("the user needs the right to read all keys (ACL rules %R~* +xread)")
	errWriteAll = errors.New("the user needs the right to write all keys (ACL rules %W~* +restore +delprefix)")
)

// userIn returns the ACL user that a request names, as USER or NAMESPACE/USER. named is false if the request is
// from the namespace's own user, whose name doesn't matter. u is nil if the namespace doesn't have the user.
func (l *login) userIn(ns Namespace) (u User, named bool) {
	if l == nil {
		return nil, false
	}
	home, name, qualified := strings.Cut(l.user, "/")
	if !qualified {
		home, name = ns.Home, l.user
	}
	if home == ns.Home && ns.User != nil {
		u = ns.User(name)
	}
	// The user of one namespace is no guess at another's password, and may still use the open ones.
	return u, u != nil || qualified && name != "default" && name != home && ns.Password != ""
}

// mayUseAs is MayUse for a request that names an ACL user. It counts as one guess at most.
func (r *Rules) mayUseAs(ctx context.Context, c Caller, ns Namespace, u User, use Use) error {
	if u == nil {
		return ErrLogin
	}
	l := c.login
	accepted := func() bool { return u.Accepts([]byte(l.password)) && (!u.NoPass() || c.Has(OpenNamespaces)) }
	l.triedUser.Do(func() { l.genuineUser = r.Throttle.Try(ctx, c.From, "user "+ns.Home+"/"+u.Name(), accepted) })
	switch {
	case !l.genuineUser || !accepted():
		return ErrLogin
	case use == Write && !u.WritesAll():
		return errWriteAll
	case use != Write && !u.ReadsAll():
		return errReadAll
	}
	return nil
}

// UserName returns the user that the caller has named, or "". It isn't checked.
func (c Caller) UserName() string {
	if c.login == nil {
		return ""
	}
	return c.login.user
}

// UserIn returns the ACL user as whom the caller uses a namespace, or nil. Only a successful MayUse has checked
// its password.
func (c Caller) UserIn(ns Namespace) User {
	u, _ := c.login.userIn(ns)
	return u
}

// broughtPassword reports whether a request has a secret that opens a namespace for reading.
func (r *Rules) broughtPassword(ctx context.Context, c Caller, ns Namespace) bool {
	if u, named := c.login.userIn(ns); named {
		return r.mayUseAs(ctx, c, ns, u, Read) == nil && !u.NoPass()
	}
	return ns.Password != "" && r.knows(ctx, c, ns)
}
