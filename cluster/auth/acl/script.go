package acl

import "github.com/zankv/zankv/cluster/command"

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
