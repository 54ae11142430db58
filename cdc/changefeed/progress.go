package changefeed

import (
	"cmp"
	"github.com/zankv/zankv/cdc/event"
)

// State is the state of a changefeed or of one of its partitions.
type State string

const (
	Normal   State = "normal"   // it runs
	Warning  State = "warning"  // it has a problem and retries, may soon lose its place, or has a gap
	Paused   State = "paused"   // its user paused it
	Failed   State = "failed"   // it stopped, and a retry won't help before somebody acts
	Finished State = "finished" // it reached its end
)

// Stage tells the operator where to look for a problem.
type Stage string

const (
	StageNone       Stage = ""
	StageOwner      Stage = "owner"      // no process runs it
	StageLogRead    Stage = "log-read"   // reading the partition's feed
	StageDecode     Stage = "decode"     // decoding, filtering, encoding: this process's CPU
	StageSink       Stage = "sink"       // the sink, unless one of the special stages below fits
	StageBroker     Stage = "broker"     // the broker can't be reached, refuses, or is slow
	StageQuota      Stage = "quota"      // a limit holds it back: byte budget, bandwidth or quota
	StageCompaction Stage = "compaction" // the log no longer has the next events
)

// Trouble describes a problem of a changefeed: a stable code, the reason, and the action to take.
type Trouble struct {
	Stage  Stage  `json:"stage"`
	Code   Code   `json:"code"`
	Reason string `json:"reason"`
	Action string `json:"action"`
	Since  int64  `json:"since"` // ns since 1970
	// Bottleneck says what holds back the full sync that the trouble describes. It may be nil.
	Bottleneck *Trouble `json:"bottleneck,omitempty"`
}

// All returns the trouble and its bottleneck, as far as they aren't nil.
func (t *Trouble) All() []*Trouble {
	if t == nil {
		return nil
	}
	return append([]*Trouble{t}, t.Bottleneck.All()...)
}

// Cause returns the trouble's bottleneck, or else the trouble itself.
func (t *Trouble) Cause() *Trouble { return cmp.Or(t.Bottleneck, t) }

// Progress is the registry's record of one partition of a changefeed: the checkpoint, and
// information for people.
type Progress struct {
	// Position and Chain are the checkpoint: the sink has everything up to there. Position may be a
	// bookmark's. Chain is the chain after the last event at or before it. If Position is zero or
	// Began is set, nothing was written yet.
	Position event.Position `json:"position"`
	Chain    event.Chain    `json:"chain"`
	// History is the history of Position; zero if unknown.
	History event.History `json:"history,omitempty"`
	// Time is the time of the checkpoint on the events' clock, in ns since 1970. The sink has
	// everything from before it.
	Time int64 `json:"time"`
	// Store is the Resume.Store of the sink that the checkpoint describes; "" if unknown.
	Store string `json:"store,omitempty"`
	// Receipts are those of a ReceiptWriter. They cover the checkpoint, unless InSnapshot is set.
	Receipts string `json:"receipts,omitempty"`
	// Uncompacted is Meter.Uncompacted, or "".
	Uncompacted string `json:"uncompacted,omitempty"`
	// Forced says that the checkpoint was set by hand. It then wins once over the sink's end.
	Forced bool `json:"forced,omitempty"`
	// Snapshot belongs to a checkpoint that was set by hand. It says that the stream continues with
	// a snapshot of the state, whatever the sink holds.
	Snapshot bool `json:"snapshot,omitempty"`
	// Began says that Position is the start of the partition, determined from this value of the
	// definition's From. It is kept until the sink has something. Otherwise the next owner would
	// start at another "latest" if this one died before that.
	Began string `json:"began,omitempty"`
	// InSnapshot says that a snapshot in records of States is due, or was begun and isn't known to be durable.
	// The next owner writes it again.
	InSnapshot bool `json:"in_snapshot,omitempty"`
	// Revision is the generation of the last Revision that the sink is in line with. 1 says that the changefeed
	// has found its sink unused.
	Revision uint64 `json:"revision,omitempty"`
	// Leftovers says why readers of records of States may keep keys that are gone; "" if they don't.
	// It stays until the sink is another one, or the checkpoint is set by hand.
	Leftovers string `json:"leftovers,omitempty"`
	// Gap is the last loss of changes, or nil. Spec.OpenGap tells whether it still counts.
	Gap *Gap `json:"gap,omitempty"`
	// Inherited is set if the changefeed has continued another cluster's stream from its own log.
	Inherited *Inherited `json:"inherited,omitempty"`
	// MaskMatches says how often each of Spec.Masks has hidden something. Each owner continues the counts.
	MaskMatches []uint64 `json:"mask_matches,omitempty"`

	// Partitions is the count that the owner has found if it differs from what its process knew, and otherwise 0.
	Partitions uint32 `json:"partitions,omitempty"`
	// Room is set by links, except in release 1.2.0. LingerSeconds is Meter.Linger plus Meter.MovesEvery.
	Room          *Room   `json:"room,omitempty"`
	LingerSeconds float64 `json:"linger_seconds,omitempty"`

	State   State    `json:"state"`
	Trouble *Trouble `json:"trouble,omitempty"`
	// Generation is that of the definition under which the progress was saved. A failed or finished
	// partition runs again under a later one.
	Generation uint64 `json:"generation,omitempty"`

	// Owner names the process that saved the progress. Epoch is that of its claim.
	Owner   string  `json:"owner"`
	Epoch   uint64  `json:"epoch"`
	Updated int64   `json:"updated"` // ns since 1970
	Figures Figures `json:"figures"`
}

// Figures are a worker's measurements. The counters start at the claim.
type Figures struct {
	LagEntries uint64  `json:"lag_entries"`
	LagBytes   uint64  `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
	// EventsPerSecond and BytesPerSecond cover about the last ten seconds. ETASeconds is the time
	// until the lag is gone at its present rate: 0 if there is no lag, -1 if it doesn't shrink.
	EventsPerSecond float64 `json:"events_per_second"`
	BytesPerSecond  float64 `json:"bytes_per_second"`
	ETASeconds      float64 `json:"eta_seconds"`
	// RoundTripSeconds is that of a link: from its worker to the source, plus from its worker to the sink. It is 0 if
	// it isn't known, and for other changefeeds.
	RoundTripSeconds float64 `json:"round_trip_seconds,omitempty"`

	Events    uint64 `json:"events"`
	Mutations uint64 `json:"mutations"`
	Filtered  uint64 `json:"filtered"`
	Messages  uint64 `json:"messages"`
	Bytes     uint64 `json:"bytes"`
	Retries   uint64 `json:"retries"`
	Snapshots uint64 `json:"snapshots"`
	Buffered  int64  `json:"buffered_bytes"`

	// OldestRetained is the oldest position left in the partition's log. HeadroomBytes is how much
	// further the checkpoint may fall behind before its place is lost; -1 if unknown.
	OldestRetained string `json:"oldest_retained,omitempty"`
	HeadroomBytes  int64  `json:"headroom_bytes"`

	// These are the shares, from 0 to 1, of about the last ten seconds that went into each stage:
	// waiting for the feed, encoding, waiting for the budget or the bandwidth limit, waiting for
	// the sink, and throttling that the sink reported.
	WaitSource, Encoding, WaitQuota, WaitSink, Throttled float64 `json:"-"`
}
