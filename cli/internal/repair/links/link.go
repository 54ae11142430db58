// Package links reads how changes get from one cluster to another: the changefeeds that carry them, directly
// or through Kafka, and the checkpoints that they have reached. It changes nothing.
package links

import (
	"context"

	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// End is one of a Link's clusters.
type End struct {
	*client.Cluster
	ID string
}

// Link is the replication from one cluster to another.
type Link struct{ From, To End }

// Addressed gives each command in a text the address of the cluster that follows it after "in".
func (l Link) Addressed(text string) string {
	for _, end := range []End{l.From, l.To} {
		if end.Cluster != nil {
			text = remedy.Cluster{Nodes: end.Addresses()}.CompleteIn(end.ID, text)
		}
	}
	return text
}

// Reverse returns the link in the other direction.
func (l Link) Reverse() Link { return Link{l.To, l.From} }

// Contents returns a namespace in both clusters.
func (l Link) Contents(ctx context.Context, namespace string) (from, to *contents.Live, err error) {
	if from, err = contents.Open(ctx, l.From.Cluster, namespace); err == nil {
		to, err = contents.Open(ctx, l.To.Cluster, namespace)
	}
	return from, to, err
}
