package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

// The bulk sections that need root.
const bulkFarName, bulkVolumeName = "bulk-far", "bulk-volume"

// bulkValue is the size of a value. The bulk sections move twice Options.Keys values.
const bulkValue = 200

// bulkShape is a data set, with the clusters that hold it and the line between them.
type bulkShape struct {
	name, about          string
	partitions, replicas int // 0 means one
	keys, valueBytes     int
	fields               int // of each hash; 0 for strings
	line                 processes.Quality
}

func (o *Options) plainShape() bulkShape {
	return bulkShape{name: "bulk", about: "strings in one partition", keys: 2 * o.Keys, valueBytes: bulkValue}
}

// bulkPath is a way to move a whole data set.
type bulkPath struct {
	name, what string
	// run gets an empty scene for the programs that it starts.
	run   func(context.Context, *farScene, *bulkSource) (Samples, error)
	reads bool // it has no target
	peers []bulkPeer
}

// bulkPeer is what another store does in place of a bulkPath. run returns the time that it took.
type bulkPeer struct {
	name, what string
	installed  func(*Options) bool
	run        func(context.Context, *farScene, bulkShape) (time.Duration, error)
}

var (
	hasValkey  = func(o *Options) bool { return o.Valkey != "" }
	hasKvrocks = func(o *Options) bool { return o.Kvrocks != "" }

	valkeyReplica = bulkPeer{"valkey-replica", "a new replica of Valkey", hasValkey, copyValkey}
	kvrocksFiles  = bulkPeer{"kvrocks-files", "one of Kvrocks that copies the files", hasKvrocks, copyKvrocksFiles}
	kvrocksLog    = bulkPeer{"kvrocks-log", "one of Kvrocks that replays the log", hasKvrocks, replayKvrocksLog}
	valkeyLoad    = bulkPeer{"valkey-load", "Valkey's load of its dump", hasValkey, loadValkey}

	bulkPaths = []bulkPath{
		{name: "sync", what: "full sync", run: syncDirectly, peers: []bulkPeer{valkeyReplica, kvrocksFiles, kvrocksLog}},
		{name: "restore", what: "restore", run: restoreBackup, peers: []bulkPeer{valkeyLoad}},
		{name: "import", what: "import from Redis", run: importRedis, peers: []bulkPeer{valkeyReplica}},
		{name: "tail", what: "tail of the whole log", run: tailLog, reads: true},
	}
)

// Paths returns the names for Options.Paths.
func Paths() (names []string) {
	for _, p := range bulkPaths {
		names = append(names, p.name)
	}
	return names
}

func checkPaths(names []string) error {
	for _, name := range names {
		if !slices.Contains(Paths(), name) {
			return fmt.Errorf("no path %q: there are %s", name, strings.Join(Paths(), ", "))
		}
	}
	return nil
}

// bulkSections has a section for each shape, and two for the clients beside a restore.
func bulkSections(o *Options, near, far *farLine) []Section {
	plain := o.plainShape()
	hashes, partitions, replicas, distant := plain, plain, plain, plain
	hashes.name, hashes.about, hashes.fields, hashes.keys = "bulk-hashes", "hashes of ten fields", 10, plain.keys/10
	partitions.name, partitions.about, partitions.partitions = "bulk-partitions", "four partitions", 4
	replicas.name, replicas.about, replicas.replicas = "bulk-replicas", "three replicas", 3
	distant.name, distant.about, distant.line = bulkFarName, "100 ms of round trip", longLine
	return []Section{
		bulkSection(near, plain), bulkSection(near, hashes), bulkSection(near, partitions), bulkSection(near, replicas),
		bulkSection(far, distant),
		besideRestoreSection(near, "bulk-clients", false), besideRestoreSection(near, bulkVolumeName, true),
	}
}

// bulkRun measures the chosen paths in one shape.
type bulkRun struct {
	sites  *farLine
	shape  bulkShape
	builds *builds
	paths  []bulkPath
}

func bulkSection(sites *farLine, shape bulkShape) Section {
	o := sites.o
	r := &bulkRun{sites: sites, shape: shape, builds: newBuilds(o)}
	s := Section{
		Name: shape.name, About: "moving a whole data set: " + shape.about, Systems: []System{sites, r.builds},
		Measurements: []Measurement{{Name: shape.name, Turn: turnFullSync, Run: r.measure, Longer: shape.limit()}},
	}
	for _, p := range bulkPaths {
		if len(o.Paths) > 0 && !slices.Contains(o.Paths, p.name) {
			continue
		}
		// The peers have one copy of one partition.
		p.peers = slices.DeleteFunc(slices.Clone(p.peers), func(peer bulkPeer) bool {
			return !peer.installed(o) || shape.partitions > 1 || shape.replicas > 1
		})
		r.paths, s.Rows = append(r.paths, p), append(s.Rows, r.rows(p)...)
	}
	return s
}

// limit is far more time than a round needs.
func (s bulkShape) limit() time.Duration {
	return time.Duration(s.keys*max(1, s.fields)) * 3 * time.Millisecond
}

func (r *bulkRun) rows(p bulkPath) []Row {
	row := func(what, sample string) Row { return r.builds.row(what, r.shape.name, p.name+"."+sample) }
	rate := row(p.what+", keys/s", "rps")
	rows := []Row{rate}
	for _, peer := range p.peers {
		rows = append(rows, Row{What: "  against " + peer.what, Of: rate.Of, Over: r.peerSample(peer)})
	}
	rows = append(rows, row("  CPU time for a key, µs", "us"), row("  peak memory of the tool, MiB", "tool0.mib"))
	if p.reads {
		return rows
	}
	return append(rows,
		row("  peak memory of the target, MiB", "target.mib"), row("  bytes to the disks for a key", "bytes"))
}

func (r *bulkRun) peerSample(peer bulkPeer) string { return r.shape.name + "." + peer.name + ".rps" }

// measure runs each path with each build, and then with its peers.
func (r *bulkRun) measure(ctx context.Context) (Samples, error) {
	r.sites.line.Set(r.shape.line)
	var sources []*bulkSource
	for _, b := range r.builds.nextOrder() {
		source := &bulkSource{bulkShape: r.shape, build: b, sites: r.sites}
		defer source.end()
		sources = append(sources, source)
	}
	all := Samples{}
	for _, p := range r.paths {
		for _, source := range sources {
			samples, err := source.play(ctx, p.run)
			if err != nil {
				return nil, fmt.Errorf("%s with %s: %w", p.what, source.o.Zankv, err)
			}
			all.addBelow(r.shape.name+"."+source.build.name+"."+p.name, samples)
			r.sites.o.say("%s, %s, %s: %s", r.shape.name, p.what, source.build.name, samples.list(""))
		}
		for _, peer := range p.peers {
			if err := r.measurePeer(ctx, peer, all); err != nil {
				return nil, fmt.Errorf("%s: %w", peer.what, err)
			}
		}
	}
	return all, nil
}

func (r *bulkRun) measurePeer(ctx context.Context, peer bulkPeer, all Samples) error {
	if all[r.peerSample(peer)] > 0 { // another path has the same peer
		return nil
	}
	s, err := r.sites.newScene(r.sites.o)
	if err != nil {
		return err
	}
	defer s.end()
	took, err := peer.run(ctx, s, r.shape)
	all[r.peerSample(peer)] = float64(r.shape.keys) / took.Seconds()
	return err
}
