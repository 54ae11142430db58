package links

import (
	"context"
	"slices"
	"strings"

	clusterclient "github.com/zankv/zankv/cdc/client"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// WithDatabases returns the names and their databases that a cluster has, sorted.
func WithDatabases(top *replaypb.TopologyResponse, names []string) (all []string) {
	for _, name := range names {
		for _, d := range clusterclient.Databases(top, name) {
			all = append(all, d.Name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Homes returns the names without those that another one of them includes, sorted. Without a
// topology, the names decide what is a database.
func Homes(top *replaypb.TopologyResponse, names []string) []string {
	if top == nil {
		top = &replaypb.TopologyResponse{Namespaces: names}
	}
	return slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool {
		d := clusterclient.DatabaseOf(top, name)
		return d.Number != 0 && slices.Contains(names, d.Home)
	})
}

// RolesOf returns the roles of a namespace's own partitions.
func RolesOf(ctx context.Context, c *client.Cluster, namespace string) (*nodeapi.Roles, error) {
	roles, err := c.Roles(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return ownRoles(roles, namespace), nil
}

// ownRoles leaves out the partitions of a namespace's further databases. Nodes of an earlier release
// don't list them, so each database is asked by itself.
func ownRoles(all *nodeapi.Roles, namespace string) *nodeapi.Roles {
	own := &nodeapi.Roles{Message: all.Message}
	closed, unknown := 0, false
	for _, p := range all.Partitions {
		if p.Partition[:max(0, strings.LastIndexByte(p.Partition, '-'))] != namespace {
			continue
		}
		own.Partitions, unknown = append(own.Partitions, p), unknown || p.Error != ""
		if p.SyncerWriteOnly {
			closed++
		}
	}
	own.SyncerWriteOnly = closed > 0 && closed == len(own.Partitions)
	own.Complete = !unknown && (closed == 0 || own.SyncerWriteOnly)
	return own
}
