package bench

import (
	"github.com/zankv/zankv/cli/test/bench/keyload"
)

const headlineName = "headline"

// headlineSection has the README's table: loads of the other sections, each ten times as long as --each.
func headlineSection(o *Options) Section {
	long := *o
	long.Each *= 10
	all := Section{Name: headlineName, About: "one partition against Valkey and Kvrocks, 50 clients, long loads"}
	return all.with(headlineValkey(long), headlineKvrocks(&long), headlineSlowDisk(o))
}

func headlineValkey(o Options) Section {
	o.Keys /= 10
	valkey, zankv := &valkeyGroup{o: &o, replicas: 2}, &raftGroup{o: &o, nodes: 3}
	theirs, ours := valkey.entrance("long-valkey3"), zankv.entrance("long-leader", 0)
	s := Section{Systems: []System{valkey, zankv}, Prepare: fillAll(theirs.route(), ours.route())}
	for _, op := range []operation{durableSet, durableGet} {
		s.compare("3 copies, Valkey", op, ours, theirs, aims{}, aims{})
	}
	return s
}

func headlineKvrocks(o *Options) (s Section) {
	data := keyload.Data{Keys: 4 * o.Keys, ValueBytes: 200}
	store := func(name string, server largeServer) *largeStore {
		return &largeStore{o: o, name: "long-" + name, server: server, data: data}
	}
	node, kvrocks := tenthCached(o, data)
	ours, theirs := store("large", &raftGroup{o: o, nodes: 1}), store("kvrocks", &kvrocksServer{o: o})
	ourTenth, theirTenth := store("tenth", node), store("kvrocks-tenth", kvrocks)
	_, syncing := tenthCached(o, data)
	syncing.syncs = true
	syncs, syncsTenth := store("kvrocks-sync", &kvrocksServer{o: o, syncs: true}), store("kvrocks-sync-tenth", syncing)
	s.compareLarge("SET, Kvrocks", largeSet, ours, theirs, aims{})
	s.compareLarge("SET, Kvrocks syncs", largeSet, ours, syncs, aims{})
	s.compareLarge("GET, Kvrocks", largeGet, ours, theirs, aims{})
	s.compareSizes("Kvrocks", ours, theirs, 0)
	s.compareLarge("SET, small caches, Kvrocks", largeColdSet, ourTenth, theirTenth, aims{})
	s.compareLarge("SET, small caches, Kvrocks syncs", largeColdSet, ourTenth, syncsTenth, aims{})
	s.compareLarge("GET, small caches, Kvrocks", largeGet, ourTenth, theirTenth, aims{})
	s.compareSizes("small caches, Kvrocks", ourTenth, theirTenth, 0)
	s.addLarge([]*largeStore{ours, theirs, syncs, ourTenth, theirTenth, syncsTenth})
	return s
}

func headlineSlowDisk(o *Options) Section {
	ours, syncs := newColdNode(o, "long-cold"), newColdKvrocks(o, "long-kvrocks-sync-cold")
	syncs.largeServer.(*kvrocksServer).syncs = true
	usual := compareCold(ours, newColdKvrocks(o, "long-kvrocks-cold"), []coldLoad{
		{"get", "GET, slow disk, Kvrocks", o.coldMix(0, getString), 0},
		{"set", "SET, slow disk, Kvrocks", o.coldMix(coldString, setString), 0},
		{"ycsb-b", "YCSB B, slow disk, Kvrocks", o.ycsb(19), 0},
	})
	synced := Section{Systems: []System{syncs}, Prepare: syncs.fillUsual}
	synced.compareColdLoads(ours, syncs, []coldLoad{
		{"set", "SET, slow disk, Kvrocks syncs", o.coldMix(coldString, setString), 0},
		{"ycsb-b", "YCSB B, slow disk, Kvrocks syncs", o.ycsb(19), 0},
	})
	return new(Section).with(usual, synced)
}
