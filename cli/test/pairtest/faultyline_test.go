package pairtest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/replay/syncer"
)

const precious = "a precious value"

func TestLinkRepeatsDamagedData(t *testing.T) {
	Bubble(t, func(t *testing.T) {
		a, b := NewSide(t, "dc-a", 1), NewSide(t, "dc-b", 1)
		line := &testkit.FaultyLine{Marker: precious}
		carried := func(what string, arrives func() bool) {
			t.Helper()
			testkit.Eventually(t, what, arrives)
			if !line.Spent() {
				t.Fatalf("%s: the line has damaged too little", what)
			}
			line.Out.Store(2)
			line.In.Store(2)
		}
		has := func(key string) func() bool {
			return func() bool { return b.Client.Get(t.Context(), key).Val() == precious }
		}
		carried("nothing", func() bool { return true })
		MustSet(t, a, "synced", precious)
		run(t, syncer.Options{
			Source: []string{a.GRPC}, Target: []string{b.GRPC}, Compression: new("none"), Settings: true,
			Dial: []grpc.DialOption{direct.Dial(line.Dial(direct.Network(Context(t)))).Option()},
		})
		carried("the full sync", has("synced"))
		MustSet(t, a, "streamed", precious)
		carried("the stream", has("streamed"))
		digest := a.Client.ScriptLoad(t.Context(), "return '"+precious+"'").Val()
		carried("the script", func() bool { return b.Client.EvalSha(t.Context(), digest, nil).Val() == precious })
	})
}

// The line is also that of raft.
func TestNodesRepeatDamagedData(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		line := &testkit.FaultyLine{Marker: precious}
		c := &virtual.Cluster{ID: "dc-a", Host: memnet.New().Host(), Nodes: 3, Partitions: 1, Unsynced: true,
			Tune: func(o *datanode.Options) { o.Dial = line.Dial(o.Dial) }}
		c.Start(t)
		for node := range c.Nodes {
			client, key := c.ClientOf(node, 0), fmt.Sprint("list", node)
			line.Out.Store(2)
			err := client.RPush(t.Context(), key, precious).Err()
			testkit.Eventually(t, "both flips", line.Spent)
			for other := range c.Nodes {
				got := c.ClientOf(other, 0).LRange(t.Context(), key, 0, -1).Val()
				if err != nil || len(got) != 1 || got[0] != precious {
					t.Errorf("written at node %d with %v, node %d has %q", node, err, other, got)
				}
			}
		}
	})
}

// Repair plans are applied through this client.
func TestToolsCommandsAreNotDamaged(t *testing.T) {
	Bubble(t, func(t *testing.T) {
		s := NewSide(t, "dc-a", 1)
		line := &testkit.FaultyLine{Marker: precious}
		ctx := direct.WithNetwork(context.Background(), line.Dial(direct.Network(Context(t))))
		client, err := s.Peer.Redis(ctx, Namespace, "")
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		line.Out.Store(1)
		if err := client.Set(ctx, "key", precious, 0).Err(); err == nil || s.Client.Exists(ctx, "key").Val() != 0 {
			t.Errorf("a damaged write got %v, and left %q", err, s.Client.Get(ctx, "key").Val())
		}
		MustSet(t, s, "key", precious)
		line.In.Store(1)
		if got, err := client.Get(ctx, "key").Result(); err == nil {
			t.Errorf("a damaged reply was taken: %q", got)
		}
		if got, err := client.Get(ctx, "key").Result(); got != precious {
			t.Errorf("the next connection got %q and %v", got, err)
		}
	})
}

func TestToolThatOffersNoChecksums(t *testing.T) {
	Bubble(t, func(t *testing.T) {
		s := NewSide(t, "dc-a", 1)
		conn := s.Client.Conn()
		defer conn.Close()
		answer, err := conn.Do(t.Context(), "HELLO", "2", direct.HelloOption, s.ID, Namespace).Text()
		if err := errors.Join(err, conn.Ping(t.Context()).Err()); answer != "OK" || err != nil {
			t.Errorf("got %q and %v", answer, err)
		}
	})
}

// The tool's client repeats no command, so its pool must see through the checksums that a socket was closed.
func TestToolReplacesAClosedConnection(t *testing.T) {
	s := NewSide(t, "dc-a", 1)
	client, err := s.Peer.Redis(t.Context(), Namespace, "")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	id := fmt.Sprint(client.ClientID(t.Context()).Val())
	killed, err := s.Client.ClientKillByFilter(t.Context(), "ID", id).Result()
	if err := errors.Join(err, client.Ping(t.Context()).Err()); killed != 1 || err != nil {
		t.Errorf("after %d connections were closed: %v", killed, err)
	}
}
