package client

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/peer/libraries"
)

// Libraries returns the sorted names of a namespace's function libraries. It asks the leader of the
// first partition once, and waits for at most within.
func (c *Cluster) Libraries(ctx context.Context, namespace string, within time.Duration) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	p, err := libraries.Through(c.nodes, namespace, 1, within).Read(ctx, 0)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(p.Versions.Names(), func(name string) bool { return !p.Versions[name].Exists() }), nil
}
