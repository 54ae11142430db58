package acl

import "github.com/zankv/zankv/cluster/command"

var (
	scriptLoad     = command.Lookup([]byte("script")).Subcommand([]byte("load"))
	scriptLoadArgs = [][]byte{[]byte("script"), []byte("load"), nil}
)

// MayLoadScripts implements command.Caller. A nil user may.
func (u *User) MayLoadScripts() bool { return u.Check(scriptLoad, scriptLoadArgs).Reason == Allowed }

// CheckCall implements command.Caller.
func (u *User) CheckCall(spec *command.Spec, args [][]byte) (d command.Denial, problem string) {
	denial := Denial{Reason: NoCommand} // redis.acl_check_cmd may ask for a line that lacks arguments
	if len(args) == spec.Arity || spec.Arity < 0 && len(args) >= -spec.Arity {
		denial = u.Check(spec, args)
	}
	if denial.Reason == Allowed {
		return d, ""
	}
	d = command.Denial{Reason: uint8(denial.Reason), Object: denial.Object(spec, args)}
	return d, "ERR ACL failure in script: " + denial.Reason.Reply(u.name, d.Object)
}
