package conflict

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/zankv/zankv/cdc/event"
)

// TestStories runs the stories in testdata. Each is about one key in two clusters, alpha
// (here) and zeta (there). A write is named by its time and its cluster's first letter: 12z is
// zeta's write at time 12, and also the value that it writes. Commands:
//
//	both              both clusters begin with the content that these writes of zeta make
//	here at=10        alpha writes, from time 10 on, without knowing what zeta does meanwhile
//	there at=12       the same for zeta
//	decide            each cluster decides the writes of the other one
//
// The writes are those of the model in command_test.go.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		there, here := newWorld(1, PolicyDefault), newWorld(2, PolicyDefault)
		c := &transcript{here: here, there: there, decided: map[*world]int{}}
		datadriven.RunTest(t, path, c.run)
	})
}

type transcript struct {
	here, there *world
	decided     map[*world]int // how many writes of a cluster the other one has decided
}

func (c *transcript) run(t *testing.T, d *datadriven.TestData) string {
	var out strings.Builder
	switch d.Cmd {
	case "both":
		c.write(t, d, c.there)
		c.decide(&strings.Builder{}, "", c.here, c.there)
		fmt.Fprintln(&out, c.here.registers())
	case "here":
		c.write(t, d, c.here)
		fmt.Fprintln(&out, c.here.registers())
	case "there":
		c.write(t, d, c.there)
		fmt.Fprintln(&out, c.there.registers())
	case "decide":
		c.decide(&out, "here", c.here, c.there)
		c.decide(&out, "there", c.there, c.here)
		c.compare(&out)
	default:
		d.Fatalf(t, "unknown command")
	}
	for _, w := range []*world{c.here, c.there} {
		if w.broken != "" {
			d.Fatalf(t, "%s", w.broken)
		}
	}
	return out.String()
}

func (c *transcript) write(t *testing.T, d *datadriven.TestData, w *world) {
	if d.HasArg("at") {
		d.ScanArgs(t, "at", &w.clock)
		w.clock--
	}
	for line := range strings.Lines(d.Input) {
		if !w.run(strings.TrimSpace(line)) {
			d.Fatalf(t, "%s changes nothing", line)
		}
	}
}

// decide lets a cluster decide the writes of the other one that it doesn't have.
func (c *transcript) decide(out *strings.Builder, name string, w, from *world) {
	for ; c.decided[from] < len(from.own); c.decided[from]++ {
		of := &from.own[c.decided[from]]
		m := *of
		m.Elements = slices.Clone(of.Elements)
		Translate(&m, from.names, &w.names)
		var d Decision
		Decide(&d, w.env(), w.stored(&m), &m)
		var outcomes []string
		for _, o := range d.Outcomes {
			outcomes = append(outcomes, fmt.Sprintf("%s, %s", o.Action, o.Reason))
		}
		fmt.Fprintf(out, "%s decides on %s (%s): %s\n", name, w.show(m.Version), m.Command, strings.Join(outcomes, "; "))
		w.receive(of, from)
	}
}

func (c *transcript) compare(out *strings.Builder) {
	here, there := c.here.registers(), c.there.registers()
	if here == there {
		fmt.Fprintln(out, "both have", here)
		return
	}
	fmt.Fprintf(out, "here has %s\nthere has %s\n", here, there)
}

// registers describes the key: its content, and the versions of its floor and its expiry if it has
// them.
func (w *world) registers() string {
	content := "nothing"
	if w.exists {
		content = w.meta.Type.String()
	}
	if w.meta.Type == event.TypeString {
		content += " " + string(w.meta.Value)
	}
	for _, sub := range slices.Sorted(maps.Keys(w.rows)) {
		name := sub + "="
		if w.meta.Type == event.TypeBitmap {
			name = fmt.Sprintf("segment %d=", binary.BigEndian.Uint32([]byte(sub)))
		}
		if w.meta.Type == event.TypeList {
			name = ""
		}
		content += " " + name + w.show(w.rows[sub].version)
	}
	if !w.meta.Floor.IsZero() {
		content += ", floor " + w.show(w.meta.Floor)
	}
	if w.meta.ExpireAt != 0 {
		content += ", expiry " + w.show(w.meta.ExpiryVersion)
	}
	return content
}
