package bench

import (
	"cmp"
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// growUnderLink measures the pause of a primary's growth, which waits until the standby has the last changes. The
// syncer runs at the standby's site.
func growUnderLink(ctx context.Context, s *farScene) (Samples, error) {
	source, err := s.startCluster(ctx, 0)
	if err != nil {
		return nil, err
	}
	target, err := s.startCluster(ctx, 1)
	if err != nil {
		return nil, err
	}
	replicate := func(keys int) error { return cmp.Or(s.write(ctx, source, keys), s.awaitAll(ctx, target)) }
	if err := cmp.Or(s.syncer(1, source.grpc, target.grpc).Start(), replicate(s.keys/10)); err != nil {
		return nil, err
	}
	grow := slices.Concat(source.end.Wrapper, []string{
		s.o.binaries().Driver, "ctl", "namespace", "grow", localNamespace, "--partitions", "2", "--nodes", source.grpc,
	})
	during, err := writeDuring(ctx, func(int) *redis.Client { return source.client() }, func() error {
		return wait.Until(ctx, func(ctx context.Context) error { // a link that is still starting is an obstacle
			_, err := processes.Output(ctx, grow[0], grow[1:]...)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return Samples{"pause.s": during.pause.Seconds()}, replicate(1)
}
