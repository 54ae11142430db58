package client

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/client/libraries"
)

// FirstLibraries returns the function libraries and the definitions of indexes in a namespace's first
// partition. It asks the leader once, and waits for at most within.
func (c *Cluster) FirstLibraries(ctx context.Context, namespace string, within time.Duration,
) (*libraries.Partition, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return libraries.Through(c.nodes, namespace, 1, within).Read(ctx, 0)
}

// Libraries returns the sorted names of those of FirstLibraries that aren't deleted.
func (c *Cluster) Libraries(ctx context.Context, namespace string, within time.Duration) ([]string, error) {
	p, err := c.FirstLibraries(ctx, namespace, within)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(p.Versions.Names(), func(name string) bool { return !p.Versions[name].Exists() }), nil
}
