package config

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// The manual's table names each key. Those for the login to etcd stand with the data node's.
func TestManual(t *testing.T) {
	page, err := os.ReadFile("../../../deployments/manual/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Placement drivers\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		text := section
		switch {
		case field.Anonymous || key == "-":
			continue
		case strings.HasPrefix(key, "etcd_") || key == "filter_namespaces": // the latter is refused
			text = string(page)
		}
		if !strings.Contains(text, "`"+key+"`") {
			t.Errorf("%s isn't in the manual", key)
		}
	}
}
