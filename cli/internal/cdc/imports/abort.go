package imports

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/imports/spool"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Abort gives an import up: it empties the namespace, and opens it. It doesn't use the source.
func Abort(ctx context.Context, o Options) error {
	t, err := findTarget(ctx, o.Cluster, o.Namespace)
	if err != nil {
		return err
	}
	dir, err := spool.Lock(o.dirOf(t))
	if err != nil {
		return lockFailure(err, o.dirOf(t))
	}
	defer dir.Close()
	im := &importer{Options: &o, target: t, dir: dir}
	rec, finished, err := im.lastRecord(ctx)
	switch {
	case err != nil:
		return err
	case finished:
		return im.finish(ctx, rec)
	case len(rec.Shards) == 0:
		_ = dir.Remove() // Lock has created it
		return failure.New(failure.NotFound, "if a cutover has ended it, the source and its replicas refuse writes "+
			"until they get CONFIG SET "+settingReplicas+" 0, and with Redis 6.2 CLIENT UNPAUSE",
			"no import of namespace %s is under way", o.Namespace)
	}
	for i, s := range rec.Shards {
		s.Fence.warn(o.Say)
		rec.Shards[i].progress = progress{Copy: s.Copy} // an importer that comes in between must start over
	}
	rec.Spools, rec.Stopped, rec.Problem = "", true, "it is being aborted"
	if err := empty(ctx, t, rec); err != nil {
		return err
	}
	if err := t.release(ctx); err != nil {
		return err
	}
	o.Say(fmt.Sprintf("the import is aborted: namespace %s is empty, and open for clients", o.Namespace))
	return dir.Remove()
}

// empty removes all keys and libraries of an import, and finishes its mark.
func empty(ctx context.Context, t *target, rec record) error {
	status, _ := json.Marshal(rec) // it has only plain values
	if _, err := t.claim(ctx, status); err != nil {
		return err
	}
	now := time.Now()
	p := &pipeline{
		target: t, window: semaphore.NewWeighted(windowBytes), name: "abort " + strconv.FormatUint(t.owner, 16),
		copy: 1, id: func() string { return "" },
	}
	err := p.run(ctx, &shardState{}, func() error {
		if err := p.addToAll(t.marked(), place{step: 1, time: now.UnixMilli()}, nil, flushDB); err != nil {
			return err
		}
		err := p.addToAll([]int{0}, place{step: 2, time: now.UnixMilli()}, nil, []byte("FUNCTION"), []byte("FLUSH"))
		if err != nil {
			return err
		}
		return p.flush(progress{})
	})
	if err == nil {
		_, err = t.mark(ctx, home, replaypb.ImportClient.Note, status, true)
	}
	return err
}
