package datanode

import (
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/datanode/internal/lifecycle"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// Snapshots configures how the files of partitions reach other nodes. The zero value uses the raft
// transport without a limit.
type Snapshots struct {
	// KiBPerSecond bounds what this node sends and receives. 0 means no limit. See
	// transport.CheckSnapshotLimit.
	KiBPerSecond int64
	// RsyncModule is the module that serves the data folder, on an rsync daemon of this machine at
	// RsyncPort. With "" the node uses no rsync.
	RsyncModule string
	RsyncPort   int
}

// configure sets the options of a transport.
func (s *Snapshots) configure(o *transport.Options, dataDir string, modes func() secure.Modes) {
	o.SnapshotRate, o.Stored = s.KiBPerSecond<<10, lifecycle.StoredFile
	if s.RsyncModule != "" {
		o.Rsync = &transport.Rsync{Port: s.RsyncPort, Module: s.RsyncModule, Root: dataDir}
		o.Rsync.Off = func() bool { return modes().Nodes != secure.Accept } // rsync sends clear text
	}
}

func (n *Node) newTransport() *transport.Transport {
	o := &n.opts
	link := transport.Options{
		Self: transport.NodeID(n.id), Cluster: o.ClusterID, Listener: n.auth.Rules.Listener(o.Listeners.Raft),
		Resolve: n.raftAddress, Dial: o.Dial, Logger: o.Logger, QueueBytes: o.Memory.Queue,
		Step:   func(do func()) { o.Disk.Step(true, do) },
		Claim:  func(dir string, bytes uint64) error { return n.space.Claim(filepath.Base(filepath.Dir(dir)), bytes) },
		Answer: func(question []byte) ([]byte, error) { return n.front.ReadPoints(question) },
	}
	o.Snapshots.configure(&link, o.DataDir, n.known.TLSModes)
	return transport.New(link, handler{n})
}

// raftAddress returns the address of a node's raft transport.
func (n *Node) raftAddress(id transport.NodeID) (string, bool) {
	addr := n.known.View().RaftAddr(meta.NodeID(id))
	return addr, addr != ""
}

// handler passes the transport's messages to the raft groups.
type handler struct{ n *Node }

func (h handler) Deliver(from transport.NodeID, msgs []transport.Message) {
	h.n.fitness.Receive(from, msgs)
	h.n.clocks.Receive(from, msgs)
	h.n.raft.Deliver(from, msgs)
}

func (h handler) Unreachable(to transport.NodeID) { h.n.raft.Unreachable(to) }

func (h handler) BeginSnapshot(_ transport.NodeID, s transport.SnapshotHeader) (string, bool, error) {
	dir, err := h.n.raft.IncomingDir(s.Group)
	return dir, err == nil, err
}

func (h handler) FinishSnapshot(_ transport.NodeID, s transport.SnapshotHeader, dir string) error {
	return h.n.keeper.Rebuilds.TakeCopy(h.n.raftCtx, s, dir)
}

func (h handler) AbortSnapshot(from transport.NodeID, s transport.SnapshotHeader, _ string, err error) {
	h.n.opts.Logger.Warn("a snapshot was interrupted", "from", uint64(from), "group", s.Group, "error", err)
}
