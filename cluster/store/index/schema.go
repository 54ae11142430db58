package index

import (
	"errors"
	"fmt"
	"slices"
)

// Schema describes an index of a table in the JSON of the original ZanKV.
type Schema struct {
	Name      string `json:"name"`
	Field     string `json:"index_field"`
	PrefixLen int32  `json:"prefix_len"`
	Unique    int32  `json:"unique"`
	ValueType int    `json:"value_type"`
	State     State  `json:"state"`
}

// valueTypes has the types by Schema.ValueType.
var valueTypes = []Type{Int64, Int32, String}

// Definition returns the index that a schema describes for a table. It ignores State.
func (s *Schema) Definition(table string) (*Definition, error) {
	switch {
	case s.Unique != 0:
		return nil, errors.New("ERR unique is not supported: each partition indexes only its own keys")
	case s.Name == "" || s.Field == "":
		return nil, errors.New("ERR an index needs a name and an index_field")
	case s.ValueType < 0 || s.ValueType >= len(valueTypes):
		return nil, fmt.Errorf("ERR value_type %d: want 0 (int64), 1 (int32) or 2 (string)", s.ValueType)
	case s.PrefixLen < 0 || s.PrefixLen > 0 && valueTypes[s.ValueType] != String:
		return nil, fmt.Errorf("ERR prefix_len %d: want 0, or a number of bytes with value_type 2", s.PrefixLen)
	}
	return OfTable(table, s.Name, s.Field, valueTypes[s.ValueType], int(s.PrefixLen))
}

// Schema is the reverse of Schema.Definition. ok is false if the index isn't one of a table.
func (d *Definition) Schema() (table string, s Schema, ok bool) {
	table, s.Name, ok = d.Table()
	f := &d.Fields[0]
	s.Field, s.PrefixLen, s.ValueType = f.Source, int32(f.PrefixLen), slices.Index(valueTypes, f.Type)
	return table, s, ok
}
