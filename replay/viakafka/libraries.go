package viakafka

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// carryLibraries carries a namespace's libraries from the catalog to the target, if that is due.
func (c *Consumer) carryLibraries(ctx context.Context, watch *carry.Watch, namespace string) error {
	all := c.catalog.Load().libraries[namespace]
	if len(all) == 0 {
		return nil
	}
	watch.From = libraries.Copied(namespace, all)
	first, err := watch.From.Read(ctx, 0)
	if err != nil {
		return err
	}
	top, err := c.target.Recent(ctx, namespace)
	if err == nil {
		watch.To = libraries.Through(c.target, namespace, uint32(len(top.Partitions)), callWithin)
		watch.Look(ctx, first.Versions)
		err = watch.Err
	}
	if err != nil {
		return carry.Trouble(err, "namespace "+namespace, changefeed.CodeTargetDown)
	}
	return nil
}
