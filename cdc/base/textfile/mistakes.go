package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/zankv/zankv/cdc/base/typo"
)

// Line returns the number of the line that has a byte's offset.
func Line(text []byte, offset int64) int {
	return 1 + bytes.Count(text[:min(int(offset), len(text))], []byte("\n"))
}

// ExplainJSON adds the line and the likely cause to a syntax error in a text. It returns other errors as they are.
func ExplainJSON(text []byte, err error) error {
	s, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}
	if at := int(s.Offset) - 1; at >= 0 && at < len(text) && strings.HasPrefix(s.Error(), "invalid character") {
		before := bytes.TrimSpace(text[:at])
		switch c := text[at]; {
		case c == '/' || c == '#':
			return fmt.Errorf("line %d: JSON has no comments: remove this one", Line(text, int64(at)))
		case (c == '}' || c == ']') && bytes.HasSuffix(before, []byte(",")):
			comma := int64(bytes.LastIndexByte(text[:at], ','))
			return fmt.Errorf("line %d: JSON has no comma before %c: remove it", Line(text, comma), c)
		}
	}
	return fmt.Errorf("line %d: %w", Line(text, s.Offset), err)
}

// UnknownKey returns the key that an error of a strict decoder names, in quotes, or "". meant is the key of
// settings that is most like it, or "". settings is a pointer to a struct.
func UnknownKey(err error, settings any) (quoted, meant string) {
	quoted, ok := strings.CutPrefix(err.Error(), "json: unknown field ")
	if !ok {
		return "", ""
	}
	name := strings.Trim(quoted, `"`)
	if meant = typo.Nearest(name, keysOf(reflect.TypeOf(settings).Elem())); meant == name {
		meant = "" // it stands in the wrong object
	}
	return quoted, meant
}

func keysOf(t reflect.Type) (keys []string) {
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			if keys = append(keys, name); f.Type.Kind() == reflect.Struct {
				keys = append(keys, keysOf(f.Type)...)
			}
		}
	}
	return keys
}
