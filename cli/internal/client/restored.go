package client

import "github.com/zankv/zankv/cluster/peer/restored"

// Restored returns a namespace's mark of a restore. Pass its errors to Wrong.
func (c *Cluster) Restored(namespace string) restored.Namespace {
	return restored.Namespace{Cluster: c.nodes, Name: namespace}
}
