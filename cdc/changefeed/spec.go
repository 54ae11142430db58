package changefeed

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cdc/event"
)

// Format is the format of a change in the sink. The names are also used on the command line and in
// the Kafka header.
type Format string

const (
	// JSON is the line that `zankv-cdc tail` prints (event.AppendJSON).
	JSON Format = "json"
	// Debezium is Debezium's envelope.
	Debezium Format = "debezium"
)

// Kinds of processes that run changefeeds.
const (
	// RunByNodes stands for the cluster's data nodes.
	RunByNodes = ""
	// RunByStateNodes stands for those that know records of States. Earlier releases leave such a
	// changefeed alone.
	RunByStateNodes = "nodes:state"
	// RunBySyncer stands for separate processes, `zankv-cdc sync`.
	RunBySyncer = "syncer"
)

// Limits of a definition.
const (
	MaxID      = 128
	MaxSinkURI = 8 << 10
	// MinHeartbeat is the shortest heartbeat interval.
	MinHeartbeat = 100 * time.Millisecond
	// NoHeartbeat is the interval of a changefeed without heartbeats. Earlier releases take it as it is.
	NoHeartbeat = 100 * 365 * 24 * time.Hour
	// DefaultHeartbeat is the heartbeat interval if the definition has none.
	DefaultHeartbeat = 5 * time.Second
)

// Spec is a changefeed as its user defined it. The JSON names are used in etcd and printed by
// `--json`.
type Spec struct {
	ID        string `json:"id"`
	Namespace string `json:"namespace"`
	// SinkURI is the destination: kafka://, file://, s3:// or zankv://. It contains no passwords; each
	// sink documents where they go.
	SinkURI string `json:"sink_uri"`
	// From is where a partition begins if neither the sink nor the registry has a position for it.
	// To is where it ends; "" means never. From is FromSnapshot or has the syntax of feed.ParseFrom,
	// and To is a position or a time. Both can also be a list for partitions: "0=2-1041,1=2-99".
	From   string `json:"from"`
	To     string `json:"to,omitempty"`
	Filter Filter `json:"filter,omitzero"`
	Format Format `json:"format"`
	// Records says what the sink gets for a change.
	Records Records `json:"records,omitempty"`
	// Schemas puts each record of States into an object with its schema, as Kafka Connect's JsonConverter
	// does. Collections are then text within the value.
	Schemas bool `json:"schemas,omitempty"`
	// PlainKeys writes lines of changes with event.Lines.PlainKeys.
	PlainKeys bool `json:"plain_keys,omitempty"`
	// OldValue adds the content before the change to each record of States.
	OldValue bool `json:"old_value,omitempty"`
	// Large says what becomes of a value that is larger than the sink's messages.
	Large Large `json:"large,omitempty"`
	// Partitioner chooses the partition of a record of States in a Kafka topic.
	Partitioner Partitioner `json:"partitioner,omitempty"`
	// OnGrowth is the operator's choice for a Kafka topic of Changes.
	OnGrowth OnGrowth `json:"on_growth,omitempty"`
	// Layout has, by namespace, the number of Kafka partitions that a topic keeps: see KeepsPartitions. For other
	// namespaces that is the number of their partitions when their changefeed was created.
	Layout map[string]uint32 `json:"layout,omitempty"`
	// Masks hide parts of the values in records of States. MaskKey is the secret of their hashes.
	// Whoever knows it can test guesses, so the admin service doesn't show it.
	Masks   []Mask `json:"masks,omitempty"`
	MaskKey []byte `json:"mask_key,omitempty"`
	// Heartbeat is how often a partition without changes reports its position, or NoHeartbeat.
	Heartbeat Duration `json:"heartbeat"`
	// Digests keeps the digests of filtered mutations in the stream, so that it can still be
	// verified.
	Digests bool `json:"digests"`
	// Archive is the sink of a file:// or s3:// changefeed of the same namespace; "" means none. If this
	// changefeed loses its place in the log, it continues from the archive. If the archive can't
	// help, OnGap decides.
	Archive string `json:"archive,omitempty"`
	OnGap   OnGap  `json:"on_gap,omitempty"`
	// GapsAccepted is the Gap.Found up to which an operator, or a backup, has accepted gaps.
	GapsAccepted int64 `json:"gaps_accepted,omitempty"`
	// Missed are the gaps that lie outside this cluster's log, oldest first. A parent has those of its children.
	Missed []Missed `json:"missed,omitempty"`
	// BandwidthBytes limits the bytes that each partition sends in a second; 0 means no limit.
	BandwidthBytes int64 `json:"bandwidth_bytes,omitempty"`
	// Runner is the kind of process that runs the changefeed: RunBySyncer, or the data nodes as
	// FittingRunner says.
	Runner string `json:"runner,omitempty"`
	// AllDatabases has the cluster keep a child of this changefeed for each further database of the
	// namespace: see Child. FromDatabases are the numbers of the databases that existed when the
	// changefeed was created. From applies to these; the others begin with their first write.
	AllDatabases  bool  `json:"all_databases,omitempty"`
	FromDatabases []int `json:"from_databases,omitempty"`
	// Parent is the id of the changefeed that this one is a child of; "" if it is none's.
	// ParentCreated and ParentGeneration identify the definition that it was derived from.
	Parent           string `json:"parent,omitempty"`
	ParentCreated    int64  `json:"parent_created,omitempty"`
	ParentGeneration uint64 `json:"parent_generation,omitempty"`
	// Handover says that the sink's readers follow a planned switch to another cluster without a snapshot:
	// they know event.Predecessor. ContinuesFromLog implies that.
	Handover bool `json:"handover,omitempty"`
	// Takeover is set if another cluster began the sink's stream.
	Takeover *Takeover `json:"takeover,omitempty"`
	// Revisions are the last updates that have outdated records of States, oldest first.
	Revisions []Revision `json:"revisions,omitempty"`
	// Paused says that the user paused the changefeed.
	Paused bool `json:"paused,omitempty"`
	// Created is when the changefeed was defined, in ns since 1970. Generation grows with each
	// change of the definition, which restarts the workers.
	Created    int64  `json:"created"`
	Generation uint64 `json:"generation"`
}

// Filter selects the mutations that are carried. A mutation must match every list that isn't empty.
// The zero Filter passes everything.
type Filter struct {
	// Tables lists names of tables.
	Tables []string `json:"tables,omitempty"`
	// Keys lists patterns of logical keys, in the syntax of KEYS.
	Keys []string `json:"keys,omitempty"`
	// Ops lists names of ops, as in the JSON. A leading "!" excludes an op.
	Ops []string `json:"ops,omitempty"`
	// Origins lists ids of the clusters where mutations were first made. The cluster's own id
	// selects its local changes. A leading "!" excludes a cluster.
	Origins []string `json:"origins,omitempty"`
}

// IsZero reports whether everything passes.
func (f *Filter) IsZero() bool {
	return len(f.Tables)+len(f.Keys)+len(f.Ops)+len(f.Origins) == 0
}

// Collections reports whether changes of single elements pass: of hashes, lists, sets, sorted sets
// and bitmaps. Such a change doesn't carry the key's whole value.
func (f *Filter) Collections() bool {
	for op := event.OpSet; op.Known(); op++ {
		if op.OnElements() && f.PassesOp(op) {
			return true
		}
	}
	return false
}

// PassesOp reports whether the list of ops lets an op pass: it isn't excluded, and it is named unless
// the list only excludes.
func (f *Filter) PassesOp(op event.Op) bool {
	name, names := op.String(), false
	for _, listed := range f.Ops {
		if excluded, ok := strings.CutPrefix(listed, "!"); ok && excluded == name {
			return false
		} else if !ok {
			names = true
		}
	}
	return !names || slices.Contains(f.Ops, name)
}

// Duration is a time.Duration that JSON shows as text: "5s".
type Duration time.Duration

// MarshalText returns the text of time.Duration.String.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText accepts the syntax of duration.Parse.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := duration.Parse(string(text))
	*d = Duration(v)
	return err
}

var idPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]*$`)

// ValidateID checks that s can name a changefeed. The id becomes a part of etcd keys, Kafka
// producer ids and file names.
func ValidateID(s string) error {
	if len(s) > MaxID || !idPattern.MatchString(s) {
		return fmt.Errorf("changefeed id %.40q: want 1 to %d letters, digits, dots, _ and -, starting with a "+
			"letter or digit", s, MaxID)
	}
	return nil
}

// SetDefaults fills in the fields that are empty.
func (s *Spec) SetDefaults() {
	if s.Takeover != nil {
		s.From = cmp.Or(s.From, FromSnapshot)
	}
	s.From = cmp.Or(s.From, "earliest")
	s.Format = cmp.Or(s.Format, JSON)
	s.Heartbeat = cmp.Or(s.Heartbeat, Duration(DefaultHeartbeat))
}

// Validate checks the definition by itself. The sink checks whether its URI makes sense.
func (s *Spec) Validate() error {
	if err := ValidateID(s.ID); err != nil {
		return err
	}
	if s.Namespace == "" {
		return fmt.Errorf("changefeed %s: no namespace", s.ID)
	}
	if len(s.SinkURI) > MaxSinkURI {
		return fmt.Errorf("changefeed %s: sink URI of %d bytes: want at most %d", s.ID, len(s.SinkURI), MaxSinkURI)
	}
	if u, err := url.Parse(s.SinkURI); err != nil || u.Scheme == "" {
		return fmt.Errorf("changefeed %s: sink URI %q: want scheme://…, as kafka://127.0.0.1:9092/{cluster}.{namespace}", s.ID, ShownURI(s.SinkURI))
	}
	if s.Format != JSON && s.Format != Debezium {
		return fmt.Errorf("changefeed %s: format %q: want %s or %s", s.ID, s.Format, JSON, Debezium)
	}
	if err := s.validateRunner(); err != nil {
		return err
	}
	if time.Duration(s.Heartbeat) < MinHeartbeat {
		return fmt.Errorf("changefeed %s: heartbeat %s: want at least %s", s.ID, time.Duration(s.Heartbeat), MinHeartbeat)
	}
	if s.BandwidthBytes < 0 {
		return fmt.Errorf("changefeed %s: bandwidth of %d bytes a second: want 0 or more", s.ID, s.BandwidthBytes)
	}
	for _, check := range []func() error{
		s.validateRecords, s.validateOptions, s.validateDatabases, s.validateTakeover, s.validateOnGap, s.Filter.validate,
		s.validateLayout,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (f *Filter) validate() error {
	for _, op := range f.Ops {
		if !event.IsOp(strings.TrimPrefix(op, "!")) {
			return fmt.Errorf("filter: op %.40q: want some of %s, or ! and one of them", op, strings.Join(event.OpNames(), " "))
		}
	}
	for _, origin := range f.Origins {
		if strings.TrimPrefix(origin, "!") == "" {
			return fmt.Errorf("filter: origin %q: want a cluster's id, or ! and one", origin)
		}
	}
	return nil
}

// ConsumerID returns the name under which a changefeed holds a partition's log.
func ConsumerID(changefeed string) string { return "changefeed/" + changefeed }

// Consumer is ConsumerID for a definition. The name also tells the partition whether the changefeed
// needs old values.
func (s *Spec) Consumer() string {
	if s.OldValue {
		return ConsumerID(s.ID) + event.OldValuesMark
	}
	return ConsumerID(s.ID)
}
