// Package doctor finds the problems of a cluster and the causes of delays in its changefeeds. It
// reads the nodes' health reports, and compares the registry's view of the changefeeds with the
// current state of the nodes.
//
// A Finding names the stage to look at, a stable code, the reason and the action to take. Trouble
// that a worker reported is passed on unchanged. The other checks are those that a worker can't
// make, because it may not run at all: whether a partition has an owner, a leader and replicas that
// answer, and whether the log still has the entries after the checkpoint and belongs to the same
// history. It also finds databases that a changefeed leaves out.
package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Finding is one problem, or a note.
type Finding struct {
	Changefeed string `json:"changefeed,omitempty"`
	// Namespace, Node and Severity are set for findings about the cluster: the partition's
	// namespace and the node with the problem. Namespace also names a database that is left out.
	Namespace string           `json:"namespace,omitempty"`
	Node      uint64           `json:"node_id,omitempty"`
	Severity  health.Severity  `json:"severity,omitempty"`
	Partition *uint32          `json:"partition,omitempty"`
	State     changefeed.State `json:"state,omitempty"`
	Stage     changefeed.Stage `json:"stage"`
	Code      changefeed.Code  `json:"code"`
	Reason    string           `json:"reason"`
	Action    string           `json:"action"`
	Since     int64            `json:"since,omitempty"` // ns since 1970; 0 if unknown
	// Note marks a finding that holds nothing back yet. It doesn't make the report unwell.
	Note bool `json:"note,omitempty"`
}

// Seen is the state of one partition as the nodes report it.
type Seen = client.PartitionLogs

// Examine checks a changefeed. seen has the partitions of its namespace; it is nil if the nodes
// couldn't be asked. The positions of an inbound changefeed belong to another cluster's log.
func Examine(s *feeds.Status, seen map[uint32]Seen, now time.Time) []Finding {
	var all []Finding
	for _, st := range standing.Of(s, now) {
		findings := ofStanding(s, st)
		if look, ok := seen[st.Partition]; ok && st.State != changefeed.Finished && !s.Spec.Inbound() {
			findings = append(findings, log(s, st, look)...)
		}
		all = append(all, distinct(findings)...)
	}
	return slices.Concat(all, uncompacted(s), unbacked(s))
}

// ofStanding returns the troubles that the registry has for a partition.
func ofStanding(s *feeds.Status, st standing.Partition) (all []Finding) {
	for _, t := range st.Troubles(&s.Spec) {
		f := of(s, st, t.Stage, t.Code, t.Reason, t.Action)
		f.Since = t.Since
		all = append(all, f)
	}
	return all
}

func of(s *feeds.Status, st standing.Partition, stage changefeed.Stage, code changefeed.Code, reason, action string) Finding {
	n := st.Partition
	return Finding{Changefeed: s.Spec.ID, Partition: &n, State: st.State, Stage: stage, Code: code, Reason: reason, Action: action}
}

// log compares a checkpoint with the logs of the partition's replicas.
func log(s *feeds.Status, st standing.Partition, look Seen) []Finding {
	var answered []client.Log
	var silent []string
	for _, l := range look.Logs {
		if l.Err != nil {
			silent = append(silent, l.Address)
			continue
		}
		answered = append(answered, l)
	}
	name := fmt.Sprintf("%s-%d", s.Spec.Namespace, st.Partition)
	if len(answered) == 0 {
		return []Finding{of(s, st, changefeed.StageLogRead, changefeed.CodeSourceDown,
			fmt.Sprintf("no replica of %s answers: %s", name, orNone(silent)),
			"start the nodes, or repair the network to them")}
	}
	var all []Finding
	if look.Leader == "" {
		all = append(all, of(s, st, changefeed.StageLogRead, changefeed.CodeSourceDown,
			fmt.Sprintf("%s has no leader, so it takes no writes", name),
			"check that a majority of its replicas is running, and that they reach each other"))
	}
	var lost []Finding
	if st.Begun && !st.Progress.Position.IsZero() && !explained(st) {
		st.Progress.Position = look.Resumes(st.Progress.Position)
		lost = place(s, st, name, answered, len(silent) == 0)
	}
	if (st.State == changefeed.Paused || st.Owner == "") && len(lost) == 0 {
		lost = resting(s, st, name, look)
	}
	all = append(all, lost...)
	if len(silent) > 0 {
		f := of(s, st, changefeed.StageLogRead, changefeed.CodeSourceDown,
			fmt.Sprintf("%d of %d replicas of %s don't answer: %s", len(silent), len(look.Logs), name, strings.Join(silent, ", ")),
			"start the nodes, or repair the network to them; the other replicas serve the feed meanwhile")
		f.Note = true
		all = append(all, f)
	}
	return all
}

// explained reports whether the partition's own status tells why its checkpoint isn't in the log.
func explained(st standing.Partition) bool {
	return st.Gap != nil && st.State != changefeed.Paused || st.Trouble != nil && st.Trouble.Code == changefeed.CodeNeedsSync
}

// resting reports a stopped changefeed that is about to lose its position in the log, because no worker watches
// it. It does so if the room left is less than a quarter of the lag, or if the time left is short: less than
// worker.RiskWithin, and for a limit of size also less than the lag.
func resting(s *feeds.Status, st standing.Partition, name string, look Seen) []Finding {
	c, left := standing.BestHeld(look.Answers())[s.Spec.Consumer()], ""
	switch {
	case c.LagBytes == 0 || c.Lost:
		return nil
	case c.HeadroomBytes < int64(c.LagBytes/4):
		left = fmt.Sprintf("when %s more are written", bytesize.Text(max(c.HeadroomBytes, 0)))
	case c.Headroom < worker.RiskWithin, c.TimeLeft < min(c.Lag, worker.RiskWithin):
		left = "in " + term.Seconds(c.TimeLeft.Seconds())
	default:
		return nil
	}
	state, action := "paused", "resume it"
	if st.State != changefeed.Paused {
		state, action = "stopped", "get it running"
	}
	return []Finding{of(s, st, changefeed.StageCompaction, changefeed.CodePlaceAtRisk,
		fmt.Sprintf("it is %s, %s behind in %s, and loses its position in the log %s",
			state, bytesize.Text(int64(c.LagBytes)), name, left),
		fmt.Sprintf("%s, or %s; after that it continues from %s", action, worker.KeepMoreLog, from(&s.Spec)))}
}

// place checks whether the log still has the entries after the checkpoint, and whether the
// checkpoint can belong to this history.
func place(s *feeds.Status, st standing.Partition, name string, logs []client.Log, complete bool) []Finding {
	at := st.Progress.Position
	oldest := slices.MinFunc(logs, func(a, b client.Log) int { return a.Oldest.Compare(b.Oldest) }).Oldest
	applied := slices.MaxFunc(logs, func(a, b client.Log) int { return cmp.Compare(a.Applied, b.Applied) }).Applied
	switch {
	case complete && at.Index > applied:
		action := "remove the changefeed and create it again"
		if s.Spec.IsLink() { // its target would keep the checkpoint
			action = "let the link run, and follow the remedy that it reports within a minute"
		}
		return []Finding{of(s, st, changefeed.StageLogRead, changefeed.CodeHistory,
			fmt.Sprintf("the checkpoint %s of %s is beyond what any replica has applied, index %d", at, name, applied),
			"if the cluster was restored or recreated, "+action+"; otherwise wait until the replicas have caught up")}
	case complete && oldest.Index > at.Index:
		return []Finding{of(s, st, changefeed.StageCompaction, changefeed.CodeLogCompacted,
			fmt.Sprintf("the log of %s begins after %s on every replica, but the checkpoint is %s: the changes in "+
				"between are gone", name, oldest, at), recovery(&s.Spec))}
	}
	return nil
}

// recovery says how a changefeed continues after it lost its position.
func recovery(s *changefeed.Spec) string {
	if s.Paused {
		return "resume it: it continues from " + from(s)
	}
	return "it continues by itself from " + from(s) + "; speed up the sink, or " + worker.KeepMoreLog
}

func from(s *changefeed.Spec) string {
	snapshot := "a snapshot of the state"
	if s.OnGap == changefeed.GapFail {
		snapshot += ", once you accept the gap"
	}
	if s.Archive != "" {
		return "the archive " + s.Archive + ", else from " + snapshot
	}
	if strings.HasPrefix(s.SinkURI, "zankv:") || strings.HasPrefix(s.SinkURI, changefeed.ToKafka+":") {
		return "a full sync, which carries the whole state"
	}
	return snapshot + "; --archive would avoid that"
}

func orNone(addresses []string) string {
	if len(addresses) == 0 {
		return "none is known"
	}
	return strings.Join(addresses, ", ")
}

// distinct keeps the first finding for each stage and code. The worker's own comes first.
func distinct(all []Finding) []Finding {
	var kept []Finding
	for _, f := range all {
		if !slices.ContainsFunc(kept, func(k Finding) bool { return k.Stage == f.Stage && k.Code == f.Code }) {
			kept = append(kept, f)
		}
	}
	return kept
}

// Well reports whether all findings are notes.
func Well(all []Finding) bool {
	return !slices.ContainsFunc(all, func(f Finding) bool { return !f.Note })
}

// Missing returns the note for a node that the user named and that doesn't answer.
func Missing(address string, err error) Finding {
	return Finding{Stage: changefeed.StageLogRead, Code: changefeed.CodeSourceDown, Note: true,
		Reason: fmt.Sprintf("node %s doesn't answer: %v", address, err),
		Action: "start it, repair the network to it, or name another node with --nodes"}
}
