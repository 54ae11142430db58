package faults

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

// sign is a place where an operator looks for findings.
type sign struct {
	name string
	// read returns the findings, and whether the sign calls the cluster healthy.
	read func() (found []health.Finding, healthy bool, err error)
}

// signs returns the nodes' /health, the metric of the alert rules, doctor, and ctl health if the
// driver runs.
func (c *Cluster) signs() []sign {
	all := []sign{{"/health", c.readNodes}, {"the metrics", c.readMetrics}, {"doctor", c.readDoctor}}
	if c.Driver.Running() {
		all = append(all, sign{"ctl health", c.readDriver})
	}
	return all
}

// Red waits until each sign has shown a finding with this code. If the finding is serious, the sign
// must not call the cluster healthy. The fault has to last until the driver's next look, which may
// take 5 s.
func (c *Cluster) Red(code health.Code) {
	c.T.Helper()
	left := c.signs()
	c.Await("the finding "+string(code), func() error {
		for ; len(left) > 0; left = left[1:] {
			found, healthy, err := left[0].read()
			i := slices.IndexFunc(found, func(f health.Finding) bool { return f.Code == code })
			if i < 0 {
				return errors.Join(fmt.Errorf("%s: the findings are %+v", left[0].name, found), err)
			}
			if healthy && found[i].Serious() {
				c.T.Errorf("%s calls the cluster healthy, with %+v", left[0].name, found[i])
			}
		}
		return nil
	})
}

// Green waits until no sign has a finding, and the driver calls the cluster stable.
func (c *Cluster) Green() {
	c.T.Helper()
	c.Await("green signs", c.green)
}

func (c *Cluster) green() error {
	for _, s := range c.signs() {
		if found, healthy, err := s.read(); err != nil || !healthy || len(found) > 0 {
			return errors.Join(fmt.Errorf("%s: healthy: %t, findings: %+v", s.name, healthy, found), err)
		}
	}
	if !c.Driver.Running() {
		return nil
	}
	if h, err := c.Driver.Health(); err != nil || !h.Stable {
		return errors.Join(fmt.Errorf("the driver doesn't call the cluster stable: %+v", h), err)
	}
	return nil
}

// Health returns the driver's answer to GET /cluster/health.
func (d *Driver) Health() (h placedriver.Health, err error) {
	err = d.Call(http.MethodGet, "/cluster/health", &h)
	return h, err
}

// reachable returns the nodes that an operator can ask.
func (c *Cluster) reachable() []*Node {
	return slices.DeleteFunc(c.Running(), func(n *Node) bool { return n.isolated })
}

func (c *Cluster) readNodes() (found []health.Finding, healthy bool, err error) {
	healthy = true
	for _, n := range c.reachable() {
		var report health.Report
		// A node that isn't ready answers 503, with a report.
		err = errors.Join(err, n.Call(http.MethodGet, "/health", &report))
		found, healthy = append(found, report.Findings...), healthy && report.Healthy()
	}
	return found, healthy, err
}

var findingSeries = regexp.MustCompile(`(?m)^zankv_health_finding\{code="([^"]+)",.*severity="([^"]+)"\} 1$`)

func (c *Cluster) readMetrics() (found []health.Finding, healthy bool, err error) {
	for _, n := range c.reachable() {
		var page string
		err = errors.Join(err, n.Call(http.MethodGet, "/metrics", &page))
		for _, m := range findingSeries.FindAllStringSubmatch(page, -1) {
			found = append(found, health.Finding{Code: health.Code(m[1]), Severity: health.Severity(m[2])})
		}
	}
	return found, len(found) == 0, err
}

func (c *Cluster) readDoctor() (found []health.Finding, healthy bool, err error) {
	var addresses []string
	for _, n := range c.reachable() {
		addresses = append(addresses, n.GRPCAddress())
	}
	nodes := client.DialThrough(c.Host.Dial, addresses)
	defer nodes.Close()
	var report doctor.Report
	err = report.Cluster(c.T.Context(), nodes, nil)
	for _, f := range report.Findings {
		found = append(found, health.Finding{
			Code: health.Code(f.Code), Severity: f.Severity, Fails: !f.Note, Node: f.Node, Reason: f.Reason,
		})
	}
	return found, report.Well, err
}

func (c *Cluster) readDriver() (found []health.Finding, healthy bool, err error) {
	h, err := c.Driver.Health()
	if err != nil {
		return nil, false, err
	}
	return h.Verdict.Findings, h.Verdict.Healthy(), nil
}
