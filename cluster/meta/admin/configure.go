package admin

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cluster/meta"
)

// Configure is Update for a change of settings that an operator asks for. It also compares them with
// the cluster's nodes. meta.ErrUnknownDC: no node is in a data centre that the change adds.
func Configure(ctx context.Context, s Store, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	view := s.View()
	checked := func(ns *meta.Namespace) error {
		stored := ns.LeaderDCNames()
		// The databases come later, and must follow a namespace that has changed.
		if err := change(ns); err != nil || ns.Name != name {
			return err
		}
		return view.CheckLeaderDCs(ns, stored)
	}
	changed, err := Update(ctx, s, name, checked)
	if !errors.Is(err, meta.ErrUnknownDC) || view.Revision != 0 {
		return changed, err
	}
	// A store that was just opened knows no nodes yet. Wait for them only now that it has answered:
	// Update gives up on an etcd that is down, but a watch doesn't.
	if err := until(ctx, s, func(first *meta.View) bool { view = first; return true }); err != nil {
		return changed, err
	}
	return Update(ctx, s, name, checked)
}
