package main

import (
	"context"
	"log/slog"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/datanode/config"
	"github.com/zankv/zankv/replay/syncer"
)

// syncRole returns the role of a node that only sends the cluster's changes to another cluster, or
// nil for a node that holds data. memory is the node's part for changefeeds, in bytes.
func syncRole(conf *config.Config, memory int64, tls direct.NodeTLS, log *slog.Logger) *datanode.SyncRole {
	if conf.LearnerRole == "" {
		return nil
	}
	return &datanode.SyncRole{Name: conf.LearnerRole, NormalInit: conf.SyncerNormalInit, Open: func(ctx context.Context, from datanode.SyncSource) (datanode.Syncer, error) {
		remote, wanted := conf.Remote()
		link := tls.Link(direct.TCP, wanted)
		target, err := syncer.Locate(ctx, remote, link)
		if err != nil {
			return nil, err
		}
		s, err := syncer.Open(ctx, syncer.Options{
			Source: from.Nodes, Target: target, AnyTarget: true, Redefine: true, Feed: from.Feed, NormalInit: from.NormalInit,
			Name: from.Process, MemoryBytes: max(memory, syncer.MinMemory), Version: program.Version(), Logger: log,
			SourceDial: tls.Own(), TargetDial: link,
		})
		if err != nil {
			return nil, err // not a nil *Syncer in an interface
		}
		return s, nil
	}}
}
