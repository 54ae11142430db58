// Package logshare divides the disk space of a node's log among its partitions. It reads no clock.
//
// At its cap, the log gives up its oldest segment. A partition's Share says which of its entries outlive
// that segment. Space goes first to readers that make progress, then to stopped ones, the smallest first,
// and last to entries that only their age keeps. Those are divided evenly among namespaces, and then among
// their partitions.
//
// Invariants:
//
//  1. The shares add up to at most seven eighths of the space. So the log can always get below its cap.
//  2. Entries that only their age keeps get at least an eighth. So neither a busy namespace nor its
//     stopped consumer ends a quiet one's retention.
//  3. They get at most half. So partitions with similar throughput drop their entries with the oldest
//     segment, and nothing is copied.
package logshare

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// Demand is the part of its log that a partition wants to keep.
type Demand struct {
	Namespace string
	Bytes     int64   // of all its entries
	Rate      float64 // bytes a second by which they grow
	Holds     []Hold
}

// Hold is the position of a consumer, a connected reader or a follower.
type Hold struct {
	Index   uint64
	Bytes   int64 // of the entries after Index
	Running bool  // it makes progress
	// Reader names a consumer or a connected reader. It is "" for a follower.
	Reader string
}

// Share is the part of its log that a partition keeps at the cap. It must not be changed.
type Share struct {
	// Bytes is the size of the newest entries that stay.
	Bytes int64
	// HoldsFrom is the lowest index at which a hold keeps the entries after it.
	HoldsFrom uint64

	log Log
	own *Demand
	all []*Demand
}

// Log describes a node's log.
type Log struct {
	Space int64   // to divide
	Rate  float64 // bytes a second by which it grows
}

func (l *Log) forHolds() int64 { return l.Space / 4 * 3 }

// SpaceFor returns the space of a log in which holds of so many bytes are all granted.
func SpaceFor(held int64) int64 { return (held/3 + 1) * 4 }

// Held describes the entries that readers hold on a node.
type Held struct {
	Bytes   int64
	Largest string // names the reader that holds the most
}

// HeldBy sums up the readers' holds.
func HeldBy(demands []*Demand) *Held {
	all, most := new(Held), int64(0)
	for _, d := range demands {
		var furthest Hold
		for _, h := range d.Holds {
			if h.Reader != "" && h.Bytes > furthest.Bytes {
				furthest = h
			}
		}
		if all.Bytes += furthest.Bytes; furthest.Bytes > most {
			most, all.Largest = furthest.Bytes, fmt.Sprintf("consumer %q of %s", furthest.Reader, d.Namespace)
		}
	}
	return all
}

// Divide returns a share for each demand.
func Divide(log Log, demands []*Demand) []Share {
	shares := make([]Share, len(demands))
	for i, d := range demands {
		shares[i] = Share{log: log, own: d, all: demands}
	}
	held := grantHolds(shares, log.forHolds())
	grantByAge(shares, min(log.Space/2, log.Space/8*7-held))
	return shares
}

// grantHolds sets HoldsFrom, and returns the space that the holds take. Once a hold doesn't fit, all
// later ones are refused too, and it keeps its entries for as long as their segments stay.
func grantHolds(shares []Share, space int64) (taken int64) {
	type claim struct {
		Hold
		share int
	}
	var running, stopped []claim
	for i := range shares {
		for _, h := range shares[i].own.Holds {
			if h.Running {
				running = append(running, claim{h, i})
			} else {
				stopped = append(stopped, claim{h, i})
			}
		}
	}
	granted := make([]int64, len(shares))
	for _, claims := range [][]claim{running, stopped} {
		slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(a.Bytes, b.Bytes) })
		for _, c := range claims {
			more := c.Bytes - granted[c.share]
			if more <= 0 {
				continue
			}
			if taken += more; taken <= space {
				granted[c.share] = c.Bytes
			} else {
				shares[c.share].HoldsFrom = max(shares[c.share].HoldsFrom, c.Index+1)
			}
		}
	}
	return min(taken, space)
}

// grantByAge sets Bytes.
func grantByAge(shares []Share, space int64) {
	sizes := map[string][]int64{}
	for _, s := range shares {
		sizes[s.own.Namespace] = append(sizes[s.own.Namespace], s.own.Bytes)
	}
	totals := make([]int64, 0, len(sizes))
	for _, partitions := range sizes {
		total := int64(0)
		for _, n := range partitions {
			total += n
		}
		totals = append(totals, total)
	}
	ofNamespace, ofPartition := evenLimit(totals, space), map[string]int64{}
	for name, partitions := range sizes {
		ofPartition[name] = evenLimit(partitions, ofNamespace)
	}
	for i := range shares {
		shares[i].Bytes = ofPartition[shares[i].own.Namespace]
	}
}

// evenLimit returns the limit for each size with which all of them fit into the space. It sorts sizes.
func evenLimit(sizes []int64, space int64) (limit int64) {
	slices.Sort(sizes)
	for i, size := range sizes {
		if limit = space / int64(len(sizes)-i); size > limit {
			break
		}
		space -= size
	}
	return limit
}

// Rate returns the Rate of the demand that the share answers.
func (s *Share) Rate() float64 { return s.own.Rate }

// Left estimates the bytes and the time until a stopped consumer loses its position to the cap. lag is the
// size of the entries that it holds, and untilOldest the growth of the log after which their first segment
// leaves. The estimate assumes that the consumers of the other partitions have stopped too.
func (s *Share) Left(lag, untilOldest int64) (int64, time.Duration) {
	room, rate := s.log.forHolds()-lag, s.own.Rate
	for _, d := range s.all {
		if d == s.own || len(d.Holds) == 0 {
			continue
		}
		ahead := int64(0) // of this consumer, in the order of grantHolds
		for _, h := range d.Holds {
			if ahead = max(ahead, min(h.Bytes, lag)); h.Running {
				ahead = max(ahead, h.Bytes)
			}
		}
		room, rate = room-ahead, rate+min(d.Rate, s.own.Rate)
	}
	return max(room, untilOldest), max(TimeToWrite(room, rate), TimeToWrite(untilOldest, s.log.Rate))
}

// TimeToWrite returns how long so many bytes take at a rate, or a century if that is less.
func TimeToWrite(bytes int64, rate float64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	if bytes <= 0 {
		return 0
	}
	return time.Duration(min(float64(bytes)/rate*float64(time.Second), float64(century)))
}

// RateMeter measures how fast a total grows, over about the last minute. The zero value is ready.
type RateMeter struct {
	at             time.Time
	total          uint64
	bytes, seconds float64 // sums in which older observations fade
}

// Observe takes the total so far, and returns its growth a second.
func (m *RateMeter) Observe(now time.Time, total uint64) float64 {
	if took := now.Sub(m.at); !m.at.IsZero() && took >= 0 {
		kept := math.Exp(-took.Minutes())
		m.bytes, m.seconds = m.bytes*kept+float64(total-m.total), m.seconds*kept+took.Seconds()
	}
	m.at, m.total = now, total
	return m.bytes / max(m.seconds, 1)
}
