package main

import (
	"context"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/s3"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/peer/intake"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/replay"
	"github.com/zankv/zankv/replay/problem"
	"github.com/zankv/zankv/replay/replaypb"
)

// This file only has to compile. It uses paths and names of earlier releases.

var (
	_              = archive.Config{Bucket: s3.Location{Bucket: "changes"}}
	_              = local.Options{Replication: intake.Replication{ContentLimit: 1}}
	_ store.Cursor = replay.TargetStats{}.Reached
)

func _(c *archive.Config) (err error) {
	c.Bucket, _, err = s3.Parse("s3://changes")
	return err
}

func _(ctx context.Context, c *replay.Client) {
	var topology *replaypb.TopologyResponse
	topology, _ = c.Topology(ctx, "default")
	var _ []*replaypb.Node = topology.Nodes
	var _ []*replaypb.Partition = topology.Partitions

	sender := &replaypb.Sender{}
	var opened *replaypb.OpenResponse
	opened, err := c.Open(ctx, &replaypb.OpenRequest{Sender: sender})
	if p, ok := problem.Of(err); ok && p.Kind == problem.Gap {
		opened = p.Place
	}
	var reached *replaypb.Cursor = opened.Reached
	var _ *replaypb.Position = reached.Position

	c.Begin(ctx, &replaypb.BeginRequest{Sender: sender, Gaps: map[string]*replaypb.Gap{}})
	c.Adopt(ctx, &replaypb.AdoptRequest{Sender: sender})
	c.Forget(ctx, &replaypb.ForgetRequest{})
}
