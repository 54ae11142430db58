package admin

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

// justOpened is a store whose first view arrives only through Watch.
type justOpened struct{ Store }

func (justOpened) View() *meta.View { return new(meta.View) }

func TestUnknownLeaderDCIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memmeta.New()
		addNodeIn(t, s, "west")
		addNodeIn(t, s, "east")
		want := func(what string, err error, refused bool) {
			t.Helper()
			const text = `"north": the nodes' tags dc_info are east, west`
			if refused && !(errors.Is(err, meta.ErrUnknownDC) && strings.HasSuffix(err.Error(), text)) ||
				!refused && err != nil {
				t.Errorf("%s: got %v, want a refusal: %t", what, err, refused)
			}
		}
		ns := namespace(1, 1)
		for _, names := range []string{"east,north", "east"} {
			ns.LeaderDCs = names
			_, err := CreateNamespace(t.Context(), s, CreateOptions{Namespace: ns})
			want("create with "+names, err, names != "east")
		}
		set := func(option, text string) func(*meta.Namespace) error {
			return func(ns *meta.Namespace) error { return meta.FindOption(option).Set(ns, text) }
		}
		for _, store := range []Store{s, justOpened{s}} {
			for names, refused := range map[string]bool{
				"north": true, "west, north": true, "west, east": false, "": false,
			} {
				_, err := Configure(t.Context(), store, ns.Name, set("leader_dcs", names))
				want("set "+names, err, refused)
			}
		}

		// An earlier release has stored a name without asking.
		stored, err := Update(t.Context(), s, ns.Name, set("leader_dcs", "gone"))
		want("store", err, false)
		stored.Name, stored.Database = ns.Name+"_db1", 1
		_, err = CreateNamespace(t.Context(), s, CreateOptions{Namespace: stored})
		want("a database", err, false)
		for _, change := range [][2]string{
			{"max_clients", "9"}, {"leader_dcs", "gone,east"}, {"leader_dcs", "gone,north"},
		} {
			_, err := Configure(t.Context(), s, ns.Name, set(change[0], change[1]))
			want(change[1], err, change[1] == "gone,north")
		}
	})
}
