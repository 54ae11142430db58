package index

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// Limits of definitions.
const (
	MaxIndexes   = 256 // of a namespace
	MaxFields    = 1024
	MaxPrefixes  = 64
	MaxNameBytes = 512
	MaxCodeBytes = 128 << 10
)

// ErrTooMany refuses an index beyond MaxIndexes.
var ErrTooMany = fmt.Errorf("ERR the namespace has %d indexes, which is the limit", MaxIndexes)

// Type is the type of a field.
type Type string

// Tag and Numeric are Redis's types. The others are those of the original ZanKV, for hashes only.
const (
	Tag     Type = "TAG"     // texts, trimmed and usually without case
	Numeric Type = "NUMERIC" // doubles
	Int64   Type = "INT64"
	Int32   Type = "INT32"
	String  Type = "STRING" // the whole value, byte for byte
)

// Number reports whether the type's values are numbers.
func (t Type) Number() bool { return t == Numeric || t.Integer() }

// Integer reports whether the type's values are integers.
func (t Type) Integer() bool { return t == Int64 || t == Int32 }

// Field is a field of a hash, or a path in a JSON document, that an index covers.
type Field struct {
	// Source is the hash field or the path. Queries use Name.
	Source, Name string
	Type         Type
	// Separator splits a value into tags; "" for none.
	Separator     string
	CaseSensitive bool
	// Sortable is only reported: results can be sorted by any field. A field with NoIndex has no
	// entries, and can't be in a condition.
	Sortable, NoIndex bool
	// IndexEmpty makes the empty tag a term. IndexMissing allows the condition ismissing.
	IndexEmpty, IndexMissing bool
	// PrefixLen is the number of a String's bytes that its entry holds, if that is less than usual.
	PrefixLen int

	path *jsondoc.Path // nil in a hash
}

// Definition describes an index. Only ParseDefinition and the functions that call it make a valid one.
type Definition struct {
	Name string
	// JSON says that the index covers JSON documents instead of hashes.
	JSON bool
	// Prefixes select the keys. They are sorted, and none begins with another. "" stands for all keys.
	Prefixes []string
	Fields   []Field
}

// Covers reports whether a key has one of the index's prefixes.
func (d *Definition) Covers(key []byte) bool {
	for _, p := range d.Prefixes {
		if len(key) >= len(p) && string(key[:len(p)]) == p {
			return true
		}
	}
	return false
}

// Field returns the number of the field with a name, or -1.
func (d *Definition) Field(name string) int {
	return slices.IndexFunc(d.Fields, func(f Field) bool { return f.Name == name })
}

// KeyType returns the word for the type of the keys: HASH or JSON.
func (d *Definition) KeyType() string {
	if d.JSON {
		return "JSON"
	}
	return "HASH"
}

// Command returns the FT.CREATE that makes the index, without options that have no effect.
func (d *Definition) Command() []string {
	args := []string{"FT.CREATE", d.Name, "ON", d.KeyType(), "PREFIX", strconv.Itoa(len(d.Prefixes))}
	args = append(append(args, d.Prefixes...), "SCHEMA")
	for i := range d.Fields {
		f := &d.Fields[i]
		args = append(append(args, f.Source, "AS", f.Name, string(f.Type)), f.options()...)
	}
	return args
}

// options returns the words of FT.CREATE that follow the field's type.
func (f *Field) options() (words []string) {
	if f.Separator != "" {
		words = append(words, "SEPARATOR", f.Separator)
	}
	if f.PrefixLen != 0 {
		words = append(words, "PREFIXLEN", strconv.Itoa(f.PrefixLen))
	}
	return append(words, f.Flags()...)
}

// Flags returns the options that have no value.
func (f *Field) Flags() (words []string) {
	for _, flag := range [...]struct {
		set  bool
		word string
	}{
		{f.CaseSensitive, "CASESENSITIVE"}, {f.Sortable, "SORTABLE"}, {f.NoIndex, "NOINDEX"},
		{f.IndexEmpty, "INDEXEMPTY"}, {f.IndexMissing, "INDEXMISSING"},
	} {
		if flag.set {
			words = append(words, flag.word)
		}
	}
	return words
}

// Code returns the form in which the definition is stored and carried. It is Command in one line of
// ASCII, with each argument after the first as a Go string:
//
//	FT.CREATE "ages" "ON" "HASH" "PREFIX" "1" "user:" "SCHEMA" "age" "AS" "age" "NUMERIC"
func (d *Definition) Code() []byte {
	args := d.Command()
	code := []byte(args[0])
	for _, arg := range args[1:] {
		code = strconv.AppendQuoteToASCII(append(code, ' '), arg)
	}
	return code
}

// Decode reads a Code. It refuses any other spelling of a definition.
func Decode(code []byte) (*Definition, error) {
	rest, _ := strings.CutPrefix(string(code), "FT.CREATE")
	var args [][]byte
	for rest != "" {
		quoted, err := strconv.QuotedPrefix(rest[1:])
		if err != nil {
			break
		}
		arg, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
		args, rest = append(args, []byte(arg)), rest[1+len(quoted):]
	}
	d, err := ParseDefinition(args)
	if err != nil || !bytes.Equal(d.Code(), code) {
		return nil, fmt.Errorf("ERR %.80q isn't a definition of an index that this release knows", code)
	}
	return d, nil
}

// Format returns the event format that a cluster needs to store the definition.
func (d *Definition) Format() byte {
	if slices.ContainsFunc(d.Fields, func(f Field) bool { return f.IndexEmpty || f.IndexMissing }) {
		return event.IndexOptionsFormat
	}
	return event.IndexFormat
}

// FormatOf is Format for a Code. A deletion's empty code needs event.IndexFormat. So does a code that
// this release can't read, which leaves the decision to the partition that gets it.
func FormatOf(code []byte) byte {
	if d, err := Decode(code); err == nil {
		return d.Format()
	}
	return event.IndexFormat
}

// OfTable returns an index as the original ZanKV defines them: on one field of a table's hashes. Its
// name is TABLE:NAME.
func OfTable(table, name, field string, t Type, prefixLen int) (*Definition, error) {
	if table == "" || strings.Contains(table, ":") || name == "" {
		return nil, fmt.Errorf("ERR index %.64q of table %.64q: want a name, and a table without a colon", name, table)
	}
	d := Definition{
		Name: table + ":" + name, Prefixes: []string{table + ":"},
		Fields: []Field{{Source: field, Name: field, Type: t, PrefixLen: prefixLen}},
	}
	var args [][]byte
	for _, arg := range d.Command()[1:] {
		args = append(args, []byte(arg))
	}
	return ParseDefinition(args)
}

// Table returns the arguments of OfTable. ok is false if that can't have made the index.
func (d *Definition) Table() (table, name string, ok bool) {
	table, name, _ = strings.Cut(d.Name, ":")
	t := d.Fields[0].Type
	ok = name != "" && len(d.Fields) == 1 && t != Tag && t != Numeric && slices.Equal(d.Prefixes, []string{table + ":"})
	return table, name, ok
}
