package client

import (
	"slices"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Profile returns what a namespace has beside its keys. Pass its errors to Wrong.
func (c *Cluster) Profile(namespace string) profile.Namespace {
	return profile.Namespace{Cluster: c.nodes, Name: namespace}
}

// WithProfiles returns those of some namespaces that have a profile. Databases have none of their own.
func WithProfiles(top *replaypb.TopologyResponse, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return client.DatabaseOf(top, name).Number != 0
	})
}
