package e2e

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cli/test/robustness"
)

// contents maps keys to their content.
type contents = map[string]robustness.Entry

// copiedRow is the object that a record of state has for a key, or the row that a reader made
// of it.
type copiedRow struct {
	Key         string          `json:"key"`
	KeyEncoding string          `json:"key_encoding"`
	Type        string          `json:"type"`
	Value       json.RawMessage `json:"value"`
	Encoding    string          `json:"encoding"`
	ExpireAt    int64           `json:"expire_at"`
}

// contentsOf decodes rows. In flat ones, an object, a list or a document is a string with its
// JSON.
func contentsOf(rows map[string][]byte, flat bool) (contents, error) {
	all := contents{}
	for _, row := range rows {
		var r copiedRow
		err := json.Unmarshal(row, &r)
		if err == nil && flat && r.Type != "string" {
			var text string
			err = json.Unmarshal(r.Value, &text)
			r.Value = json.RawMessage(text)
		}
		key := decoded(&err, r.Key, r.KeyEncoding)
		kind := r.Type
		if kind == "json" {
			kind = "ReJSON-RL" // as TYPE answers
		}
		all[key] = robustness.Entry{Type: kind, Value: r.content(&err), ExpireAt: r.ExpireAt}
		if err != nil {
			return nil, fmt.Errorf("%w in %.300s", err, row)
		}
	}
	return all, nil
}

// withPlainDocuments gives equal JSON documents the same text.
func withPlainDocuments(all contents) contents {
	for key, e := range all {
		var document any
		if e.Type == "ReJSON-RL" && json.Unmarshal([]byte(e.Value), &document) == nil {
			text, _ := json.Marshal(document) // it was decoded
			e.Value = string(text)
			all[key] = e
		}
	}
	return all
}

func decoded(err *error, s, encoding string) string {
	if encoding == "" {
		return s
	}
	plain, wrong := base64.StdEncoding.DecodeString(s)
	*err = errors.Join(*err, wrong)
	return string(plain)
}

// content returns the value as robustness.Entry has it.
func (r *copiedRow) content(err *error) string {
	parse := func(into any) { *err = errors.Join(*err, json.Unmarshal(r.Value, into)) }
	text := func(s string) string { return decoded(err, s, r.Encoding) }
	var elements []string
	switch r.Type {
	case "string":
		var value string
		parse(&value)
		return text(value)
	case "json":
		return string(r.Value)
	case "hash":
		var fields map[string]string
		parse(&fields)
		for field, value := range fields {
			elements = append(elements, robustness.Joined(text(field), text(value)))
		}
	case "zset":
		var scores map[string]json.RawMessage
		parse(&scores)
		for member, score := range scores {
			f, wrong := strconv.ParseFloat(strings.Trim(string(score), `"`), 64)
			*err = errors.Join(*err, wrong)
			elements = append(elements, robustness.Joined(text(member), strconv.FormatFloat(f, 'g', -1, 64)))
		}
	case "stream":
		var entries map[string][]string
		parse(&entries)
		for entry, texts := range entries {
			for _, s := range texts {
				entry = robustness.Joined(entry, text(s))
			}
			elements = append(elements, entry)
		}
	default:
		parse(&elements)
		for i := range elements {
			elements[i] = text(elements[i])
		}
	}
	return robustness.Collected(r.Type, elements)
}

// envelopes folds lines with Debezium's envelope.
func envelopes(lines []byte) (contents, error) {
	rows := map[string][]byte{}
	for line := range bytes.Lines(lines) {
		var e struct{ Before, After json.RawMessage }
		if !bytes.HasSuffix(line, []byte("\n")) {
			break // it is being written
		}
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("%w in %.300s", err, line)
		}
		gone, row := string(e.After) == "null", e.After
		if gone {
			row = e.Before
		}
		var key copiedRow
		if err := json.Unmarshal(row, &key); err != nil {
			return nil, fmt.Errorf("%w in %.300s", err, line)
		}
		if id := key.KeyEncoding + " " + key.Key; gone {
			delete(rows, id)
		} else {
			rows[id] = row
		}
	}
	return contentsOf(rows, false)
}
