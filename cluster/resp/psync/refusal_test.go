//zankv:test system
package psync

import (
	"testing"

	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/resp"
)

func TestServerOf(t *testing.T) {
	for _, c := range []struct {
		replica resp.Replica
		want    rdb.Server
	}{
		{resp.Replica{Server: true}, rdb.Server{Name: "redis7.0"}},
		{resp.Replica{Server: true, Announced: "10.0.0.1"}, rdb.Server{Name: "redis7.0"}},
		{resp.Replica{Server: true, Announced: "redis7.4+json"},
			rdb.Server{Name: "redis7.4+json", Fields: true, JSON: true}},
		{resp.Replica{Server: true, Channel: true}, rdb.Server{Name: "redis8", Fields: true}},
		{resp.Replica{Server: true, Version: "8.1.0"}, rdb.Server{Name: "valkey8"}},
		{resp.Replica{Server: true, Version: "9.1.0"}, rdb.Server{Name: "valkey9", Fields: true, Valkey: true}},
		{resp.Replica{StateOnly: true}, rdb.Server{Fields: true, JSON: true}},
	} {
		if got := serverOf(c.replica); got != c.want {
			t.Errorf("%+v: got %+v, want %+v", c.replica, got, c.want)
		}
	}
}
