package config

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event/limits"
)

// row is a table's row: its cells by their columns' headings.
type row map[string]string

// rows returns the rows of a page's tables, by each name in their first cell. A name's first row counts.
func rows(t *testing.T, file string) map[string]row {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]row{}
	var headings []string
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(strings.TrimSpace(line), "|")
		if len(cells) < 3 || cells[0] != "" {
			headings = nil
			continue
		}
		if headings == nil {
			headings = cells
		}
		r := row{}
		for i, cell := range cells[:min(len(cells), len(headings))] {
			r[strings.TrimSpace(headings[i])] = strings.TrimSpace(cell)
		}
		for name := range strings.SplitSeq(cells[1], "`, `") {
			if name = strings.Trim(name, " `"); found[name] == nil {
				found[name] = r
			}
		}
	}
	return found
}

// settings lists the keys of a configuration with their default values. A key of an object within it has that object's key and a dot before it.
func settings(v reflect.Value, prefix string) map[string]string {
	all := map[string]string{}
	for i := range v.NumField() {
		field, value := v.Type().Field(i), v.Field(i)
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case key == "-":
		case field.Anonymous:
			maps.Copy(all, settings(value, prefix))
		case value.Kind() == reflect.Struct:
			maps.Copy(all, settings(value, prefix+key+"."))
		case value.Kind() == reflect.Map || value.Kind() == reflect.Slice || value.Kind() == reflect.Pointer:
			all[prefix+key] = ""
		default:
			all[prefix+key] = fmt.Sprint(value.Interface())
		}
	}
	return all
}

// with parses a configuration in which one key has a value.
func with(key string, value int64) error {
	text := fmt.Sprintf("%q:%d", key, value)
	if object, inner, nested := strings.Cut(key, "."); nested {
		text = fmt.Sprintf("%q:{%q:%d}", object, inner, value)
	}
	_, err := Parse(fmt.Appendf(nil, "{%s,%s}", least, text))
	return err
}

// The manual lists every key, with its default and its bounds.
func TestManualOfConfiguration(t *testing.T) {
	table := rows(t, "../../../deployments/manual/configuration.md")
	for key, want := range settings(reflect.ValueOf(*Default()), "") {
		r := table[key]
		if r["meaning"] == "" {
			t.Errorf("%s isn't in the manual", key)
			continue
		}
		if r["default"] != want && r["default"] != "required" {
			t.Errorf("%s: the default is %q, the manual says %q", key, want, r["default"])
		}
		if r["range"] == "" {
			continue
		}
		for i, text := range strings.Split(strings.TrimPrefix(r["range"], "≥"), "–") { // ≥MIN or MIN–MAX
			bound, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				t.Fatalf("%s: %v", key, err)
			}
			beyond := []int64{-1, 1}[i]
			if err := with(key, bound); err != nil {
				t.Errorf("%s: the manual allows %d: %v", key, bound, err)
			}
			if err := with(key, bound+beyond); err == nil {
				t.Errorf("%s: the manual doesn't allow %d", key, bound+beyond)
			}
		}
	}
}

// The manual's page of limits has the sizes that follow from the largest event.
func TestManualOfLimits(t *testing.T) {
	table := rows(t, "../../../deployments/manual/limits.md")
	for name, want := range map[string]int{
		"an argument":     limits.Argument(limits.DefaultEvent),
		"a whole command": limits.Query(limits.DefaultEvent),
	} {
		if got := table[name]["limit"]; got != fmt.Sprintf("%d MiB", want>>20) {
			t.Errorf("%s: it is %d bytes, the manual says %q", name, want, got)
		}
	}
}
