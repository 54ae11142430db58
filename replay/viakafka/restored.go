package viakafka

import (
	"context"

	"github.com/zankv/zankv/cluster/peer/restored"
)

// refuseRestored returns an error while a partition's content comes from a backup and awaits the
// operator's decision. A producer can't see whether its targets have newer data.
func (p *Producer) refuseRestored(ctx context.Context, namespace string, partition uint32) error {
	refusal, err := restored.Namespace{Cluster: p.source, Name: namespace}.Refusal(ctx, partition)
	switch {
	case err != nil:
		return sourceDown(err, "%s-%d of the source doesn't say whether it was restored", namespace, partition)
	case refusal != nil:
		return refusal
	}
	return nil
}
