package faults

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/meta"
)

// catalog is a meta.Catalog that looks for the real one at each request.
type catalog func() (meta.Catalog, error)

func (reach catalog) CreateNamespace(ctx context.Context, ns meta.Namespace, p []meta.Placement) (meta.Namespace, error) {
	c, err := reach()
	if err != nil {
		return ns, err
	}
	return c.CreateNamespace(ctx, ns, p)
}

func (reach catalog) RestoreNamespace(ctx context.Context, ns meta.Namespace, p []meta.Placement) error {
	c, err := reach()
	if err != nil {
		return err
	}
	return c.RestoreNamespace(ctx, ns, p)
}

func (reach catalog) ReplaceNamespaces(ctx context.Context, name string,
	plan func(*meta.View) ([]meta.Successor, error)) error {
	c, err := reach()
	if err != nil {
		return err
	}
	return c.ReplaceNamespaces(ctx, name, plan)
}

func (reach catalog) PurgeNamespace(ctx context.Context, name string, now time.Time) error {
	c, err := reach()
	if err != nil {
		return err
	}
	return c.PurgeNamespace(ctx, name, now)
}

func (reach catalog) ConfirmPurge(ctx context.Context, magic int64, node meta.NodeID) error {
	c, err := reach()
	if err != nil {
		return err
	}
	return c.ConfirmPurge(ctx, magic, node)
}

func (reach catalog) Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	c, err := reach()
	if err != nil {
		return meta.Namespace{}, err
	}
	return c.Update(ctx, name, change)
}

func (reach catalog) UpdatePlacement(ctx context.Context, id meta.PartitionID, change func(*meta.Placement) error) (meta.Placement, error) {
	c, err := reach()
	if err != nil {
		return meta.Placement{}, err
	}
	return c.UpdatePlacement(ctx, id, change)
}

func (reach catalog) SetTLS(ctx context.Context, modes secure.Modes) error {
	c, err := reach()
	if err != nil {
		return err
	}
	return c.SetTLS(ctx, modes)
}
