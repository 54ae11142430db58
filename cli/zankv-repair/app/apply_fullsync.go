package app

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	rediscommand "github.com/zankv/zankv/cluster/command"
)

// takingBack tells a cluster that a plan takes back its unfinished full syncs. With any other plan it does nothing.
type takingBack struct {
	syncs client.FullSyncs
	// complete means that the plan has all put lines that this needs.
	complete bool
}

// newTakingBack needs a plan that has been read to its end, and the number of its put lines.
func newTakingBack(r *plan.Reader, puts uint64) (b takingBack, err error) {
	t, err := r.TakeBack()
	if t == nil {
		return b, err
	}
	for _, s := range t.Syncs {
		b.syncs = append(b.syncs, client.FullSync{
			SyncRecord: &replaypb.SyncRecord{Cluster: s.Source, Progress: s.Progress},
			Database:   clusterclient.Database{Name: s.Namespace}, Partition: s.Partition,
		})
	}
	b.complete = t.Complete && puts >= t.Puts
	return b, nil
}

// halt comes before the first write. A sync that went on after an interrupted apply would otherwise end its finding,
// and leave the keys that were put back. The nodes hold the links from then on, and take the scripts of the databases'
// clients even while the cluster is closed.
func (b takingBack) halt(ctx context.Context, databases map[int]apply.Sides) error {
	if b.syncs == nil {
		return nil
	}
	for _, d := range databases {
		d.Redis[0].AddHook(markScripts{})
	}
	err := databases[0].A.Peer.DecideFullSyncs(ctx, b.syncs, replaypb.DecideRequest_HALT)
	if err != nil && strings.Contains(err.Error(), "fail over first") { // the refusal of release 1.5.0
		return failure.New(failure.Refused, "upgrade the nodes. Or keep the clients away, stop the syncers from this "+
			"cluster, and run zankv-repair failover with --force", "%w", err)
	}
	return err
}

// markScripts is a hook of a Redis client that marks the scripts of its pipelines with command.TakesBack.
type markScripts struct{}

func (markScripts) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (markScripts) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (markScripts) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, all []redis.Cmder) error {
		for _, cmd := range all {
			if args := cmd.Args(); cmd.Name() == "eval" {
				body := strings.TrimPrefix(fmt.Sprint(args[1]), rediscommand.DeclaredKeysOnly)
				args[1] = rediscommand.TakesBack + body
			}
		}
		return next(ctx, all)
	}
}

// end ends the finding. Call it when all put lines are carried out.
func (b takingBack) end(ctx context.Context, in *contents.Live) error {
	accept := fmt.Sprintf("zankv-repair fullsync --nodes %s --namespace %s --accept", in.Peer, in.Namespace)
	if b.syncs != nil && !b.complete {
		return failure.New(failure.Conflict, "repair the other keys, and then run "+accept,
			"the plan has taken back only a part of the full sync, so its finding stays")
	}
	if err := in.Peer.DecideFullSyncs(ctx, b.syncs, replaypb.DecideRequest_ACCEPT); err != nil {
		return failure.New(failure.Unavailable, "run "+accept,
			"the full sync is taken back, but its finding stays: %w", err)
	}
	return nil
}
