package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cdc/changefeed/worker"
)

// Options are the options of a Server. All are required except the durations and the logger.
type Options struct {
	Registry changefeed.Registry
	// Source is used to look up checkpoints and to end holds on the log.
	Source changefeed.Source
	// Partitions returns the number of a namespace's partitions, and false if the namespace doesn't
	// exist.
	Partitions func(namespace string) (uint32, bool)
	// Databases returns the numbers of a namespace's databases that exist, without 0. nil: none.
	Databases func(namespace string) []int
	// LocalDeletion reports whether a namespace's feed lacks the removals of expired keys. nil: none does.
	LocalDeletion func(namespace string) bool
	// Growing reports whether a namespace's growth is ordered. nil: none is.
	Growing func(namespace string) bool
	// Sinks maps a URI's scheme to the function that checks such a sink's definition.
	Sinks map[string]func(ctx context.Context, s *changefeed.Spec) error
	// Open opens the sinks by scheme, to try a new changefeed's. nil: they aren't tried.
	Open map[string]worker.OpenSink
	// TryMask is message.TryMask. nil: masks aren't tried.
	TryMask func(context.Context, changefeed.Filter, changefeed.Mask, changefeed.PrefixOpener) (bool, error)
	// MayTry reports whether a call may make this node connect to a sink. nil: all may.
	MayTry func(ctx context.Context) bool
	// MayUse returns an error if a call may not use the namespace of the changefeed that it has found. It may be nil.
	MayUse func(ctx context.Context, namespace string) error
	Logger *slog.Logger
	// PauseWithin is how long Pause waits until the owners have stopped (15 s).
	PauseWithin time.Duration
	// ShowWithin is how long a change waits until this node's view contains it (2 s).
	ShowWithin time.Duration
}

// Server serves the service Changefeeds.
type Server struct {
	adminpb.UnimplementedChangefeedsServer
	opts Options
	now  func() time.Time
}

// NewServer returns a server.
func NewServer(o Options) *Server {
	o.PauseWithin = cmp.Or(o.PauseWithin, 15*time.Second)
	o.ShowWithin = cmp.Or(o.ShowWithin, 2*time.Second)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Databases == nil {
		o.Databases = func(string) []int { return nil }
	}
	return &Server{opts: o, now: time.Now}
}

// Register adds the service to g.
func (s *Server) Register(g grpc.ServiceRegistrar) { adminpb.RegisterChangefeedsServer(g, s) }

// Create implements the service.
func (s *Server) Create(ctx context.Context, r *adminpb.CreateRequest) (*adminpb.Changefeed, error) {
	spec := specFromPB(r.GetSpec())
	spec.Created, spec.Generation, spec.Parent, spec.Revisions = s.now().UnixNano(), 0, "", nil
	if spec.AllDatabases {
		if changefeed.NamesPartitions(spec.From) {
			return nil, failure(Invalid, "changefeed %s: all databases: the start %.40q is valid in one database "+
				"only: want earliest, latest, snapshot or a time", spec.ID, spec.From)
		}
		spec.FromDatabases = s.opts.Databases(spec.Namespace)
	}
	s.choose(ctx, &spec)
	spec.SetDefaults()
	if err := s.validate(ctx, &spec); err != nil {
		return nil, err
	}
	sinkProblem, err := s.admitSink(ctx, &spec)
	if err != nil {
		return nil, err
	}
	var warnings []string
	if r.GetSpec().GetTakeover().GetTurn() == 0 { // a switch between clusters doesn't wait for that
		warnings = append(warnOfStreams(ctx, &s.opts, &spec), tryMasks(ctx, &s.opts, &spec)...)
	}
	spec.Generation = 1
	if err := s.opts.Registry.Create(ctx, spec); err != nil {
		return nil, named(err)
	}
	s.opts.Logger.Info("changefeed is defined", "changefeed", spec.ID, "namespace", spec.Namespace)
	s.beginHolds(ctx, &spec)
	pb, err := s.shown(ctx, spec)
	if err != nil {
		return nil, err
	}
	pb.SinkProblem, pb.Warnings = sinkProblem, warnings
	return pb, nil
}

// choose fills in what a new definition leaves open and what depends on the sink or the log.
func (s *Server) choose(ctx context.Context, spec *changefeed.Spec) {
	known := spec.Runner == changefeed.RunByNodes || spec.Runner == spec.FittingRunner()
	if spec.Records == "" && spec.FittingRecords() == changefeed.States {
		spec.Records = changefeed.States
	}
	if spec.Takeover == nil { // the stream is new
		spec.Layout = nil
	}
	if known { // otherwise a newer client named options that didn't arrive
		spec.Runner = spec.FittingRunner()
	}
	spec.SinkURI = withArrayBody(spec.SinkURI)
	if t := spec.Takeover; t != nil {
		t.Turn = cmp.Or(t.Turn, uint64(s.now().UnixMilli()))
		spec.From = cmp.Or(spec.From, changefeed.FromSnapshot)
		spec.PinTopic()
	}
	if len(spec.Masks) > 0 {
		spec.MaskKey = []byte(rand.Text())
	}
	// another cluster asks for the state itself
	if spec.From == "" && spec.To == "" && !strings.HasPrefix(spec.SinkURI, "zankv://") && (spec.Records == changefeed.States || s.shortened(ctx, spec)) {
		spec.From = changefeed.FromSnapshot
	}
}

// shortened reports whether a partition's log no longer has the first changes.
func (s *Server) shortened(ctx context.Context, spec *changefeed.Spec) bool {
	var short atomic.Bool
	for _, number := range append([]int{0}, spec.FromDatabases...) {
		namespace := database.Name(spec.Namespace, number)
		partitions, _ := s.opts.Partitions(namespace)
		eachPartition(partitions, func(n uint32) {
			if head, err := s.opts.Source.Head(ctx, namespace, n); err == nil && !head.Oldest.IsZero() {
				short.Store(true)
			}
		})
	}
	return short.Load()
}

// shown waits until the view has a definition and its children, and returns the changefeed.
func (s *Server) shown(ctx context.Context, spec changefeed.Spec) (*adminpb.Changefeed, error) {
	f := s.await(ctx, s.opts.ShowWithin, func(v *changefeed.View) bool {
		f := v.Feeds[spec.ID]
		return f != nil && f.Spec.Generation >= spec.Generation && f.Spec.Created >= spec.Created
	}).Feeds[spec.ID]
	if f == nil || f.Spec.Generation < spec.Generation {
		f = &changefeed.Feed{Spec: spec}
	}
	if err := s.settle(ctx, spec.ID); err != nil {
		return nil, err
	}
	return s.show(f), nil
}

// await returns the first view that ok accepts, or the last one if there is none in time.
func (s *Server) await(ctx context.Context, within time.Duration, ok func(*changefeed.View) bool) *changefeed.View {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for v := range s.opts.Registry.Watch(ctx) {
		if ok(v) {
			return v
		}
	}
	return s.opts.Registry.View()
}

func (s *Server) show(f *changefeed.Feed) *adminpb.Changefeed {
	partitions, _ := s.opts.Partitions(f.Spec.Namespace)
	partitions = f.Spec.Partitions(partitions)
	shown := Status{Feed: *f, Partitions: partitions, State: State(f, partitions, s.now())}
	shown.Spec.SinkURI, shown.Spec.Archive = changefeed.ListedURI(f.Spec.SinkURI), changefeed.ListedURI(f.Spec.Archive)
	return statusToPB(&shown)
}

// State returns the worst state of a changefeed's partitions.
func State(f *changefeed.Feed, partitions uint32, now time.Time) changefeed.State {
	if partitions == 0 { // the namespace is gone
		return changefeed.Warning
	}
	there := map[changefeed.State]bool{}
	for n := range partitions {
		state, _ := worker.Standing(f, n, now)
		there[state] = true
	}
	for _, state := range []changefeed.State{changefeed.Failed, changefeed.Warning, changefeed.Paused, changefeed.Normal} {
		if there[state] {
			return state
		}
	}
	return changefeed.Finished
}

// find looks up a changefeed. If it is missing, find waits for a moment, because another node may
// just have created it.
func (s *Server) find(ctx context.Context, id string) (*changefeed.Feed, error) {
	const moment = 500 * time.Millisecond
	v := s.opts.Registry.View()
	if v.Feeds[id] == nil {
		v = s.await(ctx, moment, func(v *changefeed.View) bool { return v.Feeds[id] != nil })
	}
	if f := v.Feeds[id]; f != nil {
		if s.opts.MayUse != nil {
			return f, s.opts.MayUse(ctx, f.Spec.Namespace)
		}
		return f, nil
	}
	if v.Revision == 0 {
		return nil, failure(Unavailable, "changefeed %s: this node hasn't reached etcd yet", id)
	}
	return nil, failure(NotFound, "changefeed %s: %v", id, changefeed.ErrNotFound)
}

// List implements the service.
func (s *Server) List(ctx context.Context, r *adminpb.ListRequest) (*adminpb.ListResponse, error) {
	v := s.opts.Registry.View()
	if v.Revision == 0 {
		return nil, failure(Unavailable, "changefeeds: this node hasn't reached etcd yet")
	}
	ctx, cancel := context.WithTimeout(ctx, measureWithin)
	defer cancel()
	resp := &adminpb.ListResponse{}
	for _, id := range slices.SortedFunc(maps.Keys(v.Feeds), strings.Compare) {
		if f := v.Feeds[id]; r.GetNamespace() == "" || f.Spec.Namespace == r.GetNamespace() {
			resp.Changefeeds = append(resp.Changefeeds, s.show(s.measured(ctx, f)))
		}
	}
	return resp, nil
}

// Get implements the service.
func (s *Server) Get(ctx context.Context, r *adminpb.GetRequest) (*adminpb.Changefeed, error) {
	f, err := s.find(ctx, r.GetId())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, measureWithin)
	defer cancel()
	return s.show(s.measured(ctx, f)), nil
}

// Update implements the service.
func (s *Server) Update(ctx context.Context, r *adminpb.UpdateRequest) (*adminpb.Changefeed, error) {
	decide := func(old changefeed.Spec) (changefeed.Spec, error) {
		if err := refuseChild(&old, "update"); err != nil {
			return old, err
		}
		next, beside := changed(old, r)
		if r.GetMissed() != "" {
			next.AddMissed(r.GetMissed(), s.now().UnixNano())
		}
		if !isWebhook(old.SinkURI) || bodyFormat(old.SinkURI) == "array" {
			next.SinkURI = withArrayBody(next.SinkURI)
		}
		topics := layouts{&s.opts}
		if err := topics.choose(&old, &next); err != nil {
			return old, err
		}
		if next.Runner == old.Runner && old.Runner == old.FittingRunner() {
			next.Runner = next.FittingRunner() // another topic may need it
		}
		if err := refuseFormat(&old, &next); err != nil {
			return old, err
		}
		next.Revise(&old)
		if beside != "" && !old.Paused && !r.GetRestart() {
			return next, failure(NotPaused, "changefeed %s: %s can be changed only while it is paused: pause it, change it, resume it", old.ID, beside)
		}
		look := next
		if look.Filter.Collections() && !old.Filter.Collections() || look.SinkURI != old.SinkURI {
			look.Generation = 0 // the sink must check it like a new definition
		}
		err := s.validate(ctx, &look)
		if err == nil && look.SinkURI != old.SinkURI {
			look.Layout = topics.inUse(&old)
			_, err = s.admitSink(ctx, &look)
		}
		return next, err
	}
	pb, err := s.change(ctx, r.GetId(), r.GetGeneration(), decide)
	if err == nil && (r.Filter != nil || r.AllDatabases != nil) {
		pb.Warnings = tryMasks(ctx, &s.opts, new(specFromPB(pb.Spec)))
	}
	return pb, err
}

// Pause implements the service.
func (s *Server) Pause(ctx context.Context, r *adminpb.PauseRequest) (*adminpb.Changefeed, error) {
	pb, err := s.setPaused(ctx, r.GetId(), r.GetGeneration(), true)
	if err != nil {
		return nil, err
	}
	v := s.await(ctx, s.opts.PauseWithin, func(v *changefeed.View) bool {
		return !slices.ContainsFunc(family(v, r.GetId()), func(f *changefeed.Feed) bool { return len(f.Owners) > 0 })
	})
	f := v.Feeds[r.GetId()]
	if f == nil {
		return pb, nil // somebody removed it
	}
	for _, member := range family(v, r.GetId()) {
		for n, o := range member.Owners {
			return nil, failure(Taken, "changefeed %s is paused, but %s hasn't released partition %d after %s (%d "+
				"partitions in all): it is flushing; check again",
				member.Spec.ID, o.Process, n, s.opts.PauseWithin, len(member.Owners))
		}
	}
	return s.show(f), nil
}

// Resume implements the service. The definition gets a new generation even if it wasn't paused, so
// that failed partitions run again.
func (s *Server) Resume(ctx context.Context, r *adminpb.ResumeRequest) (*adminpb.Changefeed, error) {
	return s.setPaused(ctx, r.GetId(), r.GetGeneration(), false)
}

func (s *Server) setPaused(ctx context.Context, id string, generation uint64, paused bool,
) (*adminpb.Changefeed, error) {
	return s.change(ctx, id, generation, func(old changefeed.Spec) (changefeed.Spec, error) {
		if paused != old.Paused { // a child that failed may be resumed by itself
			if err := refuseChild(&old, map[bool]string{true: "pause", false: "resume"}[paused]); err != nil {
				return old, err
			}
		}
		old.Paused = paused
		return old, nil
	})
}

// tries is how often a change is repeated after another change came in between.
const tries = 10

// change replaces a definition by the result of decide. The definition must have the given
// generation, unless that is 0.
func (s *Server) change(ctx context.Context, id string, generation uint64, decide func(changefeed.Spec) (changefeed.Spec, error)) (*adminpb.Changefeed, error) {
	f, err := s.find(ctx, id)
	for range tries {
		if err != nil {
			return nil, err
		}
		if generation != 0 && f.Spec.Generation != generation {
			return nil, failure(Stale, "changefeed %s: %v: it is of generation %d, not %d", id, changefeed.ErrStale, f.Spec.Generation, generation)
		}
		next, err := decide(f.Spec)
		if err != nil {
			return nil, named(err)
		}
		next, err = s.opts.Registry.Update(ctx, next)
		if err == nil {
			return s.shown(ctx, next)
		}
		if !errors.Is(err, changefeed.ErrStale) {
			return nil, named(err)
		}
		f, err = s.newer(ctx, f)
		if err != nil {
			return nil, err
		}
	}
	return nil, failure(Stale, "changefeed %s: %v, repeatedly", id, changefeed.ErrStale)
}

// newer waits for a definition that replaces an outdated one.
func (s *Server) newer(ctx context.Context, than *changefeed.Feed) (*changefeed.Feed, error) {
	id := than.Spec.ID
	f := s.await(ctx, s.opts.ShowWithin, func(v *changefeed.View) bool {
		return v.Feeds[id] == nil || v.Feeds[id].Spec.Generation != than.Spec.Generation
	}).Feeds[id]
	if f == nil {
		return nil, failure(NotFound, "changefeed %s: %v", id, changefeed.ErrNotFound)
	}
	return f, nil
}

// Remove implements the service.
func (s *Server) Remove(ctx context.Context, r *adminpb.RemoveRequest) (*adminpb.RemoveResponse, error) {
	f, err := s.find(ctx, r.GetId())
	if err != nil {
		return nil, err
	}
	// The child of a deleted database isn't created again.
	if _, exists := s.opts.Partitions(f.Spec.Namespace); exists {
		if err := refuseChild(&f.Spec, "remove"); err != nil {
			return nil, err
		}
	}
	if err := s.remove(ctx, &f.Spec); err != nil {
		return nil, named(err)
	}
	if err := s.settle(ctx, f.Spec.ID); err != nil {
		return nil, err
	}
	return &adminpb.RemoveResponse{}, nil
}

// remove deletes one changefeed and ends its holds.
func (s *Server) remove(ctx context.Context, spec *changefeed.Spec) error {
	if err := s.opts.Registry.Remove(ctx, spec.ID); err != nil {
		return err
	}
	s.opts.Logger.Info("changefeed is removed", "changefeed", spec.ID, "namespace", spec.Namespace)
	s.await(ctx, s.opts.ShowWithin, func(v *changefeed.View) bool {
		return v.Feeds[spec.ID] == nil || v.Feeds[spec.ID].Spec.Created != spec.Created
	})
	s.endHolds(ctx, spec)
	return nil
}
