package access

import (
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/base/secure"
)

// Rule says who may use an HTTP route or a gRPC method. The zero Rule admits nobody.
type Rule struct {
	// Needs are rights, of which the caller must have one. Anybody stands for none.
	Needs Rights
	// Use says what a request does with the namespace that it names. See Rules.MayUse.
	Use Use
	// Replication says that the right Replicate opens that namespace.
	Replication bool
	// Changes says that a request changes the cluster, so that the audit log gets a line.
	Changes bool
}

// Use is what a request does with a namespace's data.
type Use uint8

// The uses. The zero Use concerns no namespace.
const (
	Read Use = iota + 1
	Write
)

// Table has the rules of a port, by the pattern of a route or the full name of a method.
type Table map[string]Rule

// The rules that most tables have.
var (
	// Public is for requests that change nothing and show no keys.
	Public = Rule{Needs: Anybody}
	// Keys is for routes whose handlers show keys after they have asked Rules.MayRead.
	Keys = Rule{Needs: Anybody, Use: Read}
	// Operators is for changes of a process or the cluster.
	Operators = Rule{Needs: Operate, Changes: true}
	// Members is for what nodes and placement drivers tell each other all the time.
	Members = Rule{Needs: Member | Operate}
	// MemberChanges is for changes that a node or a placement driver passes on.
	MemberChanges = Rule{Needs: Member | Operate, Changes: true}
)

// ErrNoRule refuses a request that its port's table lacks.
var ErrNoRule = errors.New("no access rule covers this request, so nobody may send it")

// Admit returns the rule of a route or method, and an error if the caller lacks the rights for it.
func (r *Rules) Admit(c Caller, table Table, name string) (Rule, error) {
	rule, ok := table[name]
	switch {
	case !ok:
		return rule, ErrNoRule
	case rule.Needs == Anybody || c.Has(rule.Needs):
		return rule, nil
	case c.login != nil && c.login.password != "" && rule.Needs&OpenNamespaces == 0:
		// The usual refusal would say that a password is missing.
	case rule.Needs&OpenNamespaces != 0 || !c.Has(OpenNamespaces) && r.trustsAddresses():
		why := r.Refusal(c)
		r.LogRefusal(c, why)
		return rule, errors.New(why)
	}
	return rule, r.NoOperator()
}

func (r *Rules) requiresTLS() bool { return r.opts.Mode != nil && r.opts.Mode() == secure.Require }

// trustsAddresses reports whether an address can make an operator.
func (r *Rules) trustsAddresses() bool { return r.opts.Token == "" && !r.requiresTLS() }

// NoOperator returns the error for a caller that isn't the operator. It says how to become one.
func (r *Rules) NoOperator() error {
	how := "use an operator's certificate"
	switch {
	case r.opts.Token != "":
		how = "give the operator's token (--operator-token-file, or AUTH @operator TOKEN), or " + how
	case r.trustsAddresses():
		how = `connect from this machine, a node of the cluster or an address in "allow", or ` + how
	}
	return fmt.Errorf("only the operator may do this: %s", how)
}
