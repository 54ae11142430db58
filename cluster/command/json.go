package command

import (
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// The error texts of RedisJSON 2.6. Those about JSON and paths that can't be parsed are our own.
const (
	errJSONKey    = "Existing key has wrong Redis type"
	errJSONNone   = "ERR could not perform this operation on a key that doesn't exist"
	errJSONRoot   = "ERR new objects must be created at the root"
	errJSONStatic = "Err wrong static path"
	errJSONRange  = "ERR array index out of range"
	errJSONInsert = "ERR index out of bounds"
	errJSONNumber = "ERR result is not a number"
	errJSONInput  = "ERR bad input number"
	errJSONFormat = "ERR wrong format"
	errJSONDepth  = "ERR the document would have more than 128 levels"
	errJSONReply  = "ERR the values that the paths find are too long together"
)

func pathMissing(path string) string { return oneLine("ERR Path '" + path + "' does not exist") }

func pathMissingOr(path, or string) string { return pathMissing(path) + " or " + or }

func jsonExpected(want string, got []byte) string {
	return fmt.Sprintf("WRONGTYPE wrong type of path value - expected %s but found %s", want, jsondoc.KindOf(got))
}

// jsons are the commands of RedisJSON, and json.keyexists and json.mkget of ZanKV. A document is the
// value of its key, as a string is. A change of a part writes the whole document.
var jsons = []*Spec{
	jsonSpec("json.set", "key path value [condition=(NX|XX)] [FORMAT format]", -4, Write|DenyOOM, runJSONSet, "RW update", "Writes a JSON document, or a part of it.").
		withEffect(ReplacesKey | ReplacesDocument),
	jsonSpec("json.merge", "key path value", 4, Write|DenyOOM, runJSONMerge, "RW update", "Merges JSON into a document: null removes members."),
	jsonSpec("json.get", "key [INDENT indent] [NEWLINE newline] [SPACE space] [path...]", -2, ReadOnly, runJSONGet, "RO access", "Returns parts of a JSON document."),
	jsonSpec("json.del", "key [path]", -2, Write, runJSONDel, "RW delete", "Removes parts of a JSON document, or all of it.").
		withEffect(ReplacesKey),
	jsonSpec("json.forget", "key [path]", -2, Write, runJSONDel, "RW delete", "Removes parts of a JSON document, or all of it.").
		withEffect(ReplacesKey),
	jsonSpec("json.type", "key [path]", -2, ReadOnly, runJSONType, "RO access", "Returns the types of values."),
	jsonSpec("json.numincrby", "key path value", 4, Write|DenyOOM, runJSONIncrease, "RW access update", "Adds to numbers."),
	jsonSpec("json.nummultby", "key path value", 4, Write|DenyOOM, runJSONMultiply, "RW access update", "Multiplies numbers."),
	jsonSpec("json.numpowby", "key path value", 4, Write|DenyOOM, runJSONPower, "RW access update",
		"Raises numbers to a power."),
	jsonSpec("json.strappend", "key [path] value", -3, Write|DenyOOM, runJSONStrAppend, "RW access update", "Appends to strings."),
	jsonSpec("json.strlen", "key [path]", -2, ReadOnly, runJSONStrLen, "RO access", "Returns the lengths of strings."),
	jsonSpec("json.arrappend", "key path value...", -4, Write|DenyOOM, runJSONArrAppend, "RW access update", "Appends items to arrays."),
	jsonSpec("json.arrindex", "key path value [range=(start:integer [stop:integer])]", -4, ReadOnly, runJSONArrIndex, "RO access", "Finds an item in arrays."),
	jsonSpec("json.arrinsert", "key path index value...", -5, Write|DenyOOM, runJSONArrInsert, "RW access update", "Inserts items into arrays."),
	jsonSpec("json.arrlen", "key [path]", -2, ReadOnly, runJSONArrLen, "RO access", "Returns the lengths of arrays."),
	jsonSpec("json.arrpop", "key [place=(path [index])]", -2, Write, runJSONArrPop, "RW access delete", "Removes an item of arrays and returns it."),
	jsonSpec("json.arrtrim", "key path start stop:integer", 5, Write, runJSONArrTrim, "RW access delete", "Keeps a range of arrays."),
	jsonSpec("json.objkeys", "key [path]", -2, ReadOnly, runJSONObjKeys, "RO access", "Returns the names of objects' members."),
	jsonSpec("json.objlen", "key [path]", -2, ReadOnly, runJSONObjLen, "RO access", "Returns how many members objects have."),
	jsonSpec("json.toggle", "key path", 3, Write, runJSONToggle, "RW access update", "Turns true into false and false into true."),
	jsonSpec("json.clear", "key [path]", -2, Write, runJSONClear, "RW update", "Empties objects and arrays, and sets numbers to 0."),
	jsonSpec("json.resp", "key [path]", -2, ReadOnly, runJSONResp, "RO access", "Returns values as replies of the protocol."),
	jsonSpec("json.keyexists", "key", 2, ReadOnly|Fast, runJSONKeyExists, "RO", "Says whether a key has a JSON document. A command of ZanKV's own."),
	{Name: "json.debug", Syntax: "subcommand=(memory=(MEMORY key [path])|HELP)", Arity: -2, Flags: ReadOnly, FirstKey: 2, LastKey: 2, KeyStep: 1, Scope: ScopeKeys, Run: runJSONDebug,
		KeyAccess: "RO", Summary: "Returns the bytes that values take in the store.", Since: "1.0.0", Group: "json", Complexity: "O(N), N being the size of the document"},
	jsonsSpec("json.mget", "Returns parts of several JSON documents."),
	jsonsSpec("json.mkget", "Returns parts of several JSON documents. ZanKV's own name for JSON.MGET."),
	{Name: "json.mset", Syntax: "document=(key path value)...", Arity: -4, Flags: Write | DenyOOM, FirstKey: 1, LastKey: -1, KeyStep: 3, Scope: ScopeKeys, Run: runJSONMSet,
		Effect:    ReplacesKey | ReplacesDocument | WritesKeysRead,
		KeyAccess: "RW update", Summary: "Writes several JSON documents, or parts of them.", Since: "2.6.0", Group: "json", Complexity: "O(N), N being the size of the documents"},
}

func jsonSpec(name, syntax string, arity int, flags Flags, run func(*Context) error, access, summary string) *Spec {
	return &Spec{Name: name, Syntax: syntax, Arity: arity, Flags: flags, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: run,
		KeyAccess: access, Summary: summary, Since: "1.0.0", Group: "json", Complexity: "O(N), N being the size of the document"}
}

// jsonsSpec returns JSON.MGET under a name.
func jsonsSpec(name, summary string) *Spec {
	s := jsonSpec(name, "key... path", -3, ReadOnly, runJSONMGet, "RO access", summary)
	s.LastKey, s.Gather, s.Complexity = -2, GatherArray, "O(N), N being the size of the documents"
	return s
}

// lookJSON is look for commands on documents. If the key holds another type, it replies an error and ok is
// false.
func (c *Context) lookJSON(key []byte) (r *row, ok bool, err error) {
	r, err = c.look(key)
	if err == nil && r.live && r.Type != event.TypeJSON {
		c.Reply.Error(errJSONKey)
		return nil, false, nil
	}
	return r, err == nil, err
}

// path parses the path Args[i], by default the whole document as a legacy path.
func (c *Context) path(i int) (*jsondoc.Path, bool) {
	text := "."
	if i < len(c.Args) {
		text = string(c.Args[i])
	}
	p, err := jsondoc.ParsePath(text)
	if err != nil {
		c.Reply.Error(oneLine("ERR " + err.Error()))
	}
	return p, err == nil
}

// find returns what a path finds in a document, to be edited.
func (c *Context) find(p *jsondoc.Path, doc []byte) (*jsondoc.Found, bool) {
	return c.foundOrError(p.Find(doc))
}

// foundOrError replies the error of a path, if there is one.
func (c *Context) foundOrError(found *jsondoc.Found, err error) (*jsondoc.Found, bool) {
	if err != nil {
		c.Reply.Error("ERR " + err.Error())
	}
	return found, err == nil
}

// parseJSON parses the argument Args[i].
func (c *Context) parseJSON(i int) ([]byte, bool) {
	doc, err := jsondoc.Parse(nil, c.Args[i])
	if err != nil {
		c.Reply.Error(oneLine("ERR " + err.Error()))
	}
	return doc, err == nil
}

// lookPath finds the values of the path Args[key+1] in the document at Args[key], for a command that only reads.
// found is nil if there is no document. ok is false if an error was replied or returned.
func (c *Context) lookPath(key int) (p *jsondoc.Path, found *jsondoc.Found, ok bool, err error) {
	r, ok, err := c.lookJSON(c.Args[key])
	if !ok {
		return nil, nil, false, err
	}
	if p, ok = c.path(key + 1); ok && r.live {
		found, ok = c.foundOrError(p.Read(r.Value))
	}
	return p, found, ok, nil
}
