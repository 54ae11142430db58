package acl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

func resolved(t testing.TB, line string) (*command.Spec, [][]byte) {
	t.Helper()
	args := bytes.Fields([]byte(line))
	spec, _, problem := command.Resolve(args, &command.DefaultLimits)
	if problem != "" {
		t.Fatalf("%s: %s", line, problem)
	}
	return spec, args
}

// reaching has command lines that reach keys without naming them, with key patterns that are just enough and
// some that aren't.
var reaching = []struct{ line, enough, tooLittle string }{
	{"SYNC", "%R~*", "~a* %W~*"},
	{"PSYNC ? -1", "%R~*", "~a* %W~* ~?*"},
	{"MONITOR", "%R~*", "~a* %W~*"},
	{"SLOWLOG GET", "%R~*", "~a* %W~*"},
	{"CLUSTER GETKEYSINSLOT 1 1", "%R~*", "~a* %W~*"},
	{"CLIENT TRACKING ON BCAST", "%R~*", "~a* %W~*"},
	{"CLIENT TRACKING ON PREFIX ab BCAST PREFIX b", "%R~a* %R~b*", "~a* ~b ~bb*"},
	{"CLIENT TRACKING ON PREFIX bcast BCAST", "%R~bcast*", "~a*"},
	{"DELPREFIX ab", "%W~a*", "%R~* ~ab ~abc* ~a*b"},
	{"REVSCAN t:", "%R~t:*", "%W~* ~t: ~t:a*"},
	{"ADVSCAN t:abc KV", "%R~t*", "%W~* ~t:abc*"},
	{"ADVREVSCAN t: KV", "%R~t:*", "%W~* ~t:a*"},
	{"FULLSCAN t: HASH", "%R~t:*", "%W~* ~t:a*"},
	{"SORT k BY w:*", "%R~k %R~w:*", "~k %W~* ~w:?"},
	{"SORT k BY nosort GET # GET h:*->f", "%R~k %R~h:*", "~k ~h:*->f"},
	{"SORT_RO k LIMIT 0 1 GET *", "%R~*", "~k ~a*"},
	{"FT.CREATE x PREFIX 2 a: b: SCHEMA n TAG", "%R~a* %R~b:*", "~a* ~x %W~*"},
	{"FT.CREATE x SCHEMA n TAG", "%R~*", "~x* %W~*"},
	{"HIDX.FROM t WHERE n>0", "%R~t:*", "~t ~t:a* %W~*"},
	{"HIDX.FROM app:t WHERE n>0", "%R~t:*", "~app:*"},
	{"XREAD STREAMS __cdc__:app:0 0", "%R~*", "~__cdc__:* %W~*"},
	{"XRANGE __cdc__:app:0 - +", "%R~*", "~__cdc__:*"},
	{"XINFO STREAM __cdc__:app:0", "%R~*", "~__cdc__:*"},
	{"XREADGROUP GROUP g c STREAMS __cdc__:app:0 >", "%R~* ~__cdc__:*", "~__cdc__:*"},
	{"XAUTOCLAIM __cdc__:app:0 g c 0 0", "%R~* ~__cdc__:*", "~__cdc__:*"},
	{"XGROUP DESTROY __cdc__:app:0 g", "%R~* ~__cdc__:*", "%R~*"},
}

func TestUnnamedKeysNeedTheirRights(t *testing.T) {
	for _, c := range reaching {
		spec, args := resolved(t, c.line)
		if d := withRules(t, "+@all "+c.enough).Check(spec, args); d.Reason != Allowed {
			t.Errorf("%s with %s: refused for %s", c.line, c.enough, d.Object(spec, args))
		}
		// A selector that has the keys, but not the command, doesn't help.
		if d := withRules(t, "+@all "+c.tooLittle+" (~* +ping)").Check(spec, args); d.Reason != NoKey {
			t.Errorf("%s with %s: got %v, want a refused key", c.line, c.tooLittle, d.Reason)
		}
	}
}

// keyless lists the other commands without keys, by the reason why Check asks for no key. A name stands for
// its subcommands too.
var keyless = map[string]string{
	"package resp asks for the index's prefixes": "ft.search ft.info ft.dropindex",
	"as in Redis, the right to the command is enough": "keys scan randomkey dbsize flushdb flushall ft._list " +
		"cluster|countkeysinslot acl|log",
	"only the node's files get the keys": "save bgsave",
	"it reaches no key": "ping echo quit reset auth hello select time info role lastsave wait waitaof replconf " +
		"readonly readwrite multi exec discard unwatch command config latency module pubsub script function " +
		"subscribe unsubscribe psubscribe punsubscribe publish " +
		"acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|list acl|setuser acl|users acl|whoami " +
		"acl|save acl|load slowlog|len slowlog|reset " +
		"client|caching client|capa client|getname client|getredir client|id client|info client|kill client|list " +
		"client|no-evict client|no-touch client|pause client|reply client|setinfo client|setname " +
		"client|trackinginfo client|unblock client|unpause " +
		"cluster|info cluster|keyslot cluster|myid cluster|nodes cluster|replicas cluster|shards cluster|slaves " +
		"cluster|slots memory|doctor memory|malloc-stats memory|purge memory|stats",
}

func TestEveryCommandHasARuleForItsKeys(t *testing.T) {
	var listed []string
	for _, names := range keyless {
		listed = append(listed, strings.Fields(names)...)
	}
	for _, c := range reaching {
		spec, _ := resolved(t, c.line)
		listed = append(listed, spec.Name)
	}
	for _, family := range command.All() {
		specs := family.Subcommands
		if specs == nil {
			specs = []*command.Spec{family}
		}
		for _, spec := range specs {
			named := spec.Scope != command.ScopeNamespace &&
				(spec.FirstKey > 0 || spec.NumKeys > 0 || spec.MoreKeys != nil)
			if slices.ContainsFunc(spec.KeySpecs, func(k command.KeySpec) bool { return k.Unknown }) {
				named = false
			}
			idle := spec.Refusal != "" || strings.HasSuffix(spec.Name, "|help")
			if !named && !idle && !slices.Contains(listed, spec.Name) && !slices.Contains(listed, family.Name) {
				t.Errorf("%s doesn't name its keys: give it a rule in unnamed.go, or list it in keyless", spec.Name)
			}
		}
	}
}

// A command that writes, with flags that ask for no right to write, would be open to a user who may only read.
func TestEveryWriteNeedsTheRightToWrite(t *testing.T) {
	reader := withRules(t, "+@all %R~*")
	lines := map[string]string{
		"sort": "k STORE d", "georadius": "k 0 0 1 m STORE d", "georadiusbymember": "k m 1 m STORE d",
		"bitfield": "k SET u1 0 1", "xreadgroup": "GROUP g c STREAMS k >",
	}
	// These have Redis's flags. They change only a cache in the value, or the state of a consumer group.
	asInRedis := []string{"pfcount", "xreadgroup"}
	for _, family := range command.All() {
		for _, spec := range append([]*command.Spec{family}, family.Subcommands...) {
			writes := spec.Scope == command.ScopeKeys && spec.Flags&command.Write != 0
			if !writes || slices.Contains(asInRedis, spec.Name) {
				continue
			}
			rest := lines[spec.Name]
			if rest == "" {
				rest = strings.Repeat("1 ", max(spec.Arity, -spec.Arity, 6))
			}
			args := bytes.Fields([]byte(strings.Replace(spec.Name, "|", " ", 1) + " " + rest))
			if reader.Check(spec, args).Reason != NoKey {
				t.Errorf("%s needs no right to write", spec.Name)
			}
		}
	}
}

func TestCheckOfPatternsAllocatesNothing(t *testing.T) {
	u := withRules(t, "+@all -@dangerous %R~shared:* ~app:*:[0-9]* ~app:*")
	lines := []string{"GET app:1", "GET shared:1", "SET app:x:1 v", "MSET app:1 v app:2 v", "EVAL x 1 app:1"}
	for _, line := range lines {
		spec, args := resolved(t, line)
		var d Denial
		if n := testing.AllocsPerRun(10, func() { d = u.Check(spec, args) }); n > 0 || d.Reason != Allowed {
			t.Errorf("%s: %v, with %v allocations", line, d.Reason, n)
		}
	}
}
