package doctor

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// stageCluster is the stage of findings from the nodes' own health reports. GET /health has the
// same texts.
const stageCluster changefeed.Stage = "cluster"

// Cluster adds the verdict on a cluster. Findings that aren't serious become notes. unlisted is the
// error with which listing the changefeeds failed, or nil. It becomes a finding, but Cluster returns
// it as the error if the nodes can't be listed either.
func (r *Report) Cluster(ctx context.Context, c *client.Cluster, unlisted error) error {
	answers, err := c.Health(ctx)
	if err != nil && unlisted != nil {
		return unlisted
	}
	if err != nil {
		answers = []health.Answer{{Err: err}}
	}
	var found []Finding
	if unlisted != nil {
		found = append(found, Finding{Stage: changefeed.StageOwner, Code: changefeed.CodeRegistry, Severity: health.Critical,
			Reason: fmt.Sprintf("the changefeeds can't be listed: %v", unlisted),
			Action: "check the other findings; the usual cause is that etcd is unreachable"})
	}
	for _, f := range health.Verdict(answers).Findings {
		found = append(found, ofCluster(&f))
	}
	r.add(found)
	return nil
}

func ofCluster(f *health.Finding) Finding {
	one := Finding{
		Node: f.Node, Severity: f.Severity, Stage: stageCluster, Code: changefeed.Code(f.Code), Reason: f.Reason, Action: f.Action,
		Note: !f.Serious(),
	}
	if !f.Since.IsZero() {
		one.Since = f.Since.UnixNano()
	}
	one.Namespace = f.Partition
	if id, err := meta.ParsePartitionID(f.Partition); err == nil {
		number := uint32(id.Number)
		one.Namespace, one.Partition = id.Namespace, &number
	}
	return one
}
