package links

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/replay/viakafka"
)

// A namespace is stranded if a topic's catalog lists it, and a target has nothing of it. Its full sync
// needs the source. So a failover reports it as missing, and doesn't wait for it.

// PlacesIn returns the places of a namespace, or none if the cluster lacks it.
func PlacesIn(ctx context.Context, c *client.Cluster, namespace string) ([]*replaypb.PlacesResponse, error) {
	places, err := c.Places(ctx, namespace)
	if err != nil && failure.Of(err).Code == failure.NotFound {
		return nil, nil
	}
	return places, err
}

// HasBegun reports whether a namespace has a checkpoint of a source, or a part of its full sync.
func HasBegun(places []*replaypb.PlacesResponse, source string) bool {
	return slices.ContainsFunc(places, func(p *replaypb.PlacesResponse) bool {
		return slices.ContainsFunc(p.Senders, func(s *replaypb.SenderPlace) bool {
			return s.Sender.GetCluster() == source && (s.Base != nil || !Position(s.Reached.GetPosition()).IsZero())
		})
	})
}

// Receives reports whether a source's changes have reached a namespace, by a link or through relays.
func Receives(places []*replaypb.PlacesResponse, source string) bool {
	return HasBegun(places, source) || RelayedFrom(places, source) != nil
}

// WhyStranded returns the reason why a namespace in a topic has not reached the target cluster. to is the
// id of the target, and places are its replay positions in that namespace.
func WhyStranded(n *viakafka.Namespace, to string, places []*replaypb.PlacesResponse) string {
	causes := slices.DeleteFunc([]string{n.Unusable, n.NoSnapshots}, func(s string) bool { return s == "" })
	if len(places) == 0 {
		causes = append(causes, fmt.Sprintf("%s has no %s", to, n.Name))
	}
	if len(causes) == 0 {
		return fmt.Sprintf("%s has no full sync of %s", to, n.Name)
	}
	return strings.Join(causes, ", and ")
}
