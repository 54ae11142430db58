package console

import (
	"maps"
	"math"
	"slices"

	dto "github.com/prometheus/client_model/go"

	"github.com/zankv/zankv/cluster/meta"
)

// use has the figures of a namespace's clients: counters in a reading, and rates in a sum over the nodes.
type use struct {
	clients, commands, errors float64
	below                     map[float64]float64
}

type uses map[string]*use

func (all uses) of(namespace string) *use {
	if all[namespace] == nil {
		all[namespace] = &use{below: map[float64]float64{}}
	}
	return all[namespace]
}

func parseUses(families map[string]*dto.MetricFamily) uses {
	all := uses{}
	each := func(name string, take func(*use, *dto.Metric)) {
		for _, m := range families["zankv_namespace_"+name].GetMetric() {
			if labels := m.GetLabel(); len(labels) == 1 && labels[0].GetValue() != "" {
				take(all.of(labels[0].GetValue()), m)
			}
		}
	}
	each("clients", func(u *use, m *dto.Metric) { u.clients = m.GetGauge().GetValue() })
	each("commands_total", func(u *use, m *dto.Metric) { u.commands = m.GetCounter().GetValue() })
	each("errors_total", func(u *use, m *dto.Metric) { u.errors = m.GetCounter().GetValue() })
	each("command_duration_seconds", func(u *use, m *dto.Metric) {
		for _, b := range m.GetHistogram().GetBucket() {
			u.below[b.GetUpperBound()] = float64(b.GetCumulativeCount())
		}
	})
	return all
}

// tenant is a row of the overview's table of clients.
type tenant struct {
	Name                          string
	Clients                       int
	Commands, Errors, Median, P99 string
}

// tenantsOf derives the rows from two readings of the nodes.
func tenantsOf(before, now map[meta.NodeID]reading) (rows []tenant) {
	sums := uses{}
	for id, r := range now {
		for name, u := range r.uses {
			sum, was := sums.of(name), before[id].uses[name]
			if sum.clients += u.clients; was == nil || u.commands < was.commands {
				continue
			}
			passed := r.at.Sub(before[id].at).Seconds()
			sum.commands += (u.commands - was.commands) / passed
			sum.errors += max(u.errors-was.errors, 0) / passed
			for bound, n := range u.below {
				sum.below[bound] += max(n-was.below[bound], 0)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		u := sums[name]
		row := tenant{name, int(u.clients), rate(u.commands), rate(u.errors), "–", "–"}
		if u.below[math.Inf(1)] > 0 {
			row.Median, row.P99 = seconds(quantile(u.below, 0.5)), seconds(quantile(u.below, 0.99))
		}
		rows = append(rows, row)
	}
	return rows
}
