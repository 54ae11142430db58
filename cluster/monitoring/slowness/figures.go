package slowness

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
)

// Broken is the round trip to a node that doesn't answer.
const Broken = math.MaxUint32 * time.Microsecond

// Figures are a node's measurements of the last rounds, with its verdict. They are immutable.
type Figures struct {
	// Sync is the time that a write to the log takes, and Scheduling the time for which a goroutine waits for a CPU.
	Sync, Scheduling time.Duration
	// RoundTrips has those to the nodes that it shares partitions with, by id.
	RoundTrips map[uint64]time.Duration
	Verdict
}

// Verdict is what a node has decided about itself.
type Verdict struct {
	// Slow means that it must not lead. Lags means that its last round was much slower than the others'.
	Slow, Lags bool
	// GaveWay means that it led when it became slow, a moment ago.
	GaveWay bool
	// Spared means that it is Slow for its lines or its load, while its disk and CPU are healthy. It goes on leading
	// the namespaces that name its data centre. Release 1.4.0 ignores the flag, and gives it no leadership.
	Spared bool
}

// RoundTrip returns that to a node, which is Broken if there is no measurement.
func (f *Figures) RoundTrip(to uint64) time.Duration {
	if d, ok := f.RoundTrips[to]; ok {
		return d
	}
	return Broken
}

// Figures travel in this form. Numbers are little-endian, and times are in microseconds. Raft's transport has the
// checksum.
//
//	offset  size
//	0       1     version: 1
//	1       1     flags: 1 Slow, 2 Lags, 4 GaveWay, 8 Spared
//	2       4     Sync
//	6       4     Scheduling
//	10      12    for each round trip: the node's id (8), the time (4)
const version, headBytes, lineBytes = 1, 10, 12

func (v *Verdict) flags() []*bool { return []*bool{&v.Slow, &v.Lags, &v.GaveWay, &v.Spared} }

// Encode returns the bytes that Decode takes.
func (f *Figures) Encode() []byte {
	b := []byte{version, 0}
	for bit, set := range f.flags() {
		if *set {
			b[1] |= 1 << bit
		}
	}
	b = appendTime(appendTime(b, f.Sync), f.Scheduling)
	for id, d := range f.RoundTrips {
		b = appendTime(binary.LittleEndian.AppendUint64(b, id), d)
	}
	return b
}

func appendTime(b []byte, d time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(b, uint32(min(d, Broken).Microseconds()))
}

// Decode returns nil for bytes of another version or size.
func Decode(b []byte) *Figures {
	if len(b) < headBytes || b[0] != version || (len(b)-headBytes)%lineBytes != 0 {
		return nil
	}
	timeAt := func(b []byte) time.Duration { return time.Duration(binary.LittleEndian.Uint32(b)) * time.Microsecond }
	f := &Figures{Sync: timeAt(b[2:]), Scheduling: timeAt(b[6:]), RoundTrips: map[uint64]time.Duration{}}
	for bit, set := range f.flags() {
		*set = b[1]&(1<<bit) != 0
	}
	for line := range slices.Chunk(b[headBytes:], lineBytes) {
		f.RoundTrips[binary.LittleEndian.Uint64(line)] = timeAt(line[8:])
	}
	return f
}

// Series makes a figure of samples. It takes the worst sample of each round, because lost packets show only there,
// and then the median of five rounds. The zero value is ready to use.
type Series struct {
	worst  time.Duration
	rounds [5]time.Duration
}

// Add takes a sample.
func (s *Series) Add(d time.Duration) { s.worst = max(s.worst, d) }

// EndRound returns the figure. excused is the part of the round's samples that a large transfer explains.
func (s *Series) EndRound(excused time.Duration) time.Duration {
	copy(s.rounds[1:], s.rounds[:])
	s.rounds[0], s.worst = max(s.worst-excused, min(s.worst, middle(s.rounds[1:]))), 0
	return middle(s.rounds[:])
}

// middle returns the least time that a majority of some times doesn't exceed.
func middle(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }
