package configfile

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/zankv/zankv/cdc/base/home"
)

// expandPaths expands ~ in the keys whose names end in _dir or _file. c is a pointer to a struct.
func expandPaths(c any) error {
	v := reflect.ValueOf(c).Elem()
	for _, f := range reflect.VisibleFields(v.Type()) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Type.Kind() != reflect.String || !strings.HasSuffix(key, "_dir") && !strings.HasSuffix(key, "_file") {
			continue
		}
		field := v.FieldByIndex(f.Index)
		path, err := home.Expand(field.String())
		if err != nil {
			return fmt.Errorf("key %s: %w", key, err)
		}
		field.SetString(path)
	}
	return nil
}
