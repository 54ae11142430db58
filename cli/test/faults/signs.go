package faults

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/zankv/zankv/cluster/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

// Red waits until a running node reports a finding with this code.
func (c *Cluster) Red(code health.Code) {
	c.T.Helper()
	c.Await("the finding "+string(code), func() error {
		var all []health.Finding
		for _, n := range c.Running() {
			var report health.Report
			_ = n.Call(http.MethodGet, "/health", &report) // a node that isn't ready answers 503, with a report
			all = append(all, report.Findings...)
		}
		if !slices.ContainsFunc(all, func(f health.Finding) bool { return f.Code == code }) {
			return fmt.Errorf("the findings are %+v", all)
		}
		return nil
	})
}

// Green waits until no running node has a finding, and the driver calls the cluster stable.
func (c *Cluster) Green() {
	c.T.Helper()
	c.Await("green signs", c.green)
}

func (c *Cluster) green() error {
	for _, n := range c.Running() {
		var report health.Report
		if err := n.Call(http.MethodGet, "/health", &report); err != nil || len(report.Findings) > 0 {
			return fmt.Errorf("%s: %+v, %v", n, report.Findings, err)
		}
	}
	if !c.Driver.Running() {
		return nil
	}
	var h placedriver.Health
	if err := c.Driver.Call(http.MethodGet, "/cluster/health", &h); err != nil || !h.Stable {
		return fmt.Errorf("the driver: %+v, %v", h, err)
	}
	return nil
}
