package main

import (
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// A port listens on the addresses in bind, and on no other.
func TestBind(t *testing.T) {
	ports, err := freeport.Find(4)
	if err != nil {
		t.Fatal(err)
	}
	conf := config.Default()
	conf.RedisPort, conf.HTTPPort, conf.GRPCPort, conf.LocalRaftAddr = ports[0], ports[1], ports[2], fmt.Sprint("127.0.0.1:", ports[3])
	conf.Bind = config.Bind{"redis_api_port": {"127.0.0.1", "127.0.0.2"}, "": {"127.0.0.1"}}
	l, err := listen(conf)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := listen(conf); err == nil {
		t.Error("the ports were opened twice")
	}
	for _, address := range []string{"127.0.0.1", "127.0.0.2"} {
		dialed, err := net.Dial("tcp", fmt.Sprint(address, ":", ports[0]))
		if err != nil {
			t.Fatal(err)
		}
		accepted, err := l.Redis.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if accepted.LocalAddr().String() != dialed.RemoteAddr().String() {
			t.Errorf("accepted %s, dialed %s", accepted.LocalAddr(), dialed.RemoteAddr())
		}
		_, _ = accepted.Close(), dialed.Close()
	}
	if conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.2:", ports[1])); err == nil {
		_ = conn.Close()
		t.Error("the HTTP port listens on an address that isn't in bind")
	}
	for _, ln := range []net.Listener{l.Redis, l.HTTP, l.GRPC, l.Raft} {
		if err := ln.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := l.Redis.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}
