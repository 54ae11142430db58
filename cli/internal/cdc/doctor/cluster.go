package doctor

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/health"
	"github.com/zankv/zankv/cluster/meta"
)

// stageCluster is the stage of findings from the nodes' own health reports. GET /health has the
// same texts.
const stageCluster changefeed.Stage = "cluster"

// codeNoHealth means that a node's health report can't be read.
const codeNoHealth changefeed.Code = "health-unreachable"

// Cluster adds the health findings of all nodes of a cluster. Warnings become notes, because they
// hold nothing back yet. unlisted is the error with which listing the changefeeds failed, or nil.
// It becomes a finding, but Cluster returns it as the error if no node's health can be read either.
func (r *Report) Cluster(ctx context.Context, addresses []string, unlisted error) error {
	c := client.Dial(addresses)
	defer c.Close()
	nodes, err := c.Health(ctx)
	if err != nil && unlisted != nil {
		return unlisted
	}
	var found []Finding
	if err != nil && !errors.Is(err, client.ErrNoHealth) {
		found = append(found, unasked(0, fmt.Errorf("the cluster's nodes can't be asked for: %w", err)))
	}
	if unlisted != nil {
		found = append(found, Finding{Stage: changefeed.StageOwner, Code: changefeed.CodeRegistry, Severity: health.Critical,
			Reason: fmt.Sprintf("the changefeeds can't be listed: %v", unlisted), Action: "see what else is found here; mostly etcd can't be reached"})
	}
	var reports []*health.Report
	for _, n := range nodes {
		switch {
		case n.Err == nil:
			reports = append(reports, n.Report)
		case !errors.Is(n.Err, client.ErrNoHealth):
			found = append(found, unasked(n.Node.Id, fmt.Errorf("node %d says nothing of its health at %s: %w", n.Node.Id, n.Node.Http, n.Err)))
		}
	}
	for _, f := range health.Merge(reports).Findings {
		found = append(found, ofCluster(&f))
	}
	r.add(found)
	return nil
}

func unasked(node uint64, err error) Finding {
	return Finding{Node: node, Stage: stageCluster, Code: codeNoHealth, Note: true, Reason: err.Error(),
		Action: "see that the node runs, and that its HTTP port (12380 by default) can be reached from here"}
}

func ofCluster(f *health.Finding) Finding {
	one := Finding{
		Node: f.Node, Severity: f.Severity, Stage: stageCluster, Code: changefeed.Code(f.Code), Reason: f.Reason, Action: f.Action, Since: f.Since.UnixNano(),
		Note: f.Severity != health.Critical,
	}
	one.Namespace = f.Partition
	if id, err := meta.ParsePartitionID(f.Partition); err == nil {
		number := uint32(id.Number)
		one.Namespace, one.Partition = id.Namespace, &number
	}
	return one
}
