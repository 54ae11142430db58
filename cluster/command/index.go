package command

// ErrIndexFormat is the reply to a definition while replicas may run a release without secondary indexes.
const ErrIndexFormat = "ERR secondary indexes need a newer event format: " +
	"upgrade all nodes, then run placedriver ctl upgrade formats"

// ErrIndexOptionsFormat is the same for a release without INDEXMISSING and INDEXEMPTY.
const ErrIndexOptionsFormat = "ERR INDEXMISSING and INDEXEMPTY need a newer event format: " +
	"upgrade all nodes, then run placedriver ctl upgrade formats"

// indexes are the commands of secondary indexes. The front end answers them, and asks the partitions
// with the steps in index_step.go.
var indexes = []*Spec{
	indexSpec("ft.create", "index:string [data_type=ON type:string] [prefixes=PREFIX (count prefix...)] "+
		"SCHEMA, fields=(field [AS alias] field-type [option...])...",
		-5, Write|DenyOOM, "Defines a secondary index, and begins to build it."),
	inCategories(indexSpec("ft.dropindex", "index:string [DD]", -2, Write,
		"Removes a secondary index. With DD, also its keys."), "search", "dangerous"),
	indexSpec("ft.search", "index:string query [NOCONTENT] [return=RETURN (count field...)] "+
		"[sortby=SORTBY (field [order=(ASC|DESC)])] [limit=LIMIT (offset count)] [params=PARAMS (count pair=(name value)...)] "+
		"[TIMEOUT milliseconds] [DIALECT dialect:integer]",
		-3, ReadOnly, "Returns the keys that match a query, and their number."),
	indexSpec("ft.info", "index:string", 2, ReadOnly, "Describes a secondary index."),
	inCategories(indexSpec("ft._list", "", 1, ReadOnly, "Lists the secondary indexes."), "search", "admin"),
	indexSpec("hidx.from", "table WHERE condition [limit=LIMIT (offset count)] [command...]",
		-4, ReadOnly, "Returns the hashes of a table whose field lies in a range. A command of ZanKV's own."),
	{Name: "ft.aggregate", Syntax: "index:string query [option...]", Arity: -3, Flags: NoScript, Scope: ScopeConnection,
		Refusal: "ERR FT.AGGREGATE is not supported: use FT.SEARCH",
		Summary: "Refused: indexes only find and sort keys.", Since: "1.1.0", Group: "search", Complexity: "O(1)"},
}

func indexSpec(name, syntax string, arity int, flags Flags, summary string) *Spec {
	return &Spec{Name: name, Syntax: syntax, Arity: arity, Flags: flags | NoScript | NoMulti,
		Scope: ScopeNamespace, Gather: GatherOwn, Run: runInFrontEnd,
		Summary: summary, Since: "1.0.0", Group: "search", Complexity: "O(P + N) for P partitions and N candidates"}
}

func inCategories(s *Spec, categories ...string) *Spec {
	s.Categories = categories
	return s
}

func runInFrontEnd(c *Context) error {
	c.Reply.Error("ERR " + c.Spec.Name + " concerns all partitions, and can't run in one")
	return nil
}
