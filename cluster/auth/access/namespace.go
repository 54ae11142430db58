package access

import (
	"context"
	"crypto/subtle"
	"errors"
	"slices"
	"sync"

	"github.com/zankv/zankv/cluster/auth/password"
)

// Namespace is what the rules know of a namespace.
type Namespace struct {
	Name string
	// Password is as the metadata stores it, or "".
	Password string
	// Home is the namespace that has its users: itself, unless it is a database. User returns one of them, or
	// nil. It may be nil if there are none.
	Home string
	User func(name string) User
}

// The errors of MayUse.
var (
	ErrPassword = errors.New("the namespace has a password")
	ErrAddress  = errors.New("the namespace has no password, and the address isn't allowed")
)

// login is the user and the password that came with a request. Copies of a Caller share it.
type login struct {
	user, password string
	// several says that the request is about many namespaces. Its password is then no guess if one has it.
	several bool
	tried   sync.Once
	genuine bool // the throttle has let it through, and a namespace has it
	// triedUser and genuineUser are the same for an ACL user.
	triedUser   sync.Once
	genuineUser bool
}

// MayUse returns an error if a caller may not use a namespace over HTTP or gRPC. It may wait if the
// caller's address has sent wrong passwords.
func (r *Rules) MayUse(ctx context.Context, c Caller, ns Namespace, rule Rule) error {
	switch u, named := c.login.userIn(ns); {
	case c.Has(AllNamespaces) || rule.Replication && c.Has(Replicate):
		return nil
	case named:
		return r.mayUseAs(ctx, c, ns, u, rule.Use)
	case ns.Password != "" && !r.knows(ctx, c, ns):
		return ErrPassword
	case ns.Password == "" && !c.Has(OpenNamespaces):
		return ErrAddress
	}
	return nil
}

// knows reports whether a request has brought a namespace's password. It counts as one guess at most.
func (r *Rules) knows(ctx context.Context, c Caller, ns Namespace) bool {
	l := c.login
	if l == nil || l.password == "" {
		return false
	}
	given := []byte(l.password)
	// Nodes behind address translation and placement drivers are in "allow", and have only the stored form.
	matches := func() bool {
		return c.Has(Operate) && subtle.ConstantTimeCompare(given, []byte(ns.Password)) == 1 ||
			password.Matches(ns.Password, given)
	}
	l.tried.Do(func() {
		l.genuine = r.Throttle.Try(ctx, c.From, "namespace "+ns.Name, func() bool {
			return matches() || l.several && r.anyHas(given)
		})
	})
	return l.genuine && matches()
}

func (r *Rules) anyHas(given []byte) bool {
	return slices.ContainsFunc(r.opts.Passwords(), func(stored string) bool { return password.Matches(stored, given) })
}
