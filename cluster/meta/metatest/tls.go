package metatest

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/meta"
)

func testTLS(t *testing.T, connect func(*testing.T) meta.Store) {
	s, other := connect(t), connect(t)
	want := secure.Modes{Clients: secure.Prefer, Nodes: secure.Require, Changed: 7}
	for _, modes := range []secure.Modes{
		{Clients: secure.Accept, Nodes: secure.Prefer, Changed: 5}, want,
		{Clients: secure.Accept, Nodes: secure.Accept, Changed: 7},
		{Clients: secure.Accept, Nodes: secure.Accept, Changed: 6},
	} {
		if err := s.SetTLS(t.Context(), modes); err != nil {
			t.Fatal(err)
		}
	}
	if s.SetTLS(t.Context(), secure.Modes{Clients: "off", Nodes: secure.Accept, Changed: 9}) == nil {
		t.Error("an unknown mode was stored")
	}
	ns, placements := Namespace("marker", 1, 1)
	must[meta.Namespace](t)(s.CreateNamespace(t.Context(), ns, placements))
	for _, store := range []meta.Store{other, connect(t)} {
		v := Until(t, store, "the namespace", func(v *meta.View) bool { return len(v.Namespaces) == 1 })
		if v.TLS != want {
			t.Errorf("the modes are %+v, want %+v", v.TLS, want)
		}
	}
}
