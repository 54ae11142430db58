package switchover

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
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
}

// Own is the position of one of To's partitions.
type Own struct {
	Namespace string `json:"namespace"`
	Partition uint32 `json:"partition"`
	LastEvent string `json:"last_event"`
	Applied   string `json:"applied"`
}

// report collects the report from To.
func (r *Run) report(ctx context.Context) (*Report, error) {
	report := &Report{Format: reportFormat, From: r.state.From.Cluster, To: r.state.To.Cluster, At: now()}
	to, err := r.To.Topology(ctx, "")
	if err != nil {
		return nil, err
	}
	r.state.Namespaces = WithDatabases(to, r.state.Namespaces)
	report.fromNodes, report.toNodes = strings.Join(r.state.From.Nodes, ","), r.To.String()
	report.namespaces, report.top = homes(to, r.state.Namespaces), to
	report.linkOptions, report.switchOptions = r.state.Application.options()
	if report.paused, err = r.pausedBack(ctx); err != nil {
		return nil, err
	}
	least := int64(math.MaxInt64)
	for _, ns := range r.state.Namespaces {
		places, err := r.To.Places(ctx, ns)
		if err != nil {
			return nil, err
		}
		cut, err := cutOf(ctx, r.To, ns)
		if err != nil {
			return nil, err
		}
		least = report.addOthers(ns, places, min(least, report.add(ns, cut.Hash, places)))
	}
	report.Until = term.Time(least)
	r.uncovered(report, to)
	if err := r.assess(ctx, report); err != nil {
		return nil, err
	}
	r.state.Missing, r.state.Others = report.Missing, report.Others
	return report, nil
}

// pausedBack returns To's paused changefeeds to From. An earlier switch has left them so. From can't
// be asked for its nodes, so a changefeed counts by its name, too.
func (r *Run) pausedBack(ctx context.Context) (ids []string, err error) {
	client, err := admin.Dial(r.To.Nodes())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for _, ns := range r.state.Namespaces {
		all, err := client.List(ctx, ns)
		if err != nil {
			return nil, err
		}
		for _, s := range all {
			hosts, cluster := strings.CutPrefix(s.Spec.SinkURI, scheme)
			known := slices.ContainsFunc(r.state.From.Nodes, func(node string) bool { return strings.Contains(hosts, node) })
			if s.Spec.Namespace == ns && s.Spec.Paused && cluster && (known || s.Spec.ID == "sync-"+ns+"-to-"+r.state.From.Cluster) {
				ids = append(ids, s.Spec.ID)
			}
		}
	}
	return ids, nil
}

// add adds a namespace, whose partition hash in To is hash. It returns the time up to which To has
// everything from From.
func (report *Report) add(namespace, hash string, places []*replaypb.PlacesResponse) (least int64) {
	have, partitions := map[uint32]*having{}, 0
	for n, p := range places {
		report.Own = append(report.Own, Own{namespace, uint32(n), position(p.LastEvent).String(), position(p.Applied).String()})
		for _, s := range p.Senders {
			if s.Sender.GetCluster() != report.From || s.Sender.GetNamespace() != namespace {
				continue
			}
			from := store.Partitioning{Hash: s.Sender.GetHash(), Partitions: s.Sender.GetPartitions()}
			if !from.Shares(s.Sender.GetPartition(), store.Partitioning{Hash: hash, Partitions: uint32(len(places))}, uint32(n)) {
				continue // the partitions share no keys
			}
			h := have[s.Sender.GetPartition()]
			if h == nil {
				h = &having{at: position(s.Reached.GetPosition()), time: math.MaxInt64}
				have[s.Sender.GetPartition()] = h
			}
			report.Incomplete = report.Incomplete || s.Base != nil
			partitions = int(from.Partitions)
			h.add(uint32(n), s)
		}
	}
	report.Incomplete = report.Incomplete || len(have) < partitions
	least = math.MaxInt64
	for _, number := range slices.Sorted(maps.Keys(have)) {
		h := have[number]
		least = min(least, h.time)
		report.Have = append(report.Have, Have{Namespace: namespace, Partition: number, From: h.at.String(), Time: term.Time(h.time), Places: h.places})
	}
	return least
}

// having collects the checkpoints for one of From's partitions. at and time are the lowest.
type having struct {
	at     event.Position
	time   int64
	places []Checkpoint
}

func (h *having) add(n uint32, s *replaypb.SenderPlace) {
	at := position(s.Reached.GetPosition())
	if at.Compare(h.at) < 0 {
		h.at = at
	}
	h.time = min(h.time, s.Time)
	place := Checkpoint{Partition: n, Position: at.String(), Done: s.Reached.GetDone(), Time: term.Time(s.Time)}
	if s.Base != nil {
		place.Base, place.Through = position(s.Base).String(), s.Through
	}
	h.places = append(h.places, place)
}

// write writes path.json and path.txt.
func (report *Report) write(path string) error {
	b, err := json.MarshalIndent(report, "", "  ")
	if err != nil {
		return err
	}
	return errors.Join(durable.ReplacePrivate(path+".json", ".next", durable.Content(append(b, '\n'))),
		durable.ReplacePrivate(path+".txt", ".next", durable.Content([]byte(report.text()))))
}

func (report *Report) text() string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "Failover from %s to %s, %s\n\n", report.From, report.To, report.At)
	fmt.Fprintf(&b, "%s has all writes that were made in these partitions of %s up to %s, and each log up to these "+
		"positions:\n\n", report.To, report.From, report.Until)
	t := term.NewTable("PARTITION OF "+report.From, "UP TO", "TIME", "IN "+report.To)
	for _, h := range report.Have {
		var at []string
		for _, p := range h.Places {
			at = append(at, fmt.Sprintf("%s-%d: %s%s", h.Namespace, p.Partition, p.Position, part(&p)))
		}
		t.Row(fmt.Sprintf("%s-%d", h.Namespace, h.Partition), h.From, h.Time, strings.Join(at, ", "))
	}
	_, _ = t.WriteTo(&b) // writing to memory can't fail
	report.gaps(&b)
	report.verdict(&b)
	fmt.Fprintf(&b, "\nThe partitions of %s were at these positions when it was opened to clients:\n\n", report.To)
	t = term.NewTable("PARTITION OF "+report.To, "LAST EVENT", "APPLIED", "OPENED AT")
	for _, o := range report.Own {
		opened := term.None
		if at := report.Opened[o.Namespace]; int(o.Partition) < len(at) {
			opened = at[o.Partition]
		}
		t.Row(fmt.Sprintf("%s-%d", o.Namespace, o.Partition), o.LastEvent, o.Applied, opened)
	}
	_, _ = t.WriteTo(&b)
	report.survivors(&b)
	report.advice(&b)
	return b.String()
}

// part describes a checkpoint within an event, or a full sync.
func part(p *Checkpoint) string {
	switch {
	case p.Base != "":
		return fmt.Sprintf(" (a full sync at %s was under way, up to key %q)", p.Base, p.Through)
	case p.Done != math.MaxUint32 && p.Position != (event.Position{}).String():
		return fmt.Sprintf(".%d", p.Done)
	}
	return ""
}

// advice writes the commands with which the dead cluster joins in again.
func (report *Report) advice(b *bytes.Buffer) {
	from, to, all := nodesOf(report.From, report.fromNodes), report.toNodes, strings.Join(report.namespaces, ",")
	say := func(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }
	say("\nWhen %s is back:\n", report.From)
	say("1. Keep its clients out, before its network is open to them. POST /synceronly?enable=true on one of its nodes does the same:")
	say("     zankv-repair close --nodes %s --namespace %s", from, all)
	say("2. List the writes that it acknowledged and %s never received:", report.To)
	for _, ns := range report.namespaces {
		say("     zankv-repair loss --nodes %s --survivor %s --namespace %s", from, to, ns)
	}
	say("   Save them, in case %s dies again:", report.From)
	for _, ns := range report.namespaces {
		say("     zankv-repair export unsent-%s.jsonl --nodes %s --survivor %s --namespace %[1]s", ns, from, to)
	}
	say("3. Start syncers in both directions, unless they are running:")
	say("     zankv-cdc sync --source %s --target %s --namespace %s", from, to, all+report.linkOptions)
	say("     zankv-cdc sync --source %s --target %s --namespace %s", to, from, all+report.linkOptions)
	if len(report.Topics) > 0 {
		say("   Without a route between the clusters, run a producer and a consumer for each direction instead.")
	}
	if len(homes(nil, slices.Concat(report.namespaces, report.Unreplicated))) > len(report.namespaces) {
		say("   Other namespaces never arrived, as listed above. Create them in %s, add them to --namespace, "+
			"and repeat steps 1 and 4 for them.", report.To)
	}
	for _, id := range report.paused {
		say("     zankv-cdc changefeed resume --nodes %s -c %s", to, id)
	}
	say("4. When both have caught up, find the keys that were changed in both, and repair them:")
	say("     zankv-repair status --clusters %s,%s", from, to)
	for _, ns := range report.namespaces {
		say("     zankv-repair diff --a %s --b %s --namespace %s --since last-switch --plan %[3]s.plan", from, to, ns)
		say("     zankv-repair apply %s.plan", ns)
	}
	say("   Check that nothing differs:")
	for _, ns := range report.namespaces {
		say("     zankv-repair diff --a %s --b %s --namespace %s", from, to, ns)
	}
	say("   If status still counts diverged keys, their contents are equal. Resolve them:")
	for _, ns := range report.namespaces {
		say("     zankv-repair conflicts apply --all --prefer newest --nodes %s --other %s --namespace %s", to, from, ns)
		say("     zankv-repair conflicts apply --all --prefer newest --nodes %s --other %s --namespace %s", from, to, ns)
	}
	say("5. Switch back, if you want to:")
	say("     zankv-repair switchover --from %s --to %s --namespace %s", to, from, all+report.switchOptions)
}

// nodesOf returns the addresses of a cluster's nodes, or a placeholder if they aren't known.
func nodesOf(cluster, nodes string) string {
	return cmp.Or(nodes, "NODE-OF-"+cluster+":12382")
}
