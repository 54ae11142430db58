package config

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// The manual has a row for each key. Those for the login to etcd stand with the data node's.
func TestManual(t *testing.T) {
	page, err := os.ReadFile("../../../deployments/manual/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Placement drivers\n")
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		text, want := section, "\n| `"+key+"` |"
		switch {
		case field.Anonymous || key == "-":
			continue
		case strings.HasPrefix(key, "etcd_"):
			text = string(page)
		case key == "filter_namespaces": // it is refused
			want = "`" + key + "`"
		}
		if !strings.Contains(text, want) {
			t.Errorf("%s isn't in the manual", key)
		}
	}
}
