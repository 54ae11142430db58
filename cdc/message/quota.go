package message

import "github.com/zankv/zankv/cdc/changefeed"

// quota takes a writer's memory from the changefeed's budget, and shows it in the meter. Both goroutines use it.
type quota struct {
	budget *changefeed.Budget
	share  *changefeed.Share
	meter  *changefeed.Meter
}

// tryReserve reserves n bytes of the share for a batch. It returns false if the share doesn't have them.
func (q *quota) tryReserve(b *batch, n int64) bool {
	if !q.share.TryTake(n) {
		return false
	}
	q.meter.Buffered.Add(n)
	b.reserved += n
	return true
}

func (q *quota) forceReserve(b *batch, n int64) {
	q.share.Take(n)
	q.meter.Buffered.Add(n)
	b.reserved += n
}

// release returns the memory of a batch to the budget.
func (q *quota) release(b *batch) {
	for _, l := range b.larges {
		q.unref(l)
	}
	q.returnToShare(b.reserved)
	b.free()
}

// unref drops a reference to a large value.
func (q *quota) unref(l *largeLine) {
	if l.refs.Add(-1) > 0 {
		return
	}
	q.returnToShare(l.shared)
	if l.common > 0 {
		q.budget.Release(l.common)
		q.meter.Buffered.Add(-l.common)
	}
}

// returnToShare returns n bytes to the share.
func (q *quota) returnToShare(n int64) {
	q.share.Give(n)
	q.meter.Buffered.Add(-n)
}
