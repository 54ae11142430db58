package standing

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// ReplicaLog is one replica's report about its log.
type ReplicaLog struct {
	// Whole says that the log has the partition's first change. Oldest is the time of the oldest change that it
	// has; zero if it has none.
	Whole     bool
	Oldest    time.Time
	Consumers []event.Consumer
}

// Reach says how far back a namespace's log reaches. Each partition counts with its best replica, and the worst
// partition decides.
type Reach struct {
	Namespace string `json:"namespace"`
	// Whole says that no change was dropped yet. Otherwise the log has the changes of the last Seconds.
	Whole   bool    `json:"whole"`
	Seconds float64 `json:"seconds"`
	// Unknown is the number of partitions of which no replica has answered.
	Unknown   int            `json:"unknown_partitions,omitempty"`
	Consumers []ConsumerTime `json:"consumers,omitempty"`
}

// ConsumerTime says how long a consumer keeps its positions if it reads nothing, at the present rate of writes.
type ConsumerTime struct {
	ID          string  `json:"id"`
	SecondsLeft float64 `json:"seconds_left"`
	Lost        bool    `json:"lost,omitempty"`
}

// ReachOf sums up the replicas of each partition.
func ReachOf(namespace string, partitions [][]ReplicaLog, now time.Time) Reach {
	r, consumers := Reach{Namespace: namespace, Whole: true}, map[string]event.Consumer{}
	seconds := -1.0
	for _, replicas := range partitions {
		if len(replicas) == 0 {
			r.Unknown++
			continue
		}
		whole, longest := false, 0.0
		for _, l := range replicas {
			if whole = whole || l.Whole; !l.Oldest.IsZero() {
				longest = max(longest, now.Sub(l.Oldest).Seconds())
			}
		}
		// A partition that has dropped its last change doesn't tell when that was made.
		if r.Whole = r.Whole && whole; !whole && longest > 0 && (seconds < 0 || longest < seconds) {
			seconds = longest
		}
		for id, c := range BestHeld(replicas) {
			if other, ok := consumers[id]; !ok || lastsLonger(&other, &c) {
				consumers[id] = c
			}
		}
	}
	r.Seconds, r.Whole = max(seconds, 0), r.Whole && r.Unknown < len(partitions)
	for _, id := range slices.Sorted(maps.Keys(consumers)) {
		r.Consumers = append(r.Consumers, ConsumerTime{id, consumers[id].TimeLeft.Seconds(), consumers[id].Lost})
	}
	return r
}

// BestHeld returns each consumer of a partition as the replica sees it that keeps its position longest.
func BestHeld(replicas []ReplicaLog) map[string]event.Consumer {
	best := map[string]event.Consumer{}
	for _, l := range replicas {
		for _, c := range l.Consumers {
			if other, ok := best[c.ID]; !ok || lastsLonger(&c, &other) {
				best[c.ID] = c
			}
		}
	}
	return best
}

func lastsLonger(a, b *event.Consumer) bool { return !a.Lost && (b.Lost || a.TimeLeft > b.TimeLeft) }
