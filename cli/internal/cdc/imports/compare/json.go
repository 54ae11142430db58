package compare

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// closeDocuments reports whether two JSON documents differ only in the last digits of their floats. RedisJSON doesn't
// always read a number as the nearest float.
func closeDocuments(a, b []byte) bool {
	var values [2]any
	for i, text := range [][]byte{a, b} {
		d := json.NewDecoder(bytes.NewReader(text))
		if d.UseNumber(); d.Decode(&values[i]) != nil {
			return false
		}
	}
	return closeValues(values[0], values[1])
}

func closeValues(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, closeValues)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, closeValues)
	case json.Number:
		b, ok := b.(json.Number)
		x, _ := a.Float64() // an infinity is close to nothing
		y, _ := b.Float64()
		return ok && (a == b || strings.ContainsAny(string(a+b), ".eE") && closeFloats(x, y))
	}
	return a == b
}
