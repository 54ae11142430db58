package etcdmeta

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// cutPeers stops or restores the messages between a member and the others. Its clients still reach it.
func cutPeers(sick *embed.Etcd, all []*embed.Etcd, cut bool) {
	for _, other := range all {
		if cut {
			sick.Server.CutPeer(other.Server.ID())
			other.Server.CutPeer(sick.Server.ID())
		} else {
			sick.Server.MendPeer(other.Server.ID())
			other.Server.MendPeer(sick.Server.ID())
		}
	}
}

//zankv:test system
func TestMemberLosesItsPeers(t *testing.T) {
	t.Parallel()
	members, at, _ := startMembers(t)
	connect := func() *Store {
		s, err := Open(Options{Endpoints: []string{at(0).Host, at(1).Host, at(2).Host}, ClusterID: cluster})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	// register makes a change through each store, and waits until all see it.
	register := func(stores []*Store) {
		t.Helper()
		for _, s := range stores {
			id, err := s.AllocateNodeID(t.Context())
			if err == nil {
				_, err = s.RegisterNode(t.Context(), metatest.Node(id))
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, other := range stores {
				testkit.Eventually(t, "the new node", func() bool { return other.View().Nodes[id] != nil })
			}
		}
	}
	stores := []*Store{connect(), connect(), connect(), connect()}
	for _, m := range members {
		<-m.Server.ReadyNotify()
	}
	register(stores)
	s, began := stores[0], time.Now()
	registered, err := s.get(t.Context(), s.keys.node(s.View().LiveNodes()[0].ID))
	if err != nil {
		t.Fatal(err)
	}

	i := slices.IndexFunc(members, func(m *embed.Etcd) bool { return m.Server.Leader() != m.Server.ID() })
	sick := members[i]
	cutPeers(sick, members, true)
	testkit.Eventually(t, "the loss of the leader", func() bool { return sick.Server.Leader() == 0 })
	register(append(stores, connect())) // the last one hasn't probed yet
	testkit.Eventually(t, "the time of a lease", func() bool { return time.Since(began) > s.opts.LeaseTTL+time.Second })
	for range 3 {
		r, err := s.get(t.Context(), string(registered.Kvs[0].Key))
		if err != nil || !reflect.DeepEqual(r.Kvs, registered.Kvs) {
			t.Errorf("the registration has changed: %v, %v", r, err)
		}
		u, err := s.Usage(t.Context())
		down := slices.DeleteFunc(u.Members, func(m meta.Member) bool { return m.Down == "" })
		if err != nil || len(down) != 1 || down[0].Name != sick.Config().Name || down[0].Down != "it knows no leader" {
			t.Errorf("the members that are down: %v, %v", down, err)
		}
	}
	testkit.Eventually(t, "two endpoints", func() bool { return len(s.client.Endpoints()) == 2 })

	frozen := func(want bool) func() bool {
		return func() bool {
			feeds, drivers := s.Changefeeds().View(), s.Drivers().View()
			return feeds.Revision != 0 && drivers.Revision != 0 && feeds.Frozen == want && drivers.Frozen == want
		}
	}
	testkit.Eventually(t, "current views", frozen(false))
	second := members[(i+1)%3]
	cutPeers(second, members, true)
	testkit.Eventually(t, "frozen views without a quorum", frozen(true))
	cutPeers(second, members, false)
	cutPeers(sick, members, false)
	testkit.Eventually(t, "current views again", frozen(false))
	testkit.Eventually(t, "three endpoints", func() bool { return len(s.client.Endpoints()) == 3 })
}
