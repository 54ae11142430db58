package resp

import "time"

// The bounds of Latency.Below are the ends of every fourth bucket between these two: they double from
// 16 µs to 17 s.
const (
	firstBound = 4 * 4
	lastBound  = 4 * 24
)

// Latency is the distribution of one command's times, as the meter takes them.
type Latency struct {
	Count uint64
	Total time.Duration
	// Below has the number of times below each bound. The bounds are in seconds.
	Below map[float64]uint64
}

// Latencies returns the times since the start or the last CONFIG RESETSTAT, by command as in
// Stats.Calls. It leaves out commands that were never timed.
func (s *Server) Latencies() map[string]Latency {
	all := make(map[string]Latency)
	for spec, of := range s.stats.specs {
		if l := of.latency(); l.Count > 0 {
			all[spec.Name] = l
		}
	}
	return all
}

func (s *specStats) latency() Latency {
	counts, total := s.times.counts()
	if total == 0 {
		return Latency{}
	}
	l := Latency{Count: total, Total: time.Duration(s.nanos.Load()), Below: make(map[float64]uint64)}
	sum := uint64(0)
	for i, n := range counts[:lastBound+1] {
		if sum += n; i >= firstBound && i%4 == 0 {
			l.Below[float64(bucketEnd(i))/1e9] = sum
		}
	}
	return l
}
