package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// keeper holds the state of the keeper goroutine between its rounds.
type keeper struct {
	window   window
	trying   time.Time // since when the sink has repeated a request; zero if it doesn't
	copying  time.Time // since when a link has copied snapshots; zero if it doesn't
	trend    trend
	slipping slipping
	stall    stall
	outage   outage
	headAt   time.Time // time of the head that trend used last
	saved    changefeed.Progress
	savedAt  time.Time
	paidFor  time.Time // until then the saves so far use up the allowance of one for each SavesEvery
}

// keep computes the figures every second and saves the checkpoint when that is due.
func (w *worker) keep(ctx context.Context) {
	ticker := time.NewTicker(observeEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-w.kick:
		}
		now := time.Now()
		p := w.observe(now)
		if !w.saveDue(p, now) {
			continue
		}
		call, cancel := context.WithTimeout(ctx, callTimeout)
		w.save(call, p)
		cancel()
	}
}

// saveDue reports whether to save. A changed state or problem is saved at once, and so is any state
// while saves fail: only a save tells that they work again. A checkpoint that events moved is saved
// soon, and so are a full sync's figures, unless there were too many saves lately. Otherwise a save
// is only a sign of life.
func (w *worker) saveDue(p *changefeed.Progress, now time.Time) bool {
	k := &w.keeper
	since := now.Sub(k.savedAt)
	switch {
	case w.asked.Load() != w.confirmed.Load():
		return true
	case k.savedAt.IsZero(), p.State != k.saved.State, p.Forced != k.saved.Forced, p.Began != k.saved.Began:
		return true
	case p.InSnapshot != k.saved.InSnapshot, p.Leftovers != k.saved.Leftovers, p.Store != k.saved.Store,
		p.Gap != k.saved.Gap, p.Room != k.saved.Room, p.Uncompacted != k.saved.Uncompacted,
		p.Revision != k.saved.Revision, p.Inherited != k.saved.Inherited:
		return true
	case p.State == changefeed.Warning && (p.Trouble.Code != k.saved.Trouble.Code || p.Trouble.Code == changefeed.CodeRegistry):
		return true
	case k.saved.Trouble != nil && (p.Trouble == nil || p.Trouble.Code != k.saved.Trouble.Code):
		return since >= w.o.SaveEvery // people read an outdated diagnosis
	case p.Chain != k.saved.Chain, p.Figures.LagEntries > 0 && p.Figures.LagSeconds > 0, misleads(&k.saved, p),
		!slices.Equal(p.MaskMatches, k.saved.MaskMatches), !k.copying.IsZero():
		return since >= w.o.SaveEvery && k.paidFor.Sub(now) <= (savesInARow-1)*w.o.SavesEvery
	}
	return since >= w.o.RestEvery
}

// misleads reports whether a saved progress shows a lag that is gone, or lacks a checkpoint in the present history.
// The chain doesn't tell: after a growth it stays zero until a partition's first write.
func misleads(saved, p *changefeed.Progress) bool {
	return saved.Figures.LagEntries > 0 && p.Figures.LagEntries == 0 || saved.History != p.History ||
		saved.Time == 0 && p.Time != 0
}

// save saves the progress, unless the claim is known to be lost.
func (w *worker) save(ctx context.Context, p *changefeed.Progress) error {
	select {
	case <-w.claim.Lost():
		return changefeed.ErrFenced
	default:
	}
	asked := w.asked.Load()
	err := w.claim.Save(ctx, *p)
	w.mu.Lock()
	w.mu.health.registry = err
	if err == nil {
		w.confirmed.Store(asked)
		w.mu.saved, w.mu.savedChain, w.mu.stored = p.Position, p.Chain, *p
	}
	w.mu.Unlock()
	switch {
	case err == nil:
		k, now := &w.keeper, time.Now()
		k.saved, k.savedAt = *p, now
		owed := min(max(k.paidFor.Sub(now), 0), (savesInARow-1)*w.o.SavesEvery)
		k.paidFor = now.Add(owed + w.o.SavesEvery)
	case errors.Is(err, changefeed.ErrFenced), errors.Is(err, changefeed.ErrNotFound):
		w.stopWriting(errLost)
	default:
		w.log.Warn("a changefeed's checkpoint can't be saved", "err", err)
	}
	return err
}

// owns waits until the registry confirms that the claim stands, which it does by accepting a save.
func (w *worker) owns(ctx context.Context) error {
	asked := w.asked.Add(1)
	w.wake()
	err := poll(ctx, nil, func() bool { return w.confirmed.Load() >= asked || w.work.Err() != nil })
	if err == nil {
		err = context.Cause(w.work)
	}
	return err
}

// awaitSaved waits until the keeper has saved a progress that ok accepts.
func (w *worker) awaitSaved(ctx context.Context, ok func(*changefeed.Progress) bool) error {
	return poll(ctx, nil, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return ok(&w.mu.stored)
	})
}

// durableLocked returns the writer's durable position, or zero if it is still the one from before a
// rewind.
func (w *worker) durableLocked(writer changefeed.Writer) changefeed.Reached {
	d := writer.Durable()
	if d == w.mu.stale {
		return changefeed.Reached{}
	}
	w.mu.stale = changefeed.Reached{}
	return d
}

func (w *worker) hasDurably(writer changefeed.Writer, p event.Position) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.durableLocked(writer).Position.Compare(p) >= 0
}

// takeDurableLocked moves the checkpoint to the sink's durable position, if that is further on and
// this worker gave the writer everything up to it.
func (w *worker) takeDurableLocked() {
	if w.mu.writer == nil {
		return
	}
	p := &w.mu.progress
	d, mine := w.track.bounded(w.durableLocked(w.mu.writer))
	if writer, ok := w.mu.writer.(changefeed.ReceiptWriter); ok { // after Durable, so that they cover it
		p.Receipts = writer.Receipts()
	}
	if after := w.mu.snapshotAfter; mine && after != nil && d.Position.Compare(*after) > 0 {
		p.InSnapshot, w.mu.snapshotAfter = false, nil
	}
	// positions of another store or history can't be compared
	anew := p.Store != w.mu.resume.Store || d.History.Differs(p.History)
	if !mine || d.Position.Compare(p.Position) <= 0 && !anew {
		return
	}
	p.Position, p.Chain, p.History, p.Time, p.Store = d.Position, d.Chain, cmp.Or(d.History, w.mu.resume.History), d.Time, w.mu.resume.Store
	p.Forced, p.Snapshot, p.Began = false, false, ""
	if p.Gap != nil && w.spec.SnapshotEndsGap() && !p.InSnapshot && (anew || p.Position.Compare(p.Gap.LastAfter) > 0) {
		p.Gap = nil
	}
	w.mu.health.recover()
}

// observe computes the figures and the diagnosis, and publishes them in live.
func (w *worker) observe(now time.Time) *changefeed.Progress {
	w.mu.Lock()
	w.takeDurableLocked()
	p := w.mu.progress
	h := &w.mu.health
	l := w.track.lag(p.Position)
	if w.mu.writer != nil && l.settled && now.Sub(w.mu.opened) >= warnAfter {
		h.recover() // there is nothing left to write that could move the checkpoint
	}
	h.caughtUp(p.Position, now)
	health, head, headAt := *h, w.mu.head, w.mu.headAt
	w.mu.Unlock()

	signs := Signs{Changefeed: w.spec.ID, Broker: w.broker.Load(), Bandwidth: w.spec.BandwidthBytes, BudgetUsed: w.o.Budget.Used(), BudgetTotal: w.o.Budget.Total(),
		Failure: w.advised(health.warned(now)), Tries: health.tries, Lost: health.lost,
		FullSync: health.full, Behind: health.behind, Registry: health.registry,
		Doubt: cmp.Or(w.meter.Doubt.Load(), leftoversError(w.spec.ID, p.Leftovers))}
	if gap := w.spec.OpenGap(&p); gap != nil {
		signs.Gap = gap.Trouble(w.spec)
	}
	signs.Trying, signs.TryingFor = w.trying(now)
	w.measure(now, &l, &head, headAt, &signs)
	p.Figures = signs.Figures
	for i := range w.spec.Masks {
		p.MaskMatches = append(p.MaskMatches, (*w.meter.MaskMatches)[i].Load())
	}
	p.Room, p.LingerSeconds = w.meter.Room.Load(), signs.Linger+signs.MovesEvery
	if topic := w.meter.Uncompacted.Load(); topic != nil {
		p.Uncompacted = *topic
	}
	p.State, p.Trouble = Diagnose(&signs)
	if w.spec.Inbound() {
		for _, t := range p.Trouble.All() {
			t.Action = cmp.Or(inboundActions[t.Code], t.Action)
		}
	}
	w.setTroubleSince(&p, &health, now)
	p.Owner, p.Epoch, p.Generation, p.Updated = w.o.Process, w.claim.Epoch(), w.spec.Generation, now.UnixNano()
	w.live.Store(&p)
	return &p
}

// trying returns the error after which the sink repeats a request, and for how long it has done so.
func (w *worker) trying(now time.Time) (*changefeed.Error, time.Duration) {
	e, since := w.meter.Trying.Load(), &w.keeper.trying
	if e == nil {
		*since = time.Time{}
		return nil, 0
	}
	if since.IsZero() {
		*since = now
	}
	return e, now.Sub(*since)
}

// copying reports whether the worker has been copying snapshots for long enough that a slow stage is reported.
func (w *worker) copying(now time.Time) bool {
	since := &w.keeper.copying
	if !w.meter.Copying() {
		*since = time.Time{}
		return false
	}
	if since.IsZero() {
		*since = now
	}
	return now.Sub(*since).Seconds() >= hintLag
}

// setTroubleSince fills in when the trouble began. A bottleneck counts from then too.
func (w *worker) setTroubleSince(p *changefeed.Progress, h *health, now time.Time) {
	if p.Trouble == nil || p.Trouble.Since != 0 {
		return
	}
	before := w.live.Load()
	switch {
	case h.failure != nil && h.warned(now) == h.failure:
		p.Trouble.Since = h.since.UnixNano()
	case before.Trouble != nil && before.Trouble.Code == p.Trouble.Code:
		p.Trouble.Since = before.Trouble.Since
	default:
		p.Trouble.Since = now.UnixNano()
	}
	p.Trouble.Cause().Since = p.Trouble.Since
}

// quiet is the longest time for which a live feed sends neither events nor bookmarks. Log entries
// that are younger than that may turn out to be no events.
const quiet = 3 * time.Second

// measure fills in the figures.
func (w *worker) measure(now time.Time, l *lag, head *changefeed.Head, headAt time.Time, s *Signs) {
	f, k := &s.Figures, &w.keeper
	counts(f, &w.meter)
	var waited time.Duration
	if since := w.waiting.Load(); since != 0 {
		waited = now.Sub(time.Unix(0, since))
	}
	k.window.add(now, &w.meter, waited)
	s.SinkCall, s.Retried = k.window.rates(f)
	s.Stalled, s.Outage = k.stall.observe(now, &w.meter), k.outage.observe(now, s.Trying)
	f.HeadroomBytes = -1
	if !headAt.IsZero() {
		f.OldestRetained, f.HeadroomBytes = head.Oldest.String(), headroom(head, w.spec.Consumer())
	}
	s.Held = head.Held[w.spec.Consumer()]
	if head.Last.Index > l.position.Index && head.Applied.Index > l.position.Index { // later entries are no events
		f.LagEntries = head.Applied.Index - min(w.lagsFrom(l.position, head), head.Applied.Index-1)
	}
	if l.pending {
		f.LagEntries = max(f.LagEntries, 1)
	}
	bytes := float64(f.LagEntries) * head.BytesPerEntry
	f.LagBytes = uint64(bytes)
	if lag, ok := head.Lag(l.position); ok && l.since != 0 { // while the sink is down, no bookmark moves l.since
		l.since = max(l.since, headAt.Add(-lag).UnixNano())
	}
	f.LagSeconds = l.seconds(now, f.LagEntries)
	if headAt.After(k.headAt) {
		k.headAt = headAt
		k.trend.add(now, f.LagEntries, bytes)
		w.pace.observe(headAt, head.Applied.Index, l.position.Index, w.recentEntryBytes(head), f.Buffered)
	}
	s.Rates = w.pace.rates
	growth, bytesGrowth := k.trend.growth()
	f.ETASeconds, s.LagGrowth = eta(f.LagEntries, growth), bytesGrowth
	if s.Link = w.spec.IsLink(); s.Link {
		f.RoundTripSeconds = (w.meter.ToSource.Estimate() + w.meter.ToSink.Estimate()).Seconds()
		s.SourceBusy, s.TargetBusy = k.window.busy()
		s.Copying = w.copying(now)
		s.WaitRows, s.RowsBusy = k.window.rows()
		s.MovesEvery = time.Duration(w.meter.MovesEvery.Load()).Seconds()
		s.FallsBehind = k.slipping.observe(now, f.LagSeconds)
	}
	if s.Linger = time.Duration(w.meter.Linger.Load()).Seconds(); f.LagSeconds < s.Linger+1 {
		f.ETASeconds = max(f.ETASeconds, 0) // it grows until the next write
	}
}

// lagsFrom returns the index after which the sink lacks entries. A growth skips a million indexes or more.
func (w *worker) lagsFrom(reached event.Position, head *changefeed.Head) uint64 {
	if l := w.lineage(); l != nil {
		return max(reached.Index, l.Growth.Start.Index)
	}
	return cmp.Or(reached.Index, head.Oldest.Index)
}

// seconds returns the age of the oldest change that the sink lacks, or 0 if it has everything.
func (l *lag) seconds(now time.Time, entries uint64) float64 {
	behind := now.Sub(time.Unix(0, l.since))
	switch {
	case l.since == 0, !l.pending && (entries == 0 || behind < quiet), behind < 0:
		return 0
	}
	return behind.Seconds()
}

func headroom(h *changefeed.Head, consumer string) int64 {
	if own, ok := h.Headroom[consumer]; ok {
		return max(own, 0)
	}
	return h.HeadroomBytes
}
