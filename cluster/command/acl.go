package command

const (
	aclOpenFlags = NoScript | Loading | Stale
	noACLFile    = "ERR This instance is not configured to use an ACL file: " +
		"ACL SETUSER and ACL DELUSER store each change in the cluster's metadata, and all nodes follow that"
)

// aclCommand is about the users of the client's namespace. The front end answers it.
var aclCommand = &Spec{Name: "acl", Arity: -2, Scope: ScopeConnection,
	Summary: "Commands about the users of a namespace.", Since: "6.0.0", Group: "server",
	Complexity: "Depends on subcommand.", Subcommands: []*Spec{
		aclSpec("cat", "[categoryname]", -2, aclOpenFlags, "Lists the categories, or the commands of one."),
		aclSpec("deluser", "username...", -3, adminFlags, "Deletes users on all nodes, and closes their connections."),
		since("7.0.0", aclSpec("dryrun", "username command [arg...]", -4, adminFlags,
			"Says whether a user may run a command.")),
		aclSpec("genpass", "[bits:integer]", -2, aclOpenFlags, "Returns a random password."),
		aclSpec("getuser", "username", 3, adminFlags, "Describes a user."),
		aclSpec("list", "", 2, adminFlags, "Describes all users by their rules."),
		withoutACLFile("load"),
		aclSpec("log", "[operation=(count|RESET)]", -2, adminFlags, "Returns or clears this node's latest denials."),
		withoutACLFile("save"),
		aclSpec("setuser", "username [rule...]", -3, adminFlags, "Creates or changes a user on all nodes."),
		aclSpec("users", "", 2, adminFlags, "Lists the names of the users."),
		aclSpec("whoami", "", 2, aclOpenFlags, "Returns the connection's user."),
		since("5.0.0", aclSpec("help", "", 2, Loading|Stale, "Lists the subcommands.")),
	}}

func aclSpec(name, syntax string, arity int, flags Flags, summary string) *Spec {
	return &Spec{Name: "acl|" + name, Syntax: syntax, Arity: arity, Flags: flags, Scope: ScopeConnection,
		Summary: summary, Since: "6.0.0", Group: "server", Complexity: "O(N), N being the size of the users' rules"}
}

func since(version string, s *Spec) *Spec {
	s.Since = version
	return s
}

func withoutACLFile(name string) *Spec {
	s := aclSpec(name, "", 2, adminFlags, "Refused: users are stored in the cluster's metadata.")
	s.Refusal = noACLFile
	return s
}
