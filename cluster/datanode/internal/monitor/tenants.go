package monitor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/resp"
)

var (
	clientsLimit   = metric.Desc("clients_limit", "The most client connections that the node takes")
	clientsDropped = metric.Desc("clients_dropped_total", "Connections closed for lack of memory")
	tenantClients  = metric.Desc("namespace_clients", "Client connections", "namespace")
	tenantCommands = metric.Desc("namespace_commands_total", "Commands received", "namespace")
	tenantErrors   = metric.Desc("namespace_errors_total", "Error replies", "namespace")
	tenantLatency  = metric.Desc("namespace_command_duration_seconds",
		"Time from a command's arrival to its reply", "namespace")
	tenantRefusals = metric.Desc("refusals_total", "Connections and commands refused at a limit", "namespace", "limit")
)

func collectTenants(front *resp.Server, out metric.Scrape) {
	all, limit := front.Tenants()
	out.Gauge(clientsLimit, float64(limit))
	for _, t := range all {
		out.Gauge(tenantClients, float64(t.Clients), t.Name)
		out.Counter(tenantCommands, t.Commands, t.Name)
		out.Counter(tenantErrors, t.Errors, t.Name)
		l := t.Latency
		out <- prometheus.MustNewConstHistogram(tenantLatency, l.Count, l.Total.Seconds(), l.Below, t.Name)
		for _, limit := range resp.Limits() { // with the zeros, a rate shows the first refusal too
			out.Counter(tenantRefusals, t.Refusals[limit].Count, t.Name, string(limit))
		}
	}
}

func lookAtTenants(front *resp.Server, p *health.Picture) {
	var all []resp.Tenant
	all, p.MaxClients = front.Tenants()
	for _, t := range all {
		refused := map[string]time.Time{}
		for limit, r := range t.Refusals {
			refused[string(limit)] = r.Last
		}
		p.Tenants = append(p.Tenants,
			health.Tenant{Namespace: t.Name, Clients: t.Clients, MaxClients: t.MaxClients, Refused: refused})
	}
}
