package apply

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// job is one entry that is being carried out.
type job struct {
	line
	entry *plan.Entry
	why   string // the entry is left alone
	equal bool   // there is nothing to do
}

const changed = "it was changed since"

// write carries out entries at the same time. It returns those that are written.
func (r *run) write(ctx context.Context, entries []*plan.Entry) (written []*plan.Entry, err error) {
	jobs, lines := make([]job, len(entries)), make([]*line, len(entries))
	for i, e := range entries {
		j := &jobs[i]
		j.entry, j.key, lines[i] = e, e.Key, &j.line
		j.decide = func(ctx context.Context, tx *redis.Tx) (*Change, error) { return r.check(ctx, tx, j) }
	}
	if err := rewrite(ctx, r.clients[r.Through], r.Undo, lines); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		switch {
		case j.err != nil && !errors.Is(j.err, redis.TxFailedErr):
			return nil, r.explain(j.key, j.err)
		case j.equal:
			r.result.Equal++
		case j.err != nil || j.why != "":
			r.result.Left++
			r.Left(j.entry, cmp.Or(j.why, changed))
		default:
			r.result.Written++
			written = append(written, j.entry)
		}
	}
	return written, nil
}

// check reads both sides of a key. The contents are read first. So if the versions are then still
// those of the plan, the contents are those that the plan was made for.
func (r *run) check(ctx context.Context, tx *redis.Tx, j *job) (_ *Change, err error) {
	var has [2]Content
	if has[r.Through], err = Read(ctx, tx, j.key); err != nil {
		return nil, err
	}
	e, old := j.entry, has[r.Through]
	if e.Choice == plan.Put {
		return j.checkPut(old), nil
	}
	if has[1-r.Through], err = Read(ctx, r.clients[1-r.Through], j.key); err != nil {
		return nil, err
	}
	var now [2]contents.State
	for i, s := range r.sides {
		states, err := s.States(ctx, contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().UnixMilli()}, [][]byte{j.key}, 0)
		if err != nil {
			return nil, err
		}
		now[i] = states[0]
	}
	wanted, lost := has[0], has[1]
	switch {
	case r.Undo.Wrote(j.key, old.sum()):
		return nil, nil // an earlier run wrote it, and it only has to reach the other cluster
	case !is(&now[0], e.A) || !is(&now[1], e.B):
		j.why = changed
		return nil, nil
	case e.Choice == plan.TakeB:
		wanted, lost = lost, wanted
	}
	change := wanted.Replace(j.key, old)
	change.Lost = lost
	return change, nil
}

func (j *job) checkPut(old Content) *Change {
	wanted := Content{Dump: j.entry.Dump, ExpireAt: j.entry.ExpireAt}
	switch sum := old.sum(); {
	case sum == wanted.sum():
		j.equal = true
	case j.entry.Sum == unknownSum:
		j.why = "the write that it undoes was interrupted; to replace the present content, edit the line to if=" + sum
	case sum != j.entry.Sum:
		j.why = changed
	default:
		return wanted.Replace(j.key, old)
	}
	return nil
}

// is reports whether a key still has the version in the plan.
func is(s *contents.State, v contents.Version) bool { return s.Present() == v }
