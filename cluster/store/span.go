package store

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/murmur3"
)

// Span describes a set of keys well enough to tell with which numbers of partitions they share one.
type Span struct {
	Hash string // crc16 or murmur3

	begun bool
	// With crc16, low and high bound the slots. With murmur3, low is one of the hashes, and divisor is the greatest
	// common divisor of their differences.
	low, high, divisor uint32
}

// Add adds a key.
func (s *Span) Add(key []byte) {
	if s.Hash != HashMurmur3 {
		slot := uint32(Slot(key))
		if !s.begun || slot < s.low {
			s.low = slot
		}
		s.high = max(s.high, slot)
	} else if sum := murmur3.Sum32(key); s.begun {
		s.divisor = gcd(s.divisor, max(sum, s.low)-min(sum, s.low))
	} else {
		s.low = sum
	}
	s.begun = true
}

// AddAll adds every possible key.
func (s *Span) AddAll() { s.begun, s.low, s.high, s.divisor = true, 0, Slots-1, 1 }

// Together reports whether the keys share one of so many partitions.
func (s *Span) Together(partitions uint32) bool {
	if s.Hash == HashMurmur3 {
		return s.divisor%partitions == 0
	}
	return PartitionOfSlot(uint16(s.low), partitions) == PartitionOfSlot(uint16(s.high), partitions)
}

func (s *Span) inseparable() bool {
	return s.divisor == 0 && (s.Hash == HashMurmur3 || s.low == s.high)
}

// Spans remembers which growths would separate keys that a command has used together in one partition. It serves one
// number of partitions. The zero value is ready, and any goroutine may call its methods.
type Spans struct {
	adding sync.Mutex
	// harmless has for each command the numbers of partitions that keep its keys together. It lacks a command if all
	// do. Readers take no lock: the map and its lists are replaced, which is rare because the lists only shrink.
	harmless atomic.Pointer[map[string][]uint32]
}

// mostSpanPartitions is at least the largest number of partitions in a namespace.
const mostSpanPartitions = 1024

func (s *Spans) load() map[string][]uint32 {
	if all := s.harmless.Load(); all != nil {
		return *all
	}
	return nil
}

// AlwaysBroken reports whether every growth breaks a command. Its further keys need no hashing then.
func (s *Spans) AlwaysBroken(command string) bool {
	counts, seen := s.load()[command]
	return seen && len(counts) == 0
}

// Note records the keys of one call in a namespace of so many partitions. It ignores keys that span them already.
func (s *Spans) Note(command string, keys Span, partitions uint32) {
	if keys.inseparable() || !keys.Together(partitions) {
		return
	}
	separates := func(count uint32) bool { return !keys.Together(count) }
	if counts, seen := s.load()[command]; seen && !slices.ContainsFunc(counts, separates) {
		return
	}
	s.adding.Lock()
	defer s.adding.Unlock()
	all := map[string][]uint32{}
	maps.Copy(all, s.load())
	counts, seen := all[command]
	for count := 2 * partitions; !seen && count <= mostSpanPartitions; count += partitions {
		counts = append(counts, count)
	}
	all[command] = slices.DeleteFunc(slices.Clone(counts), separates)
	s.harmless.Store(&all)
}

// BrokenBy returns the commands that a growth to so many partitions breaks, in no order.
func (s *Spans) BrokenBy(partitions uint32) (commands []string) {
	for command, counts := range s.load() {
		if !slices.Contains(counts, partitions) {
			commands = append(commands, command)
		}
	}
	return commands
}
