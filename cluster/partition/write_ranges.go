package partition

import "github.com/zankv/zankv/cdc/event"

// rangeFormat is the event format from which on a leader logs the removal of a part of its keys as one
// range. Earlier releases can read such an event. But their replicas stop if they apply it in one
// write with a long value before it, and a change of that key's expiry after it.
const rangeFormat = event.ExpiredFormat

// Tally implements command.Tallier. In a transaction the count would lack the batch's own changes.
func (v *flightView) Tally(start, end []byte, now int64) (keys, expiring int64, complete, ok bool, err error) {
	eval := v.eval
	switch {
	case eval.proposer.open.whole, eval.settings.Load().EventFormat < rangeFormat:
		return 0, 0, false, false, nil
	case eval.opts.NamesKeys != nil && eval.opts.NamesKeys():
		return 0, 0, false, false, nil
	}
	t, ok, err := eval.applier.store.Tally(start, end, now)
	return t.Keys, t.Expiring, t.Complete, ok, err
}

// CountSlice implements command.RangeView on applied state, like Keys.
func (v *flightView) CountSlice(start, end []byte) (int64, []byte, error) {
	return v.eval.applier.store.CountSlice(start, end)
}

// CountSlice implements command.RangeView.
func (v *stateView) CountSlice(start, end []byte) (int64, []byte, error) {
	return v.store.CountSlice(start, end)
}

// Events implements command.RangeView.
func (v *flightView) Events() uint64 { return v.eval.applier.store.State().Events }

// Events implements command.RangeView.
func (v *stateView) Events() uint64 { return v.store.State().Events }
