package resp

import (
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/command"
)

// Commands on keys and on a namespace reach only the namespace that the client has logged in to. The
// others, those of ScopeConnection, need a rule each, and are refused without one.

// rule says who may run a command, and whether it leaves a line in the audit log.
type rule struct {
	// forNode reports whether a command line reaches beyond the client's namespace, so that only the
	// operator may send it. nil: none does.
	forNode func(args [][]byte) bool
	// details returns the arguments for the audit log, without secrets. nil: the command changes nothing.
	details func(args [][]byte) [][]byte
}

func always([][]byte) bool                { return true }
func allArguments(args [][]byte) [][]byte { return args }

var rules = makeRules(map[*rule]string{
	{}: `auth hello quit reset select ping echo time readonly readwrite wait waitaof role info lastsave
		multi exec discard watch unwatch
		subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe publish spublish
		pubsub|channels pubsub|numsub pubsub|numpat pubsub|shardchannels pubsub|shardnumsub
		client|id client|info client|getname client|setname client|setinfo client|no-evict client|no-touch
		client|capa client|reply client|caching client|getredir client|trackinginfo
		command command|count command|docs command|getkeys command|getkeysandflags command|info command|list
		cluster|countkeysinslot cluster|getkeysinslot cluster|info cluster|keyslot cluster|myid cluster|nodes
		cluster|replicas cluster|slaves cluster|shards cluster|slots
		latency|doctor latency|graph latency|histogram latency|history latency|latest
		memory|doctor memory|malloc-stats memory|stats config|get module|list psync sync replconf
		acl|whoami acl|cat acl|genpass acl|getuser acl|list acl|users acl|dryrun acl|log ` +
		// These write their own lines to the audit log, because their arguments have passwords.
		`acl|setuser acl|deluser ` +
		// These show or reach other clients only within the namespace: see reach and maySee.
		`client|list client|unblock client|tracking monitor slowlog|get slowlog|len`,
	{details: allArguments}: `client|kill script|kill function|kill`,

	{forNode: setsNode, details: settingsOnly}: `config|set`,
	{forNode: always, details: allArguments}: `config|resetstat client|pause client|unpause slowlog|reset
		latency|reset memory|purge save bgsave`,
})

func makeRules(groups map[*rule]string) map[string]*rule {
	all := map[string]*rule{}
	for r, names := range groups {
		for name := range strings.FieldsSeq(names) {
			all[name] = r
		}
	}
	return all
}

// setsNode reports whether CONFIG SET names a setting of the whole node.
func setsNode(args [][]byte) bool {
	for i := 2; i < len(args); i += 2 {
		if _, ok := settable[strings.ToLower(string(args[i]))]; ok {
			return true
		}
	}
	return false
}

// settingsOnly leaves out the values of settings that don't exist here, such as requirepass.
func settingsOnly(args [][]byte) (shown [][]byte) {
	for i := 0; i+1 < len(args); i += 2 {
		value, name := hidden, strings.ToLower(string(args[i]))
		if _, ok := settable[name]; ok || name == notifyEvents {
			value = args[i+1]
		}
		shown = append(shown, args[i], value)
	}
	return shown
}

// ruleRefusal returns the error for a command that the client's role may not run, or "".
func (c *conn) ruleRefusal(spec *command.Spec, args [][]byte) (problem string) {
	if spec.Scope != command.ScopeConnection || spec.Flags&command.OnFeed != 0 {
		return ""
	}
	switch r := rules[spec.Name]; {
	case r == nil && !needsNoRule(spec):
		return "NOPERM " + access.ErrNoRule.Error()
	case r != nil && r.forNode != nil && r.forNode(args) && !c.session.isOperator():
		c.session.recordRefusal(spec.Name, "only the operator may do this")
		return "NOPERM this concerns the whole node, and " + c.srv.opt.Guard.NoOperator().Error()
	}
	return ""
}

// recordRefusal writes a refused command to the audit log, without its arguments.
func (s *session) recordRefusal(name, why string) {
	e := audit.Entry{Who: s.author(), From: s.from, What: strings.ToUpper(strings.ReplaceAll(name, "|", " ")), Error: why}
	if s.mu.home == "" {
		e.Who = s.caller().Who
	}
	s.srv.opt.Audit.RecordLimited(e)
}

// needsNoRule is true for commands with a fixed reply, and for the variant of a command on keys that reads
// the feed.
func needsNoRule(spec *command.Spec) bool {
	if spec.Refusal != "" || strings.HasSuffix(spec.Name, "|help") {
		return true
	}
	usual := command.Lookup([]byte(spec.Name))
	return usual != nil && usual.FeedVariant() == spec
}

// audited returns a handler that also writes to the audit log, if the command's rule says so.
func audited(spec *command.Spec, handle func(*conn, [][]byte) string) func(*conn, [][]byte) string {
	r := rules[spec.Name]
	if r == nil || r.details == nil {
		return handle
	}
	words := strings.Split(strings.ToUpper(spec.Name), "|")
	return func(c *conn, args [][]byte) string {
		caller, earlier := c.session.caller(), c.replies.failed // in a transaction
		e := audit.Entry{Who: caller.Who, From: caller.From, What: strings.Join(words, " "), Details: map[string]string{}}
		if home := c.session.mu.home; home != "" {
			e.Details["namespace"], e.Details["user"] = home, c.session.user()
		}
		for _, arg := range r.details(args[len(words):]) {
			e.Details["arguments"] = strings.TrimLeft(e.Details["arguments"]+" "+string(arg[:min(len(arg), 200)]), " ")
			if len(e.Details["arguments"]) > 1000 {
				break
			}
		}
		c.replies.failed = false
		problem := handle(c, args)
		if problem != "" || c.replies.failed {
			e.Error = "the reply is an error" // its text may repeat an argument
		}
		c.replies.failed = c.replies.failed || earlier
		c.srv.opt.Audit.Record(e)
		return problem
	}
}

func isFlush(spec *command.Spec) bool { return spec.Name == "flushdb" || spec.Name == "flushall" }

// recordFlush writes FLUSHDB or FLUSHALL to the audit log before the partitions run it. Their replies
// aren't recorded: after an error, some keys may be gone anyway. problem is the error reply of a flush
// that ended before it reached them.
func (s *session) recordFlush(spec *command.Spec, args [][]byte, problem string) {
	if !command.FlushArguments(args) {
		return
	}
	s.srv.opt.Audit.Record(audit.Entry{
		Who: s.author(), From: s.from, What: strings.ToUpper(spec.Name), Error: problem,
		Details: map[string]string{"namespace": s.mu.home, "database": strconv.Itoa(s.mu.database)},
	})
}
