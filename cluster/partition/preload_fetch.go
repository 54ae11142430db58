package partition

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// A read from the page cache doesn't wait, but takes as much CPU time as the rest of its command. This file spreads
// such reads over the cores.

// manyUncached is the number of such reads in a tick from which that pays.
const manyUncached = 256

// fetchLane reads the first rows of a lane on its caller's goroutine. Otherwise the replica's goroutine would be the
// bottleneck. It may return nil.
func (a *applier) fetchLane(reqs []*command.Request) *laneReads {
	const mostArgs = 4096
	if !a.uncached.Load() || a.SlowDisk() || len(reqs) == 0 {
		return nil
	}
	if reqs[0].Spec.Flags&command.Blocking != 0 { // CLIENT UNBLOCK must find it in the replica
		return nil
	}
	s, left := a.lastStore.Load(), mostArgs
	reads := &laneReads{trial: trial{s.NewJob(preload.Foreground), s}}
	fetcher, r := reads.job.Fetcher(0), a.newRehearsal(0)
	defer r.free()
	rows := s.Cached(fetcher)
	for ; reads.rehearsed < len(reqs) && !fetcher.GaveUp(); reads.rehearsed++ {
		req := reqs[reads.rehearsed]
		if left -= len(req.Args) + len(req.Queue); left < 0 {
			break
		}
		r.run(rows, []command.Queued{{Spec: req.Spec, Args: req.Args}})
		r.run(rows, req.Queue)
	}
	return reads
}

// wideReads counts the reads of many keys that are under way in the process.
var wideReads atomic.Int32

// keysForHelper is the number of keys that are worth waking a goroutine.
const keysForHelper = 16

// helpRead has other goroutines read the keys of a command from the last one on, while the caller evaluates it. They
// use only cores that no other such read needs. The caller calls end afterwards.
func (a *applier) helpRead(req *command.Request) (end func()) {
	s := a.lastStore.Load()
	helpers := min(runtime.GOMAXPROCS(0)/int(wideReads.Add(1))-1, len(req.Args)/keysForHelper)
	if helpers <= 0 {
		return func() { wideReads.Add(-1) }
	}
	keys := make([][]byte, 0, len(req.Args))
	eachKey(req, func(key []byte) bool {
		keys = append(keys, key)
		return true
	})
	var left atomic.Int64
	var group sync.WaitGroup
	left.Store(int64(len(keys)))
	job := s.NewJob(preload.Foreground)
	for range helpers {
		group.Go(func() {
			fetcher := job.Fetcher(0)
			rows := s.Cached(fetcher)
			for i := left.Add(-1); i >= 0 && !fetcher.GaveUp(); i = left.Add(-1) {
				rows.TouchMeta(keys[i])
			}
		})
	}
	return func() {
		left.Store(0)
		group.Wait()
		job.Release()
		wideReads.Add(-1)
	}
}
