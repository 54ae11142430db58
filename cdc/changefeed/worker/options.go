package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// OpenSink creates the sink of a changefeed. An error that isn't a *changefeed.Error counts as a
// wrong definition.
type OpenSink func(spec *changefeed.Spec) (changefeed.Sink, error)

// OpenArchive opens the archive that spec.Archive names, at a place. The stream returns io.EOF
// where the archive ends. A *changefeed.Error with CodeLogCompacted says that the archive lacks the
// place. Any other final error fails the partition. All other errors lead to a retry.
type OpenArchive func(ctx context.Context, spec *changefeed.Spec, partition uint32, at changefeed.Place) (changefeed.Stream, error)

// Options configures a Manager. Registry, Source and Process are required.
type Options struct {
	Registry changefeed.Registry
	Source   changefeed.Source
	// Sinks maps URI schemes to the functions that open such sinks.
	Sinks map[string]OpenSink
	// OpenArchive is nil where archives can't be read. A lost place is then always replaced by a
	// snapshot.
	OpenArchive OpenArchive
	// Process names this process for people, such as by a node's address.
	Process string
	// Runner selects the changefeeds of this process: those with the same Spec.Runner.
	Runner string
	// Takes selects among these; nil takes all. It must always answer the same for the same
	// definition.
	Takes func(*changefeed.Spec) bool
	// Unfit reports whether this process is slow, or has lost a partition's leader. Other processes go first then.
	// It may be nil.
	Unfit func(namespace string, partition uint32) bool
	// Budget is shared by all writers; nil is 256 MiB.
	Budget *changefeed.Budget
	// Logger logs claims, failures and lost places; nil discards the messages.
	Logger *slog.Logger

	// SaveEvery is the shortest time between two saves of a partition's checkpoint that events
	// moved (5 s). SavesEvery is the average time between them (30 s), because the registry keeps
	// each save for a while. Up to ten saves in a row may come sooner. RestEvery is the time
	// between saves if only bookmarks moved the checkpoint (5 min).
	SaveEvery, SavesEvery, RestEvery time.Duration
	// HeadEvery is how often the source is asked how far the log reaches (2 s). An idle partition
	// asks a fifth as often.
	HeadEvery time.Duration
	// StopWithin bounds how long a stopping worker waits until the sink has everything that it
	// accepted (5 s).
	StopWithin time.Duration
}

// DefaultSavesEvery is the default of Options.SavesEvery. Under lasting writes, a saved checkpoint is up to that old.
const DefaultSavesEvery = 30 * time.Second

// DefaultBudget is the default of Options.Budget in bytes.
const DefaultBudget = 256 << 20

func (o *Options) setDefaults() error {
	if o.Registry == nil || o.Source == nil || o.Process == "" {
		return errors.New("changefeed worker: want a registry, a source and the process's name")
	}
	if o.Budget == nil {
		o.Budget = changefeed.NewBudget(DefaultBudget)
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.SaveEvery = cmp.Or(o.SaveEvery, 5*time.Second)
	o.SavesEvery = cmp.Or(o.SavesEvery, DefaultSavesEvery)
	o.RestEvery = cmp.Or(o.RestEvery, 5*time.Minute)
	o.HeadEvery = cmp.Or(o.HeadEvery, 2*time.Second)
	o.StopWithin = cmp.Or(o.StopWithin, 5*time.Second)
	return nil
}

// Fixed times and counts.
const (
	observeEvery = time.Second
	restFactor   = 5 // HeadEvery's factor for an idle partition
	savesInARow  = 10
	callTimeout  = 5 * time.Second
	// warnAfter is how long something may fail before people are told, warnFailures how often in a
	// row.
	warnAfter    = 10 * time.Second
	warnFailures = 2
	backoffLeast = 100 * time.Millisecond
	backoffMost  = 30 * time.Second
	// patience is how long the worker waits for an unknown partition, or for a position beyond the
	// log's end, because the replicas may still have to learn of it.
	patience = time.Minute
)
