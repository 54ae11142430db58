package configfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/textfile"
)

// Decode decodes a configuration into c, which holds the defaults. It skips the keys in ignore, and
// returns those that it has met. The key of an object within the configuration is written as
// object.key there. Any other unknown key is an error.
func Decode(b []byte, c any, ignore []string) (ignored []string, err error) {
	var wrapped map[string]json.RawMessage
	if err := json.Unmarshal(b, &wrapped); err != nil {
		return nil, explain(b, c, err)
	}
	if inner, ok := wrapped["server_conf"]; ok {
		if delete(wrapped, "server_conf"); len(wrapped) > 0 {
			others := strings.Join(slices.Sorted(maps.Keys(wrapped)), ", ")
			return nil, fmt.Errorf("keys beside server_conf: %s: put them into it", others)
		}
		b = append(lineEnds(b[:bytes.Index(b, inner)]), inner...)
	}
	b, ignored = normalize(b, "", ignore)
	return ignored, explain(b, c, decodeStrictly(b, c))
}

// DecodeValues is Decode for the content of a file in another format.
func DecodeValues(values map[string]any, c any, ignore []string) (ignored []string, err error) {
	b, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	b, ignored = normalize(b, "", ignore)
	err = decodeStrictly(b, c)
	if u, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return nil, fmt.Errorf("key %s: got a value of type %s, want %s", keyOf(u), u.Value, wanted(u))
	}
	return ignored, explain(b, c, err)
}

func decodeStrictly(b []byte, c any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(c); err != nil {
		return err
	}
	return cmp.Or(textfile.CheckJSON(b, c), expandPaths(c))
}

// normalize returns valid JSON without the members in ignore, and their keys. Sizes and durations become
// numbers. The members stay on their lines, for the sake of error messages. Any value but an object is
// returned as it is.
func normalize(object []byte, prefix string, ignore []string) (kept []byte, ignored []string) {
	d := json.NewDecoder(bytes.NewReader(object))
	if first, _ := d.Token(); first != json.Delim('{') {
		return object, nil
	}
	from := d.InputOffset()
	kept = slices.Clone(object[:from])
	for empty := true; d.More(); from = d.InputOffset() {
		name, _ := d.Token() // neither call fails, because the text is valid
		var value json.RawMessage
		_ = d.Decode(&value)
		key, member := prefix+fmt.Sprint(name), object[from:d.InputOffset()]
		if slices.Contains(ignore, strings.ToLower(key)) {
			kept, ignored = append(kept, lineEnds(member)...), append(ignored, key)
			continue
		}
		start := bytes.IndexByte(member, '"')
		if kept = append(kept, lineEnds(member[:start])...); !empty {
			kept = append(kept, ',')
		}
		kept, empty = append(kept, member[start:len(member)-len(value)]...), false
		if prefix == "" {
			var within []string
			value, within = normalize(value, key+".", ignore)
			ignored = append(ignored, within...)
		}
		kept = append(kept, toNumber(key, value)...)
	}
	return append(kept, object[from:]...), ignored
}

// lineEnds returns only the line ends of a text.
func lineEnds(text []byte) []byte { return bytes.Repeat([]byte("\n"), bytes.Count(text, []byte("\n"))) }

// explain rewrites encoding/json's errors for operators.
func explain(b []byte, c any, err error) error {
	if err == nil {
		return nil
	}
	if u, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("line %d: key %s: got a JSON %s, want %s",
			textfile.Line(b, u.Offset), keyOf(u), u.Value, wanted(u))
	}
	switch name, meant := textfile.UnknownKey(err, c); {
	case meant != "":
		return fmt.Errorf("unknown key %s: did you mean %q?", name, meant)
	case name != "":
		return fmt.Errorf("unknown key %s: remove it, or see the keys in the manual, under Configuration", name)
	}
	return textfile.ExplainJSON(b, err)
}

// keyOf returns the key with the wrong type, without the names of embedded structs before it.
func keyOf(u *json.UnmarshalTypeError) string {
	parts := strings.Split(u.Field, ".")
	for len(parts) > 1 && parts[0] != strings.ToLower(parts[0]) {
		parts = parts[1:]
	}
	return strings.Join(parts, ".")
}
