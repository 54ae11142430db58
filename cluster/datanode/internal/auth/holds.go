package auth

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/partition"
)

const (
	// groupHold begins the name under which a group of a __cdc__ stream holds the log.
	groupHold = "group/"
	// noUser owns the consumers that no ACL user has registered. A user's name can't begin with @.
	noUser = "@"
)

// Holder returns on whose behalf an admitted request changes a consumer of the feed. It returns a gRPC error if
// the consumer is a changefeed or a group that the sender may not change.
func (g *Guard) Holder(ctx context.Context, namespace, consumer string) (partition.Holder, error) {
	c := g.Rules.OfCall(ctx)
	if id, ok := strings.CutPrefix(consumer, changefeed.ConsumerID("")); ok {
		s := g.definitionOf(id) // a syncer releases its hold after the definition is gone
		if c.Has(access.Operate|access.Member) || c.Has(access.Replicate) && (s.ID == "" || isLink(s)) {
			return partition.Holder{}, nil
		}
		return partition.Holder{}, status.Errorf(codes.PermissionDenied, "consumer %q is a changefeed, and %v",
			consumer, g.Rules.NoOperator())
	}
	switch by := g.holderOf(c, namespace); {
	case !strings.HasPrefix(consumer, groupHold):
		return by, nil
	case by.Confined:
		return by, status.Errorf(codes.PermissionDenied, "consumer %q is a group, and %v", consumer, partition.ErrNotOwner)
	}
	return partition.Holder{}, nil
}

func (g *Guard) holderOf(c access.Caller, namespace string) partition.Holder {
	u := c.UserIn(g.guarded(namespace))
	if u == nil || c.Has(access.AllNamespaces|access.Replicate) { // their users aren't checked
		return partition.Holder{Name: noUser}
	}
	return partition.Holder{Name: u.Name(), Confined: !u.WritesAll() && !c.Has(access.Operate)}
}
