package admin

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/event"
)

// Status is a changefeed as a node reports it.
type Status struct {
	changefeed.Feed
	// Partitions is the number of the namespace's partitions; 0 if the namespace is gone. State is
	// the worst state of a partition.
	Partitions uint32
	State      changefeed.State
	// SinkProblem is why a new changefeed's sink couldn't be used, or "".
	SinkProblem string
	// Warnings name the masks of a new or updated changefeed that may hide nothing.
	Warnings []string
}

func specToPB(s *changefeed.Spec) *adminpb.Spec {
	return &adminpb.Spec{
		Id: s.ID, Namespace: s.Namespace, SinkUri: s.SinkURI, From: s.From, To: s.To, Filter: filterToPB(&s.Filter), Format: string(s.Format),
		Heartbeat: int64(s.Heartbeat), Digests: s.Digests, Archive: s.Archive, BandwidthBytes: s.BandwidthBytes, Paused: s.Paused,
		Created: s.Created, Generation: s.Generation, Runner: s.Runner,
		Records: string(s.Records), Schemas: s.Schemas, Large: string(s.Large), Partitioner: string(s.Partitioner), Masks: masksToPB(s.Masks),
		OldValue: s.OldValue, PlainKeys: s.PlainKeys, Handover: s.Handover, Takeover: takeoverToPB(s.Takeover),
		AllDatabases: s.AllDatabases, Parent: s.Parent, OnGap: string(s.OnGap), GapsAccepted: s.GapsAccepted,
		OnGrowth: string(s.OnGrowth), Layout: s.Layout, Revisions: revisionsToPB(s.Revisions),
		Missed: missedToPB(s.Missed),
	}
}

func specFromPB(s *adminpb.Spec) changefeed.Spec {
	return changefeed.Spec{
		ID: s.GetId(), Namespace: s.GetNamespace(), SinkURI: s.GetSinkUri(), From: s.GetFrom(), To: s.GetTo(), Filter: filterFromPB(s.GetFilter()),
		Format: changefeed.Format(s.GetFormat()), Heartbeat: changefeed.Duration(s.GetHeartbeat()), Digests: s.GetDigests(), Archive: s.GetArchive(),
		BandwidthBytes: s.GetBandwidthBytes(), Paused: s.GetPaused(), Created: s.GetCreated(), Generation: s.GetGeneration(),
		Runner: s.GetRunner(), Records: changefeed.Records(s.GetRecords()), Schemas: s.GetSchemas(),
		Large: changefeed.Large(s.GetLarge()), Partitioner: changefeed.Partitioner(s.GetPartitioner()), Masks: masksFromPB(s.GetMasks()),
		OldValue: s.GetOldValue(), PlainKeys: s.GetPlainKeys(),
		Handover: s.GetHandover(), Takeover: takeoverFromPB(s.GetTakeover()),
		AllDatabases: s.GetAllDatabases(), Parent: s.GetParent(),
		OnGap: changefeed.OnGap(s.GetOnGap()), GapsAccepted: s.GetGapsAccepted(),
		OnGrowth: changefeed.OnGrowth(s.GetOnGrowth()), Layout: s.GetLayout(),
		Revisions: revisionsFromPB(s.GetRevisions()), Missed: missedFromPB(s.GetMissed()),
	}
}

func missedToPB(missed []changefeed.Missed) (all []*adminpb.Missed) {
	for _, m := range missed {
		all = append(all, &adminpb.Missed{What: m.What, Found: m.Found})
	}
	return all
}

func missedFromPB(missed []*adminpb.Missed) (all []changefeed.Missed) {
	for _, m := range missed {
		all = append(all, changefeed.Missed{What: m.GetWhat(), Found: m.GetFound()})
	}
	return all
}

func revisionsToPB(revisions []changefeed.Revision) (all []*adminpb.Revision) {
	for i, r := range revisions {
		if all = append(all, &adminpb.Revision{Generation: r.Generation}); r.Before != nil {
			all[i].Before = filterToPB(r.Before)
		}
	}
	return all
}

func revisionsFromPB(revisions []*adminpb.Revision) (all []changefeed.Revision) {
	for i, r := range revisions {
		if all = append(all, changefeed.Revision{Generation: r.GetGeneration()}); r.GetBefore() != nil {
			all[i].Before = new(filterFromPB(r.Before))
		}
	}
	return all
}

func takeoverToPB(t *changefeed.Takeover) *adminpb.Takeover {
	if t == nil {
		return nil
	}
	return &adminpb.Takeover{Founder: t.Founder, Turn: t.Turn, After: t.After, Opened: t.Opened}
}

func takeoverFromPB(t *adminpb.Takeover) *changefeed.Takeover {
	if t == nil {
		return nil
	}
	return &changefeed.Takeover{Founder: t.Founder, Turn: t.Turn, After: t.After, Opened: t.Opened}
}

func masksToPB(masks []changefeed.Mask) (all []*adminpb.Mask) {
	for _, m := range masks {
		all = append(all, &adminpb.Mask{Path: m.Path, Field: m.Field, Drop: m.Drop, Text: m.Text})
	}
	return all
}

func masksFromPB(masks []*adminpb.Mask) (all []changefeed.Mask) {
	for _, m := range masks {
		all = append(all, changefeed.Mask{Path: m.GetPath(), Field: m.GetField(), Drop: m.GetDrop(), Text: m.GetText()})
	}
	return all
}

func filterToPB(f *changefeed.Filter) *adminpb.Filter {
	return &adminpb.Filter{Tables: f.Tables, Keys: f.Keys, Ops: f.Ops, Origins: f.Origins}
}

func filterFromPB(f *adminpb.Filter) changefeed.Filter {
	return changefeed.Filter{Tables: f.GetTables(), Keys: f.GetKeys(), Ops: f.GetOps(), Origins: f.GetOrigins()}
}

func statusToPB(s *Status) *adminpb.Changefeed {
	pb := &adminpb.Changefeed{Spec: specToPB(&s.Spec), Partitions: s.Partitions, State: string(s.State)}
	begun := map[uint32]*adminpb.Partition{}
	at := func(n uint32) *adminpb.Partition {
		if begun[n] == nil {
			begun[n] = &adminpb.Partition{Number: n}
		}
		return begun[n]
	}
	for n, p := range s.Progress {
		at(n).Progress = progressToPB(&p)
	}
	for n, o := range s.Owners {
		at(n).Owner, at(n).OwnerEpoch = o.Process, o.Epoch
	}
	for _, n := range slices.Sorted(maps.Keys(begun)) {
		pb.Begun = append(pb.Begun, begun[n])
	}
	return pb
}

func statusFromPB(pb *adminpb.Changefeed) (Status, error) {
	s := Status{Partitions: pb.GetPartitions(), State: changefeed.State(pb.GetState()), SinkProblem: pb.GetSinkProblem()}
	s.Spec, s.Warnings = specFromPB(pb.GetSpec()), pb.GetWarnings()
	s.Progress, s.Owners = map[uint32]changefeed.Progress{}, map[uint32]changefeed.Owner{}
	for _, p := range pb.GetBegun() {
		if p.Owner != "" {
			s.Owners[p.Number] = changefeed.Owner{Process: p.Owner, Epoch: p.OwnerEpoch}
		}
		if p.Progress == nil {
			continue
		}
		progress, err := progressFromPB(p.Progress)
		if err != nil {
			return s, fmt.Errorf("changefeed %s, partition %d: %w", s.Spec.ID, p.Number, err)
		}
		s.Progress[p.Number] = progress
	}
	return s, nil
}

func positionToPB(p event.Position) *adminpb.Position {
	return &adminpb.Position{Term: p.Term, Index: p.Index}
}

func positionFromPB(p *adminpb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}

func progressToPB(p *changefeed.Progress) *adminpb.Progress {
	pb := &adminpb.Progress{
		Position: positionToPB(p.Position), Chain: p.Chain[:], Time: p.Time, Forced: p.Forced,
		InSnapshot: p.InSnapshot, Store: p.Store, Began: p.Began,
		State: string(p.State), Generation: p.Generation, Owner: p.Owner, Epoch: p.Epoch, Updated: p.Updated, Figures: figuresToPB(&p.Figures),
		History: uint64(p.History), Revision: p.Revision, MaskMatches: p.MaskMatches, Uncompacted: p.Uncompacted,
	}
	if g := p.Gap; g != nil {
		pb.Gap = &adminpb.Gap{After: positionToPB(g.After), From: g.From, Through: positionToPB(g.Through), Until: g.Until,
			Count: g.Count, LastAfter: positionToPB(g.LastAfter), Found: g.Found, Why: g.Why}
	}
	if i := p.Inherited; i != nil {
		pb.Inherited = &adminpb.Inherited{Cluster: i.Cluster, Turn: i.Turn, Partition: i.Partition, Time: i.Time,
			After: positionToPB(i.After), History: uint64(i.History), Next: positionToPB(i.Next), Begun: i.Begun}
	}
	pb.Trouble = troubleToPB(p.Trouble)
	return pb
}

func troubleToPB(t *changefeed.Trouble) *adminpb.Trouble {
	if t == nil {
		return nil
	}
	return &adminpb.Trouble{Stage: string(t.Stage), Code: string(t.Code), Reason: t.Reason, Action: t.Action,
		Since: t.Since, Bottleneck: troubleToPB(t.Bottleneck)}
}

func troubleFromPB(t *adminpb.Trouble) *changefeed.Trouble {
	if t == nil {
		return nil
	}
	return &changefeed.Trouble{Stage: changefeed.Stage(t.Stage), Code: changefeed.Code(t.Code), Reason: t.Reason,
		Action: t.Action, Since: t.Since, Bottleneck: troubleFromPB(t.Bottleneck)}
}

func progressFromPB(pb *adminpb.Progress) (changefeed.Progress, error) {
	p := changefeed.Progress{
		Position: positionFromPB(pb.Position), Time: pb.Time, Forced: pb.Forced,
		InSnapshot: pb.InSnapshot, Store: pb.Store, Began: pb.Began,
		State: changefeed.State(pb.State), Generation: pb.Generation, Owner: pb.Owner, Epoch: pb.Epoch, Updated: pb.Updated,
		Figures: figuresFromPB(pb.GetFigures()), History: event.History(pb.History), Revision: pb.Revision,
		MaskMatches: pb.MaskMatches, Uncompacted: pb.Uncompacted,
	}
	if copy(p.Chain[:], pb.Chain) != len(pb.Chain) || len(pb.Chain) != len(p.Chain) {
		return p, fmt.Errorf("chain of %d bytes, want %d", len(pb.Chain), len(p.Chain))
	}
	if g := pb.Gap; g != nil {
		p.Gap = &changefeed.Gap{After: positionFromPB(g.After), From: g.From, Through: positionFromPB(g.Through),
			Until: g.Until, Count: g.Count, LastAfter: positionFromPB(g.LastAfter), Found: g.Found, Why: g.Why}
	}
	if i := pb.Inherited; i != nil {
		p.Inherited = &changefeed.Inherited{Cluster: i.Cluster, Turn: i.Turn, Partition: i.Partition, Time: i.Time,
			After: positionFromPB(i.After), History: event.History(i.History), Next: positionFromPB(i.Next),
			Begun: i.Begun}
	}
	p.Trouble = troubleFromPB(pb.Trouble)
	return p, nil
}

func figuresToPB(f *changefeed.Figures) *adminpb.Figures {
	return &adminpb.Figures{
		LagEntries: f.LagEntries, LagBytes: f.LagBytes, LagSeconds: f.LagSeconds,
		EventsPerSecond: f.EventsPerSecond, BytesPerSecond: f.BytesPerSecond, EtaSeconds: f.ETASeconds,
		Events: f.Events, Mutations: f.Mutations, Filtered: f.Filtered, Messages: f.Messages, Bytes: f.Bytes, Retries: f.Retries,
		Snapshots: f.Snapshots, BufferedBytes: f.Buffered, OldestRetained: f.OldestRetained, HeadroomBytes: f.HeadroomBytes,
		RoundTripSeconds: f.RoundTripSeconds,
	}
}

func figuresFromPB(f *adminpb.Figures) changefeed.Figures {
	return changefeed.Figures{
		LagEntries: f.GetLagEntries(), LagBytes: f.GetLagBytes(), LagSeconds: f.GetLagSeconds(),
		EventsPerSecond: f.GetEventsPerSecond(), BytesPerSecond: f.GetBytesPerSecond(), ETASeconds: f.GetEtaSeconds(),
		Events: f.GetEvents(), Mutations: f.GetMutations(), Filtered: f.GetFiltered(), Messages: f.GetMessages(), Bytes: f.GetBytes(),
		Retries: f.GetRetries(), Snapshots: f.GetSnapshots(), Buffered: f.GetBufferedBytes(), OldestRetained: f.GetOldestRetained(),
		HeadroomBytes: f.GetHeadroomBytes(), RoundTripSeconds: f.GetRoundTripSeconds(),
	}
}

// Change is a change of a definition. Fields that are nil stay as they are.
type Change struct {
	SinkURI, From, To, Archive, Runner *string
	Filter                             *changefeed.Filter
	Format                             *changefeed.Format
	Heartbeat                          *time.Duration
	Digests, AllDatabases, Handover    *bool
	BandwidthBytes                     *int64
	OnGap                              *changefeed.OnGap
	OnGrowth                           *changefeed.OnGrowth
	// GapsAccepted accepts the gaps that were found up to this time.
	GapsAccepted int64
	// Missed is passed to Spec.AddMissed, unless it is "".
	Missed string
	// Generation is the generation that the definition must have; 0 accepts any.
	Generation uint64
	// Restart allows the changes that otherwise need a pause. Nodes of former releases ignore it.
	Restart bool
}

func (c *Change) toPB(id string) *adminpb.UpdateRequest {
	r := &adminpb.UpdateRequest{
		Id: id, SinkUri: c.SinkURI, From: c.From, To: c.To, Archive: c.Archive, Digests: c.Digests, BandwidthBytes: c.BandwidthBytes, Runner: c.Runner,
		Format: (*string)(c.Format), Heartbeat: (*int64)(c.Heartbeat), Generation: c.Generation, Restart: c.Restart,
		AllDatabases: c.AllDatabases, Handover: c.Handover, OnGap: (*string)(c.OnGap), GapsAccepted: c.GapsAccepted,
		OnGrowth: (*string)(c.OnGrowth), Missed: c.Missed,
	}
	if c.Filter != nil {
		r.Filter = filterToPB(c.Filter)
	}
	return r
}

// changed applies an update. beside names a changed field that needs a pause; "" if there is none.
func changed(s changefeed.Spec, r *adminpb.UpdateRequest) (_ changefeed.Spec, beside string) {
	set := func(to *string, from *string, name string) {
		if from != nil && *from != *to {
			*to, beside = *from, name
		}
	}
	format := string(s.Format)
	set(&s.SinkURI, r.SinkUri, "the sink")
	set(&s.From, r.From, "where it begins")
	set(&s.Runner, r.Runner, "who runs it")
	set(&format, r.Format, "the format")
	s.Format = changefeed.Format(format)
	if r.To != nil {
		s.To = *r.To
	}
	if r.Archive != nil {
		s.Archive = *r.Archive
	}
	if r.Filter != nil {
		s.Filter = filterFromPB(r.Filter)
	}
	if r.Heartbeat != nil {
		s.Heartbeat = changefeed.Duration(*r.Heartbeat)
	}
	if r.Digests != nil {
		s.Digests = *r.Digests
	}
	if r.AllDatabases != nil && *r.AllDatabases != s.AllDatabases {
		s.AllDatabases, s.FromDatabases = *r.AllDatabases, nil
	}
	if r.Handover != nil {
		s.Handover = *r.Handover
	}
	if r.BandwidthBytes != nil {
		s.BandwidthBytes = *r.BandwidthBytes
	}
	if r.OnGap != nil {
		s.OnGap = changefeed.OnGap(*r.OnGap)
	}
	if !s.Keyed() {
		s.OnGrowth, s.Layout = "", nil
	}
	if r.OnGrowth != nil {
		s.OnGrowth = changefeed.OnGrowth(*r.OnGrowth)
	}
	s.GapsAccepted = max(s.GapsAccepted, r.GapsAccepted)
	return s, beside
}
