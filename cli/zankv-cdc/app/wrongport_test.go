package app

import (
	"context"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
)

// Whoever names a wrong port reads in one line which one it is, and the right one.
func TestWrongPorts(t *testing.T) {
	c := newNodeCluster(t, "dc-a", 1)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	etcd, err := etcdserver.Start(ctx, etcdserver.Options{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer etcd.Close()
	_, port, _ := strings.Cut(c.grpc, ":")
	for _, words := range []string{"tail", "history users:42", "changefeed list", "changefeed create --sink-uri file:///nowhere", "consumers list", "doctor"} {
		for address, want := range map[string]string{
			c.http: "is the HTTP port of a node: its gRPC port is " + port, c.Options().Addr: "is a Redis port: the gRPC port of a data node is 12382 by default",
			etcd.Endpoint(): "is etcd: the gRPC port of a data node is 12382 by default", "127.0.0.1:1": "nothing listens at 127.0.0.1:1: is the node up?",
		} {
			r := command(t, words+" --nodes "+address)
			lines := strings.Count(r.stderr, "\n")
			if (r.code != 5 && r.code != 1) || r.stdout != "" || !strings.Contains(r.stderr, want) || strings.Contains(r.stderr, "desc =") || lines > 1 {
				t.Errorf("%s --nodes %s: want %q, got %+v", words, address, want, r)
			}
		}
	}
}
