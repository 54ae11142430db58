package api

import (
	"fmt"
	"go/types"
	"maps"
	"strings"
	"testing"
)

// sources is a tree in memory: the declarations of each package, by folder.
type sources map[string]string

// memory imports packages from sources.
type memory struct {
	sources sources
	checked map[string]*types.Package
}

func (m memory) Import(path string) (p *types.Package, err error) {
	source, ok := m.sources[strings.TrimPrefix(path, module)]
	if !ok {
		return nil, fmt.Errorf("no package %s", path)
	}
	if m.checked[path] == nil {
		source = "package p\n" + strings.ReplaceAll(source, `"./`, `"`+module)
		m.checked[path], err = check(path, []byte(source), m)
	}
	return m.checked[path], err
}

// TestChanges checks which changes of a small tree count as incompatible. Only package door is public.
func TestChanges(t *testing.T) {
	const (
		door = `import r "./room"
			type Client struct{ r.Base }
			func Open(r.Options) *Client
			const Share = 0.5`
		room = `type Options struct{ Mode Mode; Case oneof; hidden int }
			type Mode int
			const Fast Mode = 1
			type oneof interface{ is() }
			type Text struct{ S string }
			func (*Text) is()
			type Base struct{ ID int }
			func (*Base) Close() error
			type Unmentioned int`
		aliases = `import h "./hall/way"
			type (Options = h.Options; Mode = h.Mode; Text = h.Text; Base = h.Base)
			const Fast = h.Fast`
	)
	released := sources{"door": door, "room": room}
	p, err := memory{released, map[string]*types.Package{}}.Import(module + "door")
	must(t, err)
	api, err := flatten(exported(p))
	must(t, err)

	edit := func(source string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(source) }
	moved := edit(door, "./room", "./hall/way")
	for name, c := range map[string]struct {
		changed sources
		want    string // a part of the messages; empty if the change is compatible
	}{
		"nothing":           {nil, ""},
		"new field":         {sources{"room": edit(room, "hidden int", "More int")}, ""},
		"private names":     {sources{"room": edit(room, "oneof", "choice", "Unmentioned", "Other")}, ""},
		"move with aliases": {sources{"door": moved, "hall/way": room, "room": aliases}, ""},
		"rename with alias": {sources{"room": edit(room, "Text", "Words") + "; type Text = Words"}, ""},

		"move":            {sources{"door": moved, "hall/way": room, "room": ""}, "room.Options: removed"},
		"move with copy":  {sources{"door": moved, "hall/way": room}, "changed from"},
		"function":        {sources{"door": edit(door, "Open", "New")}, "door.Open: removed"},
		"parameter":       {sources{"door": edit(door, "(r.Options)", "(*r.Options)")}, "door.Open: changed"},
		"value":           {sources{"door": edit(door, "0.5", "0.25")}, "door.Share: value changed"},
		"field":           {sources{"room": edit(room, "Mode Mode", "Kind Mode")}, "room.Options.Mode: removed"},
		"constant":        {sources{"room": edit(room, "Fast", "Quick")}, "room.Fast: removed"},
		"case":            {sources{"room": edit(room, "Text", "Words")}, "room.Text: removed"},
		"method":          {sources{"room": edit(room, "Close() error", "Close()")}, "Close: changed"},
		"promoted member": {sources{"door": edit(door, "{ r.Base }", "{ Base r.Base }")}, "door.Client.ID: removed"},
		"comparable":      {sources{"room": edit(room, "hidden int", "hidden []int")}, "old is comparable"},
	} {
		tree := maps.Clone(released)
		maps.Copy(tree, c.changed)
		messages, err := incompatible(api, memory{tree, map[string]*types.Package{}})
		got := strings.Join(messages, "\n")
		if err != nil || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}
