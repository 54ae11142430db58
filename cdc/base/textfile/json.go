package textfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// CheckJSON finds the mistakes in a file of settings that encoding/json passes over: a key that has two different
// values, and a null that stands for a number, a text or a switch. Both come from templates and merges. text must
// be a valid JSON object, and settings a pointer to the struct that it is decoded into.
func CheckJSON(text []byte, settings any) error {
	var optional []string
	for _, f := range reflect.VisibleFields(reflect.TypeOf(settings).Elem()) {
		if k := f.Type.Kind(); k == reflect.Map || k == reflect.Slice || k == reflect.Pointer || k == reflect.Struct {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			optional = append(optional, name)
		}
	}
	return checkValue(text, "", optional)
}

// checkValue checks the value at a path. optional has the paths whose value may be null.
func checkValue(text []byte, path string, optional []string) error {
	d := json.NewDecoder(bytes.NewReader(text))
	first, err := d.Token()
	if err == nil && first == nil && !slices.Contains(optional, strings.ToLower(path)) {
		return fmt.Errorf("key %s has a null: give a value, or leave it out", path)
	}
	seen := map[string]json.RawMessage{}
	for (first == json.Delim('{') || first == json.Delim('[')) && d.More() {
		at, name := path+"[]", ""
		if first == json.Delim('{') {
			token, _ := d.Token() // the text is valid
			name = fmt.Sprint(token)
			if at = path + "." + name; path == "" {
				at, name = name, strings.ToLower(name) // as encoding/json matches the names of fields
			}
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return err
		}
		if earlier := seen[name]; name != "" && earlier != nil && !bytes.Equal(earlier, value) {
			return fmt.Errorf("key %s stands there twice, with different values: remove one", at)
		}
		if seen[name] = value; strings.Count(at, ".")+strings.Count(at, "[") < deepest {
			if err := checkValue(value, at, optional); err != nil {
				return err
			}
		}
	}
	return err
}

// deepest bounds the nesting that is checked. No setting is nested deeper.
const deepest = 8
