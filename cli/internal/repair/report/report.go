// Package report describes how much a surviving cluster has of a dead one, for people and as JSON.
package report

import (
	"maps"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/wayback"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/peer/profile"
	"github.com/zankv/zankv/cluster/store"
)

// Report describes how much the surviving cluster has of a dead one. Later changes of the dead
// cluster never arrived.
type Report struct {
	Format int    `json:"format"` // reportFormat
	From   string `json:"from"`   // cluster ids
	To     string `json:"to"`
	At     string `json:"at"`
	// Until: To has every change that was made in From up to this time, in the namespaces of Have.
	Until string `json:"until"`
	// Incomplete: a full sync was in progress.
	Incomplete bool `json:"incomplete,omitempty"`
	// WaysBack has an entry for each namespace that an unfinished full sync has left inconsistent.
	WaysBack []*wayback.Way `json:"ways_back,omitempty"`
	// Unreplicated are the namespaces and databases of which nothing ever came from From.
	Unreplicated []string `json:"unreplicated,omitempty"`
	// Unknown has the numbers of the databases that To lacks, by namespace, if From couldn't be
	// asked whether it uses them.
	Unknown map[string][]int `json:"unknown_databases,omitempty"`
	// Libraries are To's libraries of functions. No position covers them.
	Libraries []Library `json:"libraries,omitempty"`
	// Indexes are To's secondary indexes. No position covers their definitions.
	Indexes []Library `json:"indexes,omitempty"`
	// Missing describes the data that To is known to lack, and Unchecked what it may lack unnoticed.
	Missing   []string `json:"missing,omitempty"`
	Unchecked []string `json:"unchecked"`
	// Lacks are the users, settings, changefeeds and groups that differed when a link last reported them.
	Lacks []*profile.Lack `json:"lacks,omitempty"`
	// Others are the third clusters that To knows of.
	Others  []string  `json:"others,omitempty"`
	Relayed []Relayed `json:"relayed,omitempty"`
	Topics  []Topic   `json:"kafka_topics,omitempty"`
	// Have lists To's checkpoints for From's partitions, and Own the positions of To's own
	// partitions.
	Have []Have `json:"have"`
	Own  []Own  `json:"own"`
	// Opened has, by namespace and partition, the positions from which clients could write to To.
	// It is empty until To is opened.
	Opened map[string][]string `json:"opened,omitempty"`

	// For the advice: the addresses of both clusters' nodes, the namespaces, and To's paused
	// changefeeds that lead to From.
	fromNodes, toNodes string
	namespaces, paused []string
	linkOptions        string // of zankv-cdc sync
	switchOptions      string
	top                *replaypb.TopologyResponse // of To
	// takenBack says that some partition has returned to its state before a full sync.
	takenBack bool
}

const reportFormat = 1

// Have describes how much To has of one of From's partitions.
type Have struct {
	Namespace string `json:"namespace"`
	Partition uint32 `json:"partition"`
	// From is the lowest checkpoint of To's partitions that share keys with it. Later events in
	// From's log may be missing.
	From string `json:"from"`
	Time string `json:"time"`
	// Places has an entry for each of those partitions.
	Places []Checkpoint `json:"places"`
}

// Checkpoint is the checkpoint of one of To's partitions for one of From's.
type Checkpoint struct {
	Partition uint32 `json:"partition"`
	Position  string `json:"position"`
	// Done is the number of mutations of the event at Position that are applied; 4294967295 means
	// all.
	Done uint32 `json:"done"`
	Time string `json:"time"`
	// Base and Through describe a full sync that was in progress. Keys up to Through have the state
	// at Base.
	Base    string `json:"base,omitempty"`
	Through []byte `json:"through,omitempty"`
	// CutKey is a key of which that full sync had brought only a part.
	CutKey []byte `json:"cut_key,omitempty"`
}

// Own is the position of one of To's partitions.
type Own struct {
	Namespace string `json:"namespace"`
	Partition uint32 `json:"partition"`
	LastEvent string `json:"last_event"`
	Applied   string `json:"applied"`
}

// add adds a namespace, whose partition hash in To is hash. It returns the time up to which To has
// everything from From.
func (report *Report) add(namespace, hash string, places []*replaypb.PlacesResponse) (least int64) {
	have, lacking := map[uint32]*checkpointRange{}, false
	cut := store.Partitioning{Hash: hash, Partitions: uint32(len(places))}
	for n, p := range places {
		report.Own = append(report.Own, Own{namespace, uint32(n), links.Position(p.LastEvent).String(),
			links.Position(p.Applied).String()})
		// Each partition hears of a growth of From by itself, and so has its own number of senders.
		senders, wanted := uint32(0), uint32(1)
		back := slices.IndexFunc(p.Syncs, func(s *replaypb.SyncRecord) bool {
			return s.Cluster == report.From && s.Halted && !s.Changed
		})
		report.takenBack = report.takenBack || back >= 0
		for _, s := range p.Senders {
			if s.Sender.GetCluster() != report.From || s.Sender.GetNamespace() != namespace {
				continue
			}
			from := store.Partitioning{Hash: s.Sender.GetHash(), Partitions: s.Sender.GetPartitions()}
			if !from.Shares(s.Sender.GetPartition(), cut, uint32(n)) {
				continue // the partitions share no keys
			}
			h := have[s.Sender.GetPartition()]
			if h == nil {
				h = &checkpointRange{at: links.Position(s.Reached.GetPosition()), time: math.MaxInt64}
				have[s.Sender.GetPartition()] = h
			}
			if back >= 0 { // the checkpoint still tells how far the sync had come
				s = &replaypb.SenderPlace{Reached: s.Reached, Time: min(s.Time, p.Syncs[back].Had)}
			}
			report.Incomplete = report.Incomplete || s.Base != nil
			senders, wanted = senders+1, cut.Sharing(uint32(n), from).Count
			h.add(uint32(n), s)
		}
		lacking = lacking || senders < wanted && back < 0
	}
	report.Incomplete = report.Incomplete || lacking && len(have) > 0
	least = math.MaxInt64
	for _, number := range slices.Sorted(maps.Keys(have)) {
		h := have[number]
		least = min(least, h.time)
		report.Have = append(report.Have, Have{Namespace: namespace, Partition: number, From: h.at.String(),
			Time: term.Time(h.time), Places: h.places})
	}
	return least
}

// checkpointRange collects the checkpoints for one of From's partitions. at and time are the lowest.
type checkpointRange struct {
	at     event.Position
	time   int64
	places []Checkpoint
}

func (h *checkpointRange) add(n uint32, s *replaypb.SenderPlace) {
	at := links.Position(s.Reached.GetPosition())
	if at.Compare(h.at) < 0 {
		h.at = at
	}
	h.time = min(h.time, s.Time)
	place := Checkpoint{Partition: n, Position: at.String(), Done: s.Reached.GetDone(), Time: term.Time(s.Time)}
	if s.Base != nil {
		place.Base, place.Through, place.CutKey = links.Position(s.Base).String(), s.Through, s.CutKey
	}
	h.places = append(h.places, place)
}
