package placedriver

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// settingsRecord is the name of the record that holds the settings.
const settingsRecord = "settings"

// settings is what a driver must know about the cluster besides its metadata. The elected driver
// stores it for its successors.
type settings struct {
	// Balance switches on the moves of healthy replicas, in the hours of Window.
	Balance bool   `json:"balance"`
	Window  Window `json:"window"`
	// Upgrading suspends everything that nobody asked for.
	Upgrading bool `json:"upgrading"`
	// StableNodes is the number of data nodes that the cluster normally has.
	StableNodes int `json:"stable_nodes"`
	// Away holds the time at which each node was last seen, in ns since 1970, if it isn't live.
	Away map[meta.NodeID]int64 `json:"away"`
	// Back holds the time at which each live node came back, if it ever was away.
	Back map[meta.NodeID]int64 `json:"back,omitempty"`
	// Draining holds the nodes that are to be empty, with the node that replaces each, or 0.
	Draining map[meta.NodeID]meta.NodeID `json:"draining"`
	// Rebuild holds the raft ids of the replicas that are to be built anew, by partition.
	Rebuild map[string]uint64 `json:"rebuild"`
	// Held holds the partitions whose step was cancelled, with the time until which no new one
	// begins, in ns since 1970.
	Held map[string]int64 `json:"held"`
	// Corrected is the latest correction of a placement that the settings were checked for (stale.go).
	Corrected int64 `json:"corrected,omitempty"`
	// LearnersStopped is for drivers with a learner role: there should be no learners of it.
	LearnersStopped bool `json:"learners_stopped,omitempty"`
}

// readSettings returns the recorded settings, or the initial ones.
func readSettings(records map[string][]byte, initial settings) (settings, error) {
	s := initial
	if record, ok := records[settingsRecord]; ok {
		if err := json.Unmarshal(record, &s); err != nil {
			return s, fmt.Errorf("%w: record %s: %w", meta.ErrCorrupt, settingsRecord, err)
		}
	}
	s.Away, s.Draining, s.Rebuild, s.Held = present(s.Away), present(s.Draining), present(s.Rebuild), present(s.Held)
	s.Back = present(s.Back)
	return s, nil
}

// present returns m, or an empty map for nil.
func present[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return m
}

// clone returns a copy that shares nothing with the settings.
func (s *settings) clone() settings {
	c := *s
	c.Away, c.Draining, c.Rebuild, c.Held = maps.Clone(s.Away), maps.Clone(s.Draining), maps.Clone(s.Rebuild), maps.Clone(s.Held)
	c.Back = maps.Clone(s.Back)
	return c
}

func (s *settings) equal(other *settings) bool { return reflect.DeepEqual(s, other) }

// observe updates the settings to the nodes and placements in a view.
func (s *settings) observe(v *meta.View, now time.Time) {
	live := 0
	for id, n := range v.Nodes {
		switch {
		case n.Role != "":
		case n.Live:
			live++
			if s.Away[id] != 0 {
				s.Back[id] = now.UnixNano()
			}
			delete(s.Away, id)
		case s.Away[id] == 0:
			s.Away[id] = now.UnixNano()
			delete(s.Back, id)
		}
	}
	for id := range unregistered(v) {
		if s.Away[id] == 0 {
			s.Away[id] = now.UnixNano()
		}
	}
	s.StableNodes = max(s.StableNodes, live)
	for id := range s.Draining {
		if s.Away[id] != 0 && replicasOn(v, id) == 0 {
			delete(s.Draining, id) // the empty node was stopped for good
			s.StableNodes = max(s.StableNodes-1, live)
		}
	}
	for name, replica := range s.Rebuild {
		if id, err := meta.ParsePartitionID(name); err != nil || v.Partition(id) == nil || v.Partition(id).Placement.NodeOf(replica) == 0 {
			delete(s.Rebuild, name)
		}
	}
	for name, until := range s.Held {
		if until <= now.UnixNano() {
			delete(s.Held, name)
		}
	}
}

// unregistered returns the nodes that placements name and metadata doesn't know. They registered after
// the backup that etcd was restored from, and count as away until they register again.
func unregistered(v *meta.View) map[meta.NodeID]bool {
	all := map[meta.NodeID]bool{}
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			for _, id := range ns.Partitions[i].Placement.Nodes {
				if v.Nodes[id] == nil {
					all[id] = true
				}
			}
		}
	}
	return all
}

// replicasOn returns how many replicas a node has, with or without a vote.
func replicasOn(v *meta.View, id meta.NodeID) (n int) {
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			if ns.Partitions[i].Placement.HasReplica(id) {
				n++
			}
		}
	}
	return n
}

// Window is a daily period in whole hours, in the driver's time zone. Both hours are part of it, as
// in ZanKV's balance_interval. It may span midnight.
type Window struct {
	From int `json:"from"`
	To   int `json:"to"`
}

// ParseWindow parses "2,4" or "2-4", which lasts from 2:00 to 4:59, and "always".
func ParseWindow(text string) (Window, error) {
	if text == "always" {
		return Window{0, 23}, nil
	}
	from, to, ok := strings.Cut(strings.ReplaceAll(text, "-", ","), ",")
	w := Window{}
	var err1, err2 error
	w.From, err1 = strconv.Atoi(strings.TrimSpace(from))
	w.To, err2 = strconv.Atoi(strings.TrimSpace(to))
	if !ok || err1 != nil || err2 != nil || w.From < 0 || w.From > 23 || w.To < 0 || w.To > 23 {
		return Window{}, fmt.Errorf("balance window %q: want two hours from 0 to 23, as in 2,4, or always", text)
	}
	return w, nil
}

// String returns a form that ParseWindow accepts.
func (w Window) String() string {
	if w.open(0) && (w.To+1)%24 == w.From {
		return "always"
	}
	return fmt.Sprintf("%d,%d", w.From, w.To)
}

// open reports whether the window contains an hour.
func (w Window) open(hour int) bool {
	if w.From <= w.To {
		return w.From <= hour && hour <= w.To
	}
	return hour >= w.From || hour <= w.To
}
