package command_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

// TestGroupRemovalAmongOthers lets another client claim entries between two pages. The entries lie
// before the place where the next page begins. Only the last page notifies.
func TestGroupRemovalAmongOthers(t *testing.T) {
	for _, c := range []struct{ line, reply, heard string }{
		{"xgroup delconsumer s g ann", ":150\r\n", "xgroup-delconsumer"},
		{"xgroup destroy s g", ":1\r\n", "xgroup-destroy"},
	} {
		e := newExecutor(t)
		for i := range 100 {
			e.Do(words(fmt.Sprintf("xadd s %d-1 f v", i+1))...)
		}
		do(t, e, "xgroup create s g 0", "+OK\r\n")
		e.Do(words("xreadgroup group g ann streams s >")...)
		limits := command.Limits{Event: 80_000} // pages of some 60 entries
		limits.SetDefaults()
		spec, _, _ := command.Resolve(words(c.line), &limits)
		ctx := command.Context{Spec: spec, Args: words(c.line), View: e.Store, Tx: e.Store, Limits: &limits}
		classes, _ := keyevent.ParseClasses("Kt")
		var heard []string
		for page := 0; page == 0 || ctx.Resume != nil; page++ {
			if page == 1 {
				e.Do(words("xclaim s g ann 0" + each(" %d-1", 50) + " force")...)
			}
			e.Store.Emitted, ctx.Reply = nil, &command.Reply{}
			if err := spec.Run(&ctx); err != nil || len(e.Store.Emitted) != 1 {
				t.Fatalf("%s: page %d: %v, %d mutations", c.line, page, err, len(e.Store.Emitted))
			}
			e.Store.Emitted[0].Command, ctx.Resume = spec.Name, ctx.More
			classes.Notify(0, e.Store.Emitted, 0, 0, command.NamingOf, func(_, name []byte) {
				heard = append(heard, string(name))
			})
		}
		if got := string(ctx.Reply.Buf); got != c.reply || !slices.Equal(heard, []string{c.heard}) {
			t.Errorf("%s: %q, want %q; notified %q", c.line, got, c.reply, heard)
		}
		want := 102 // with the anchor and the group
		if strings.Contains(c.line, "destroy") {
			want--
		}
		if got := len(e.Store.Collection("s")); got != want {
			t.Errorf("%s: %d rows are left, want %d", c.line, got, want)
		}
	}
}
