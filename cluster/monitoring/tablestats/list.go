// Package tablestats adds up the keys and bytes of tables over partitions and nodes.
//
// A table is the part of a key before its first colon. Nothing is counted while clients write: each
// partition answers a Query from its rows with a List, which is bounded in length and in time. A list
// that had to stop says where. A sum of lists stops where the first of them does, so a table is never
// shown with the keys of only some partitions. The next page begins there.
package tablestats

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"
)

// Table holds the figures of one table.
type Table struct {
	Name string // any bytes but a colon
	// Keys includes expired keys that aren't removed yet. It is exact unless Estimated is set.
	Keys      int64
	Estimated bool
	// Bytes estimates the space that the table's rows take.
	Bytes int64
}

// start returns the lowest key that the table can have. Tables are ordered by it, as their keys are.
func (t *Table) start() string { return t.Name + ":" }

// tableJSON has the original ZanKV's names.
type tableJSON struct {
	Name        string `json:"name"`
	Encoding    string `json:"enc,omitempty"`
	Keys        int64  `json:"key_num"`
	Exact       bool   `json:"key_num_exact"`
	Approximate int64  `json:"approximate_key_num"`
	Bytes       int64  `json:"disk_bytes_usage"`
}

// MarshalJSON implements json.Marshaler. A name that isn't UTF-8 is written in base64.
func (t Table) MarshalJSON() ([]byte, error) {
	j := tableJSON{Name: t.Name, Keys: t.Keys, Exact: !t.Estimated, Approximate: t.Keys, Bytes: t.Bytes}
	if !utf8.ValidString(t.Name) {
		j.Name, j.Encoding = base64.StdEncoding.EncodeToString([]byte(t.Name)), "base64"
	}
	return json.Marshal(j)
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Table) UnmarshalJSON(text []byte) error {
	var j tableJSON
	if err := json.Unmarshal(text, &j); err != nil {
		return err
	}
	*t = Table{Name: j.Name, Keys: j.Keys, Estimated: !j.Exact, Bytes: j.Bytes}
	if j.Encoding == "" {
		return nil
	}
	name, err := base64.StdEncoding.DecodeString(j.Name)
	t.Name = string(name)
	return err
}

// List holds the tables of one or more partitions, in the order of their keys.
type List struct {
	// Keys is the exact number of all keys, listed or not.
	Keys int64 `json:"keys"`
	// WithoutTable is the exact number of keys without a colon. It is nil unless the list has all
	// tables.
	WithoutTable *int64  `json:"keys_without_table,omitempty"`
	Tables       []Table `json:"tables"`
	// Next is where the list stops, or "" if it goes to the end.
	Next Cursor `json:"next,omitempty"`
}

// add adds another partition's or node's list.
func (l *List) add(other *List, q *Query) {
	l.Keys += other.Keys
	if l.WithoutTable != nil && other.WithoutTable != nil {
		l.WithoutTable = new(*l.WithoutTable + *other.WithoutTable)
	} else {
		l.WithoutTable = nil
	}
	all := slices.Concat(l.Tables, other.Tables)
	slices.SortFunc(all, func(a, b Table) int { return strings.Compare(a.start(), b.start()) })
	l.Tables = []Table{}
	names := 0
	for _, t := range all {
		if n := len(l.Tables); n > 0 && l.Tables[n-1].Name == t.Name {
			sum := &l.Tables[n-1]
			sum.Keys, sum.Bytes, sum.Estimated = sum.Keys+t.Keys, sum.Bytes+t.Bytes, sum.Estimated || t.Estimated
			continue
		}
		if q.Full(len(l.Tables), names) {
			l.Next = l.Next.earlier(Cursor(t.start()))
			break
		}
		l.Tables, names = append(l.Tables, t), names+len(t.Name)
	}
	l.stopAt(l.Next.earlier(other.Next))
}

// stopAt ends the list at a cursor that isn't after its Next.
func (l *List) stopAt(next Cursor) {
	if next == "" {
		return
	}
	l.Next, l.WithoutTable = next, nil
	l.Tables = slices.DeleteFunc(l.Tables, func(t Table) bool { return t.start() >= string(next) })
}
