package console

import (
	"context"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

// plotted is the period that the plots cover.
const plotted = time.Hour

// reading is what one node's metrics say at one moment.
type reading struct {
	at       time.Time
	commands float64
	below    map[float64]float64 // commands that took at most so many seconds
	disk     float64             // the used share; NaN if it isn't known
	resident float64             // bytes
	uses     uses
}

// sample is one point of all plots. A figure that isn't known is NaN.
type sample struct {
	at                      time.Time
	throughput, p50, p99    float64
	mostDisk, meanDisk      float64
	mostMemory, meanMemory  float64
	lagIn, lagOut, lagSinks float64
	missing                 []string
	tenants                 []tenant // only the latest sample has them
}

// samples holds those of the last hour, the oldest first.
type samples struct {
	mu     sync.Mutex
	points []sample
}

func (s *samples) add(one sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.points); n > 0 {
		s.points[n-1].tenants = nil
	}
	s.points = append(slices.DeleteFunc(s.points, func(p sample) bool { return one.at.Sub(p.at) > plotted }), one)
}

func (s *samples) all() []sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.points)
}

// sample takes samples until ctx ends.
func (c *Console) sample(ctx context.Context) {
	var before map[meta.NodeID]reading
	for {
		now := map[meta.NodeID]reading{}
		missing := askAll(ctx, c, nil, "/metrics?brief=true", parseReading, func(id meta.NodeID, r reading) { now[id] = r })
		one := sampleOf(before, now)
		m := c.flows(ctx)
		one.lagIn, one.lagOut, one.lagSinks = m.lagIn, m.lagOut, m.lagSinks
		one.at, one.missing = time.Now(), missing
		c.samples.add(one)
		if before = now; wait.For(ctx, c.opts.SampleEvery) != nil {
			return
		}
	}
}

func parseReading(metrics io.Reader) (reading, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(metrics)
	sum := func(name string) (total float64) {
		for _, m := range families[name].GetMetric() {
			total += m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
		return total
	}
	r := reading{
		at: time.Now(), commands: sum("zankv_commands_total"), below: map[float64]float64{},
		disk:     1 - sum("zankv_disk_free_bytes")/sum("zankv_disk_size_bytes"),
		resident: sum("process_resident_memory_bytes"), uses: parseUses(families),
	}
	for _, m := range families["zankv_command_duration_seconds"].GetMetric() {
		for _, b := range m.GetHistogram().GetBucket() {
			r.below[b.GetUpperBound()] += float64(b.GetCumulativeCount())
		}
	}
	return r, err
}

// sampleOf derives the figures of the cluster from two readings of its nodes.
func sampleOf(before, now map[meta.NodeID]reading) sample {
	var rates, disks, residents []float64
	below := map[float64]float64{}
	for id, r := range now {
		if residents = append(residents, r.resident); !math.IsNaN(r.disk) {
			disks = append(disks, r.disk)
		}
		was, known := before[id]
		if !known || r.commands < was.commands { // the node has started, or reset its counters
			continue
		}
		rates = append(rates, (r.commands-was.commands)/r.at.Sub(was.at).Seconds())
		for bound, n := range r.below {
			below[bound] += max(n-was.below[bound], 0)
		}
	}
	s := sample{p50: quantile(below, 0.5), p99: quantile(below, 0.99), tenants: tenantsOf(before, now)}
	s.throughput, _ = sumAndMost(rates)
	s.meanDisk, s.mostDisk = sumAndMost(disks)
	s.meanMemory, s.mostMemory = sumAndMost(residents)
	s.meanDisk, s.meanMemory = s.meanDisk/float64(len(disks)), s.meanMemory/float64(len(residents))
	return s
}

// sumAndMost returns NaN for no values.
func sumAndMost(values []float64) (sum, most float64) {
	if len(values) == 0 {
		return math.NaN(), math.NaN()
	}
	for _, v := range values {
		sum += v
	}
	return sum, slices.Max(values)
}

// quantile interpolates within a bucket of a cumulative histogram. It is NaN for an empty one.
func quantile(below map[float64]float64, q float64) float64 {
	rank := q * below[math.Inf(1)]
	var lower, passed float64
	for _, bound := range slices.Sorted(maps.Keys(below)) {
		switch n := below[bound]; {
		case rank == 0:
		case math.IsInf(bound, 1):
			return lower
		case n >= rank:
			return lower + (bound-lower)*(rank-passed)/(n-passed)
		default:
			lower, passed = bound, n
		}
	}
	return math.NaN()
}
