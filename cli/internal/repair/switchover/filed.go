package switchover

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// filed keeps From's records in the state file, while a cluster lacks the format for them. It decides with
// the nodes' own function, and carries the result out through /synceronly. A record counts only while the
// live roles agree with it. Nothing stops a second operator between a check and the next call.
type filed struct {
	*run
	// ends has the last events of each namespace while it is closed.
	ends map[string]*primacy.Side
}

// filedFrom and filedTo are the two clusters of a filed switch.
type (
	filedFrom struct{ *filed }
	filedTo   struct{ *filed }
)

// adoptRecords takes the records of an earlier run, unless a cluster was opened since that run closed From.
// It reports whether any is left.
func (f *filed) adoptRecords(r *roles) bool {
	kept := f.journal.kept
	if kept == nil || kept.Finished+kept.Aborted != "" {
		return false
	}
	for _, name := range r.names {
		a, b := r.a[name], r.b[name]
		record, ok := kept.Records[name]
		if kept.Records == nil {
			record, ok = releasedRecord(kept, name, a, b)
		}
		if !ok || record.Switch == nil || a.Switch != nil {
			continue
		}
		s := record.Switch
		opened := b.Generation > s.To.Generation || b.SomeOpen() && !s.To.Open
		replaced := slices.ContainsFunc(r.others[name], func(p primacy.Peer) bool {
			return p.Generation > kept.Application.Generation || p.State == "" && !f.Force
		})
		if !replaced && (!opened || s.Grant != nil && b.Open()) {
			f.journal.Records[name] = record
		}
	}
	f.journal.Closed, f.journal.Application.Generation = kept.Closed, kept.Application.Generation
	for name := range f.journal.Records {
		if f.overlay(name, new(*r.a[name])).Switch == nil {
			delete(f.journal.Records, name)
		}
	}
	return len(f.journal.Records) > 0
}

// releasedRecord returns the record for a state file of release 1.1.0, which has only steps.
func releasedRecord(kept *State, name string, a, b *primacy.Side) (primacy.Record, bool) {
	highest := kept.Application.Generation
	s := &primacy.Switch{ID: kept.Began, Was: primacy.Primary, Sole: true, To: primacy.Peer{
		Rank: primacy.Rank{Generation: highest, Cluster: b.Cluster}, State: primacy.Standby,
	}}
	if kept.has(stepDrain) {
		s.Feeds = feedsOf(kept.Application.Moves, name)
	}
	record := primacy.Record{State: primacy.Leaving, Generation: a.Generation, Sole: a.Sole, Switch: s}
	if kept.has(stepOpen) && b.SomeOpen() {
		record.State, s.Grant = primacy.Standby, &primacy.Grant{To: b.Rank()}
	}
	return record, kept.has(stepStop) && kept.lists(name) && a.Generation <= highest
}

// overlay puts the file's record into a live side. A switch ends if From was opened since it began.
func (f *filed) overlay(name string, side *primacy.Side) *primacy.Side {
	record := f.journal.Records[name]
	if record.Switch == nil || side.State == "" {
		return side
	}
	closed := texts(sides{name: side}.since())[name]
	was := f.journal.Closed[name]
	switch {
	case record.State != primacy.Leaving && record.Switch.Grant == nil: // changefeeds are left to resume
		side.Switch = record.Switch
	case !side.Open() && side.Generation == record.Generation && (was == nil || slices.Equal(was, closed)):
		side.State, side.Heard, side.Switch = record.State, record.Heard, record.Switch
	case side.Open() && len(record.Switch.Feeds) > 0:
		side.Switch = &primacy.Switch{To: record.Switch.To, Feeds: record.Switch.Feeds}
	}
	return side
}

// Sides implements cluster.
func (f filedFrom) Sides(ctx context.Context, names []string, within time.Duration) (map[string]*primacy.Side, error) {
	all, err := f.From.Sides(ctx, names, within)
	for i := 0; err == nil && i < len(names); i++ {
		if side := f.overlay(names[i], all[names[i]]); side.State == primacy.Leaving && side.Closed() {
			err = f.addEnds(ctx, names[i], side)
		}
	}
	return all, err
}

// addEnds fills in the last events, once for each closing. A new leader may not have applied the closing yet,
// and is asked again.
func (f *filed) addEnds(ctx context.Context, name string, side *primacy.Side) error {
	side.Ordered = 0
	same := func(p, q primacy.Part) bool { return p.Namespace == q.Namespace && p.Since == q.Since }
	if known := f.ends[name]; known != nil && slices.EqualFunc(known.Partitions, side.Partitions, same) {
		side.Partitions = known.Partitions
		return nil
	}
	places := map[string][]*replaypb.PlacesResponse{}
	for i := range side.Partitions {
		p := &side.Partitions[i]
		for int(p.Number) >= len(places[p.Namespace]) ||
			links.Position(places[p.Namespace][p.Number].Applied).Compare(p.Since) < 0 {
			var err error
			if places[p.Namespace], err = f.From.Places(ctx, p.Namespace); err != nil {
				return err
			}
		}
		at := places[p.Namespace][p.Number]
		p.Revision, p.History, p.LastEvent = 0, event.History(at.History), links.Position(at.LastEvent)
	}
	f.ends[name] = side
	return nil
}

// Switch implements cluster.
func (f filedFrom) Switch(ctx context.Context, asks map[string]nodeapi.Switch) (map[string]nodeapi.Switched, error) {
	names := slices.Sorted(maps.Keys(asks))
	live, err := f.Sides(ctx, names, 0)
	if err != nil {
		return nil, err
	}
	// The call describes To as it was before the last step.
	to, err := f.To.Sides(ctx, names, 0)
	for _, name := range names {
		call := *asks[name].Call
		if err == nil {
			call.To = to[name].Peer()
		}
		if refusal := live[name].Check(&call); refusal != nil {
			return nil, failure.New(failure.Refused, "", "namespace %s: %w", name, refusal)
		}
		if err := f.carryOut(ctx, name, live[name], &call); err != nil {
			return nil, err
		}
	}
	return answersOf(f.Sides(ctx, names, 0))
}

// carryOut writes the file before it closes From, and after it reopens it. So the file never lacks a closing.
func (f *filed) carryOut(ctx context.Context, name string, side *primacy.Side, call *primacy.Call) error {
	j := f.journal
	record, err := side.After(call, primacy.Evidence{Ends: side.Ends(), ClosedAt: side.Ordered})
	if err != nil {
		return err
	}
	if record.State.Open() && !side.Open() {
		generation := int64(0)
		if record.Sole { // enable=false alone would take the clock, and give up being the sole primary
			generation = record.Generation
		}
		if _, err := f.From.SetRoleOf(ctx, name, false, generation); err != nil {
			return err
		}
	}
	if j.Records[name] = record; call.Kind == primacy.Begin {
		delete(j.Closed, name)
		for _, p := range append(call.Others, call.To, side.Peer()) {
			j.Application.Generation = max(j.Application.Generation, p.Generation)
		}
	}
	if err := j.save(); err != nil || call.Kind != primacy.Begin && call.Kind != primacy.Yield {
		return err
	}
	_, err = f.From.SetRole(ctx, name, true)
	return err
}

// Sides implements cluster.
func (f filedTo) Sides(ctx context.Context, names []string, within time.Duration) (map[string]*primacy.Side, error) {
	return f.To.Sides(ctx, names, within)
}

// Switch implements cluster. It serves Await and Accept.
func (f filedTo) Switch(ctx context.Context, asks map[string]nodeapi.Switch) (map[string]nodeapi.Switched, error) {
	all := map[string]nodeapi.Switched{}
	for name, ask := range asks {
		ends := ask.Await
		if ends == nil {
			ends = &ask.Call.Grant.Ends
		}
		lag, err := f.lag(ctx, ends)
		if err == nil && ask.Call != nil && lag.Covered() {
			err = f.accept(ctx, name, ask.Call)
		}
		if err != nil {
			return nil, err
		}
		live, err := f.To.Sides(ctx, []string{name}, 0)
		if err != nil {
			return nil, err
		}
		all[name] = nodeapi.Switched{Side: *live[name], Lag: lag}
	}
	return all, nil
}

func (f *filed) accept(ctx context.Context, name string, call *primacy.Call) error {
	from, err := filedFrom{f}.Sides(ctx, []string{name}, 0)
	if err != nil {
		return err
	}
	if a := from[name]; !a.Closed() || a.Switch == nil || a.Switch.Grant == nil {
		return failure.New(failure.Refused, "",
			"namespace %s of %s was reopened to clients, so the earlier checks are void", name, a.Cluster)
	}
	generation := int64(0)
	if call.Grant.To.Sole {
		generation = call.Grant.To.Generation
	}
	_, err = f.To.SetRoleOf(ctx, name, false, generation)
	return err
}

// lag compares To's checkpoints with the ends, as its leaders would.
func (f *filed) lag(ctx context.Context, ends *primacy.Ends) (lag primacy.Lag, err error) {
	var places []*replaypb.PlacesResponse
	var cut store.Partitioning
	for i, end := range ends.Logs {
		if i == 0 || end.Namespace != ends.Logs[i-1].Namespace {
			places, cut, err = links.PlacesAndCut(ctx, f.To, end.Namespace)
			if err != nil {
				return lag, err
			}
		}
		source := store.Partitioning{Hash: ends.Hash, Partitions: ends.Partitions}
		for target := range source.Sharing(end.Partition, cut).All() {
			id := store.SenderID{Cluster: ends.Cluster, Namespace: end.Namespace, Partition: end.Partition}
			lag.Add(end.Lag(links.Sender(places[target], id)))
		}
	}
	return lag, nil
}
