package command

import "github.com/zankv/zankv/cluster/command/keyevent"

// keyspaces are the commands on a whole namespace. Each Run does one partition's part.
var keyspaces = []*Spec{
	{Name: "scan", Syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type@6.0.0]",
		Arity: -2, Flags: ReadOnly | TableScan, Scope: ScopeNamespace, Gather: GatherOwn, Run: runScan,
		Categories: []string{"keyspace"}, Tips: []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
		Summary: "Iterates over the keys, a page a call.", Since: "2.8.0", Group: "generic", Complexity: "O(1) a call, O(N) for all N keys"},
	{Name: "randomkey", Arity: 1, Flags: ReadOnly, Scope: ScopeNamespace, Gather: GatherOwn, Run: runRandomKey,
		Categories: []string{"keyspace"}, Tips: []string{"request_policy:all_shards", "response_policy:special", "nondeterministic_output"},
		Summary: "Returns some key.", Since: "1.0.0", Group: "generic", Complexity: "O(log N), N being the number of keys"},
	{Name: "dbsize", Arity: 1, Flags: ReadOnly | Fast, Scope: ScopeNamespace, Gather: GatherSum, Run: runDBSize,
		Categories: []string{"keyspace"}, Tips: []string{"request_policy:all_shards", "response_policy:agg_sum"},
		Summary: "Returns the number of keys.", Since: "1.0.0", Group: "server", Complexity: "O(1)"},
	{Name: "flushdb", Syntax: "[async=(ASYNC@4.0.0|SYNC@6.2.0)]",
		Arity: -1, Flags: Write | Barrier, Scope: ScopeNamespace, Gather: GatherOK, Run: runFlushDB,
		Effect: ReplacesKey | Flushes, Notifies: keyevent.Naming{Silent: true},
		BeginsAgain: countsNothing,
		Categories:  []string{"keyspace", "dangerous"}, Tips: []string{"request_policy:all_shards", "response_policy:all_succeeded"},
		Summary: "Removes all keys.", Since: "1.0.0", Group: "server", Complexity: "O(1), or O(N) for N keys in a namespace that replicates"},
	DelPrefix,
}

// runDBSize counts rows. Like Redis, it includes expired keys that aren't removed yet.
func runDBSize(c *Context) error {
	c.Reply.Int(c.View.Len())
	return nil
}
