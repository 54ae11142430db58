package etcdmeta

import (
	"os"
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// TestEtcdRestored restores etcd without raising its revision. A running store follows it, and the
// registration of a node's earlier process, which the backup has, doesn't end the present one.
func TestEtcdRestored(t *testing.T) {
	e := newEtcdOn(t)
	earlier := open(t, e.s.Endpoint(), cluster)
	create(t, earlier, "default", 1)
	node := metatest.Node(1)
	if _, err := earlier.RegisterNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	if err := earlier.Close(); err != nil {
		t.Fatal(err)
	}
	e.s.Close()
	backup := t.TempDir()
	if err := os.CopyFS(backup, os.DirFS(e.o.DataDir)); err != nil {
		t.Fatal(err)
	}
	e.start()
	s := open(t, e.s.Endpoint(), cluster)
	create(t, s, "later", 1)
	node.Version = "restarted"
	if _, err := s.RegisterNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	metatest.Until(t, s, "the later namespace", has("later"))
	e.s.Close()
	e.o.DataDir = backup
	e.start()
	metatest.Until(t, s, "the backup, with the present process", func(v *meta.View) bool {
		return has("default")(v) && !has("later")(v) && v.Nodes[1].Live && v.Nodes[1].Version == node.Version
	})
}
