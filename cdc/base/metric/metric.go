// Package metric exports figures to Prometheus at the moment of a scrape, so that they cost nothing
// between scrapes.
package metric

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Desc describes the metric zankv_<name>.
func Desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("zankv_"+name, help, labels, nil)
}

// Scrape takes the metrics of one scrape.
type Scrape chan<- prometheus.Metric

// Gauge exports a value that may rise and fall. It panics unless there is a value for each of d's labels.
func (s Scrape) Gauge(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

// Counter is like Gauge, for a value that only rises.
func (s Scrape) Counter(d *prometheus.Desc, v uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

// Latencies is a distribution of durations.
type Latencies interface {
	Buckets() (count uint64, upTo map[float64]uint64)
	Total() time.Duration
}

// Histogram is like Gauge, for a distribution.
func (s Scrape) Histogram(d *prometheus.Desc, l Latencies, labels ...string) {
	count, upTo := l.Buckets()
	s <- prometheus.MustNewConstHistogram(d, count, l.Total().Seconds(), upTo, labels...)
}

// Bool returns 1 for true and 0 for false.
func Bool(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Collectors is a prometheus.Collector that calls its functions in order.
type Collectors []func(Scrape)

// Describe describes nothing, so that Prometheus accepts a set of metrics that changes with the partitions.
func (Collectors) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collectors) Collect(out chan<- prometheus.Metric) {
	for _, collect := range c {
		collect(out)
	}
}
