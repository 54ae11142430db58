package resp

import "github.com/zankv/zankv/cluster/acl"

// rightsOf returns the rights of a user of the namespace, which may be nil. login is "" for the namespace's own
// user. The result is nil if the user may do everything, and acl.Nobody if there is no such user.
func (ns *Namespace) rightsOf(login string) *acl.User {
	var users map[string]*acl.User
	if ns != nil {
		users = ns.Users
	}
	if login == "" {
		return users[acl.Default]
	}
	if user := users[login]; user != nil {
		return user
	}
	return acl.Nobody
}
