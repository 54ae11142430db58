package rdb

import "github.com/zankv/zankv/cdc/event"

// Redis's JSON module stores a document as a module's value: the number of the module's type, with the
// version of its encoding in the lowest 10 bits, then typed fields up to an end mark. Version 3 has one
// field, the document's text. Version 2 also has a number, 0 in documents without an index.
const (
	typeModule = 7

	moduleEnd    = 0
	moduleNumber = 2
	moduleString = 5

	jsonVersion     = 3
	jsonVersionBits = 10
)

// jsonType is the number of "ReJSON-RL": 6 bits for each letter.
var jsonType = func() (id uint64) {
	for _, c := range "ReJSON-RL" {
		for i, letter := range moduleLetters {
			if c == letter {
				id = id<<6 | uint64(i)
			}
		}
	}
	return id
}()

// Value writes the whole value of a string or a JSON document.
func (w *Writer) Value(t event.Type, value []byte) {
	if t != event.TypeJSON {
		w.String(value)
		return
	}
	w.length(jsonType<<jsonVersionBits | jsonVersion)
	w.length(moduleString)
	w.String(value)
	w.length(moduleEnd)
}

// document reads a JSON document. The text isn't checked.
func (r *reader) document() (v Value) {
	id, _ := r.length()
	version := id & (1<<jsonVersionBits - 1)
	if id>>jsonVersionBits != jsonType || version != jsonVersion && version != 2 {
		r.foreign = "a value of the module type " + moduleName(id)
		r.skipModule()
		return v
	}
	v.Type = event.TypeJSON
	if field, _ := r.length(); field != moduleString {
		r.fail("a document without text")
	}
	v.String = r.string()
	if version == 2 {
		field, _ := r.length()
		if n, _ := r.length(); field != moduleNumber || n != 0 {
			r.fail("a document with an index")
		}
	}
	if end, _ := r.length(); end != moduleEnd {
		r.fail("a document that doesn't end")
	}
	return v
}
