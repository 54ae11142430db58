package index

import (
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// ParseDefinition reads the arguments of FT.CREATE that follow its name.
func ParseDefinition(args [][]byte) (*Definition, error) {
	a := &arguments{rest: args}
	if size(args) > MaxCodeBytes {
		a.fail("the definition is too long: the limit is %d bytes", MaxCodeBytes)
	}
	d := &Definition{Name: string(a.next("the index's name"))}
	if !ValidName(d.Name) {
		a.fail("index name %.64q: want 1 to %d bytes of UTF-8 without control characters", d.Name, MaxNameBytes)
	}
	for a.more() && a.peek() != "SCHEMA" {
		d.parseOption(a)
	}
	a.next("SCHEMA")
	for first := true; first || a.more(); first = false {
		d.parseField(a)
	}
	d.tidyPrefixes()
	if a.err == nil && len(d.Code()) > MaxCodeBytes {
		a.fail("the definition is too long: the limit is %d bytes", MaxCodeBytes)
	}
	if a.err != nil {
		return nil, a.err
	}
	return d, nil
}

// ValidName reports whether an index may have a name.
func ValidName(name string) bool {
	return name != "" && len(name) <= MaxNameBytes &&
		utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}

func (d *Definition) parseOption(a *arguments) {
	switch word := a.word("an option"); word {
	case "ON":
		kind := a.word("the type after ON")
		if d.JSON = kind == "JSON"; !d.JSON && kind != "HASH" {
			a.fail("ON %q: want HASH or JSON", kind)
		}
	case "PREFIX":
		for _, p := range a.list(word) {
			d.Prefixes = append(d.Prefixes, string(p))
		}
		if len(d.Prefixes) > MaxPrefixes {
			a.fail("%d prefixes: the limit is %d", len(d.Prefixes), MaxPrefixes)
		}
	// These options concern only TEXT fields. Libraries send them for every index.
	case "STOPWORDS":
		a.list(word)
	case "SCORE", "SCORE_FIELD", "LANGUAGE", "LANGUAGE_FIELD":
		a.next("the value of " + word)
	case "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS", "MAXTEXTFIELDS":
	case "FILTER", "TEMPORARY", "SKIPINITIALSCAN", "PAYLOAD_FIELD", "INDEXALL":
		a.unsupported(word)
	default:
		a.fail("unknown argument %q: want ON, PREFIX or SCHEMA", word)
	}
}

// tidyPrefixes sorts the prefixes, and removes those that select no further keys.
func (d *Definition) tidyPrefixes() {
	slices.Sort(d.Prefixes)
	var kept []string
	for _, p := range d.Prefixes {
		if len(kept) == 0 || !strings.HasPrefix(p, kept[len(kept)-1]) {
			kept = append(kept, p)
		}
	}
	if d.Prefixes = kept; kept == nil {
		d.Prefixes = []string{""}
	}
}

func (d *Definition) parseField(a *arguments) {
	f := Field{Source: string(a.next("a field"))}
	if f.Name = f.Source; a.take("AS") {
		f.Name = string(a.next("the name after AS"))
	}
	f.Type = Type(a.word("the type of a field"))
	switch f.Type {
	case Tag, Numeric:
	case Int64, Int32, String:
		if d.JSON {
			a.unsupported("the type " + string(f.Type) + " in JSON documents")
		}
	case "TEXT", "VECTOR", "GEO", "GEOSHAPE":
		a.fail("%s fields are not supported (field %.64q): use TAG or NUMERIC", f.Type, f.Name)
	default:
		a.fail("field %.64q has the unknown type %q: want TAG or NUMERIC", f.Name, f.Type)
	}
	if f.Type == Tag && !d.JSON {
		f.Separator = ","
	}
	for f.parseOption(a) {
	}
	if d.JSON {
		var err error
		if f.path, err = jsondoc.ParsePath(f.Source); err != nil {
			a.fail("invalid JSONPath %.64q: %v", f.Source, err)
		}
	}
	switch {
	case f.Name == "":
		a.fail("a field has an empty name")
	case f.IndexEmpty && f.Type != Tag:
		a.fail("field %.64q is %s: INDEXEMPTY needs TAG", f.Name, f.Type)
	case f.IndexMissing && f.NoIndex:
		a.fail("field %.64q can't have both NOINDEX and INDEXMISSING", f.Name)
	case d.Field(f.Name) >= 0:
		a.fail("Duplicate field in schema - %.64s", f.Name)
	case len(d.Fields) == MaxFields:
		a.fail("too many fields: the limit is %d", MaxFields)
	}
	d.Fields = append(d.Fields, f)
}

// parseOption reads an option of the field. It returns false if the next field begins instead.
func (f *Field) parseOption(a *arguments) bool {
	word := a.peek()
	switch {
	case len(a.rest) > 3 && string(a.rest[1]) == "AS" && string(a.rest[2]) != "AS":
		return false // a field with a name of its own may be called like an option
	case f.Type == Tag && a.take("SEPARATOR"):
		if f.Separator = string(a.next("the separator")); len(f.Separator) != 1 {
			a.fail("the separator of tags is %.32q: want one character", f.Separator)
		}
	case f.Type == Tag && a.take("CASESENSITIVE"):
		f.CaseSensitive = true
	case f.Type == String && a.take("PREFIXLEN"):
		f.PrefixLen = a.number("PREFIXLEN", 1, math.MaxInt32)
	case a.take("SORTABLE"):
		f.Sortable = true
	case a.take("NOINDEX"):
		f.NoIndex = true
	case a.take("UNF"), a.take("WITHSUFFIXTRIE"): // they change no match
	case a.take("INDEXEMPTY"):
		f.IndexEmpty = true
	case a.take("INDEXMISSING"):
		f.IndexMissing = true
	case word == "UNIQUE":
		a.unsupported(word)
	default:
		return false
	}
	return true
}
