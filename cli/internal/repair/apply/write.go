package apply

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// job is one entry that is being carried out.
type job struct {
	entry  *plan.Entry
	wanted Content
	lost   Content
	there  bool   // the key exists where it is written
	why    string // the entry is left alone
	equal  bool   // there is nothing to do
	wrote  bool   // an earlier run wrote it
}

const changed = "it was changed since"

// write carries out entries at the same time. All of them are checked, then what they replace is
// saved, and then they are written. It returns those that were written.
func (r *run) write(ctx context.Context, entries []*plan.Entry) (written []*plan.Entry, err error) {
	jobs := make([]*job, len(entries))
	saved, checks := make(chan struct{}), make(chan error, len(entries))
	writes, writing := errgroup.WithContext(ctx)
	for i, e := range entries {
		jobs[i] = &job{entry: e}
		writes.Go(func() error { return r.one(writing, jobs[i], checks, saved) })
	}
	for range jobs {
		err = errors.Join(err, <-checks)
	}
	if err == nil {
		err = r.save(jobs)
	}
	if err != nil {
		for _, j := range jobs {
			j.why = changed
		}
		close(saved)
		return nil, errors.Join(err, writes.Wait())
	}
	close(saved)
	if err := writes.Wait(); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		switch {
		case j.equal:
			r.result.Equal++
		case j.why != "":
			r.result.Left++
			r.Left(j.entry, j.why)
		default:
			r.result.Written++
			written = append(written, j.entry)
		}
	}
	return written, nil
}

func (j *job) writes() bool { return j.why == "" && !j.equal && !j.wrote }

func (r *run) save(jobs []*job) error {
	var lines []*plan.Entry
	for _, j := range jobs {
		if j.writes() {
			lines = append(lines, &plan.Entry{Choice: plan.Put, Key: j.entry.Key, Sum: j.wanted.sum(), ExpireAt: j.lost.ExpireAt, Dump: j.lost.Dump})
		}
	}
	return r.Undo.Save(lines)
}

// one checks an entry under WATCH, sends the result to checks, waits until what will be lost is
// saved, and writes.
func (r *run) one(ctx context.Context, j *job, checks chan<- error, saved <-chan struct{}) error {
	checked := false
	err := r.Redis[r.Through].Watch(ctx, func(tx *redis.Tx) error {
		err := r.check(ctx, tx, j)
		checked = true
		checks <- err
		<-saved
		if err != nil || !j.writes() {
			return nil
		}
		return j.wanted.Write(ctx, tx, j.entry.Key, j.there)
	}, string(j.entry.Key))
	if !checked {
		checks <- err
		return nil
	}
	if errors.Is(err, redis.TxFailedErr) {
		j.why = changed
		return nil
	}
	if err != nil {
		return r.explain(j.entry.Key, err)
	}
	return nil
}

// check reads both sides of a key. The contents are read first. So if the versions are then still
// those of the plan, the contents are those that the plan was made for.
func (r *run) check(ctx context.Context, tx *redis.Tx, j *job) error {
	var has [2]Content
	for i, client := range r.Redis {
		var from doer = client
		if i == r.Through {
			from = tx
		}
		var err error
		if has[i], err = Read(ctx, from, j.entry.Key); err != nil {
			return err
		}
	}
	var now [2]contents.State
	for i, s := range r.sides {
		states, err := s.States(ctx, contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().UnixMilli()}, [][]byte{j.entry.Key}, 0)
		if err != nil {
			return err
		}
		now[i] = states[0]
	}
	e := j.entry
	j.there = has[r.Through].Dump != nil
	switch {
	case e.Choice == plan.Put:
		r.checkPut(j, &has)
	case r.Undo.Wrote(e.Key, has[r.Through].sum()):
		j.wrote = true // it only has to reach the other cluster
	case !is(&now[0], e.A) || !is(&now[1], e.B):
		j.why = changed
	case e.Choice == plan.TakeA:
		j.wanted, j.lost = has[0], has[1]
	default:
		j.wanted, j.lost = has[1], has[0]
	}
	return nil
}

func (r *run) checkPut(j *job, has *[2]Content) {
	e := j.entry
	j.wanted, j.lost = Content{Dump: e.Dump, ExpireAt: e.ExpireAt}, has[r.Through]
	switch sum := j.lost.sum(); {
	case sum == j.wanted.sum():
		j.equal = true
	case sum != e.Sum:
		j.why = changed
	}
}

// is reports whether a key still has the version in the plan.
func is(s *contents.State, v contents.Version) bool { return s.Present() == v }
