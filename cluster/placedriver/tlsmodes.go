package placedriver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// TLSState is the answer to GET and POST /cluster/tls.
type TLSState struct {
	Modes     secure.Modes `json:"modes"`
	Processes []TLSProcess `json:"processes"`
}

// TLSProcess is the state of TLS in a data node that is live or holds replicas, or in a placement driver.
type TLSProcess struct {
	Name    string `json:"name"`    // "node 3" or "driver"
	Address string `json:"address"` // of the HTTP API
	// Older says that it runs a release without TLS.
	Older bool `json:"older_release,omitempty"`
	// Unknown says why it couldn't be asked. Report is empty then.
	Unknown string `json:"unknown,omitempty"`
	secure.Report
}

func (p *TLSProcess) String() string { return p.Name + " (" + p.Address + ")" }

// showTLS answers GET /cluster/tls.
func (d *Driver) showTLS(r *http.Request) (any, error) { return d.surveyTLS(r.Context()) }

// surveyTLS asks all processes of the cluster.
func (d *Driver) surveyTLS(ctx context.Context) (*TLSState, error) {
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	var all []*TLSProcess
	var asking sync.WaitGroup
	add := func(name string, n *meta.Node, live bool) {
		p := &TLSProcess{Name: name, Address: nodeapi.Address(n)}
		switch all = append(all, p); {
		case n.Security == 0:
			p.Older, p.Unknown = true, "its release "+n.Version+" has no TLS"
		case !live:
			p.Unknown = "it is down"
		default:
			asking.Go(func() { d.askTLS(ctx, n, p) })
		}
	}
	for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
		if n := v.Nodes[id]; n.Live || v.HasReplicas(id) {
			add(fmt.Sprint("node ", id), &n.Node, n.Live)
		}
	}
	all = append(all, &TLSProcess{Name: "driver", Address: d.opts.Self.ID, Report: d.gate.Report()})
	for _, other := range d.opts.Drivers.View().Drivers {
		if other.ID != d.opts.Self.ID {
			at := &meta.Node{BroadcastAddr: other.BroadcastAddr, HTTPPort: other.HTTPPort, Security: meta.SecurityLevel}
			add("driver", at, true) // a driver's registration doesn't tell; its answer does
		}
	}
	asking.Wait()
	s := &TLSState{Modes: d.tlsModes()}
	for _, p := range all {
		s.Processes = append(s.Processes, *p)
	}
	return s, nil
}

func (d *Driver) askTLS(ctx context.Context, n *meta.Node, p *TLSProcess) {
	err := d.client.ask(ctx, n, "/tls", &p.Report)
	if why, ok := errors.AsType[*nodeRefusal](err); ok && why.status == http.StatusNotFound {
		p.Older, p.Unknown = true, "its release has no TLS"
	} else if err != nil {
		p.Report, p.Unknown = secure.Report{}, strings.TrimPrefix(err.Error(), fmt.Sprintf("node %d: ", n.ID))
	}
}

// followWithin is how long a change of the modes waits for all processes to show it.
const followWithin = 5 * time.Second

// setTLS answers POST /cluster/tls. The answer shows the state after the change.
func (l *leader) setTLS(r *http.Request) (any, error) {
	clients, nodes := secure.Mode(r.FormValue("clients")), secure.Mode(r.FormValue("nodes"))
	if clients == "" && nodes == "" {
		return nil, refuse(http.StatusBadRequest, "give a TLS mode in the parameter clients, in nodes, or in both")
	}
	s, err := l.surveyTLS(r.Context())
	if err != nil {
		return nil, err
	}
	want := secure.Modes{
		Clients: cmp.Or(clients, s.Modes.Clients), Nodes: cmp.Or(nodes, s.Modes.Nodes),
		Changed: max(time.Now().UnixNano(), s.Modes.Changed+1),
	}
	if err := want.Validate(); err != nil {
		return nil, err
	}
	if err := s.permits(want, r.FormValue("force") == "true", time.Now()); err != nil {
		return nil, err
	}
	if err := l.office.SetTLS(r.Context(), want); err != nil {
		return nil, err
	}
	behind := func(p TLSProcess) bool { return p.Unknown == "" && p.Modes.Changed < want.Changed }
	end := time.Now().Add(followWithin)
	for err == nil && time.Now().Before(end) && slices.ContainsFunc(s.Processes, behind) {
		if err = wait.For(r.Context(), 100*time.Millisecond); err == nil {
			s, err = l.surveyTLS(r.Context())
		}
	}
	return s, err
}

// mostObstacles bounds the lines of a refusal.
const mostObstacles = 20

// permits returns an error if a change of the modes would cut somebody off. A step back never does.
func (s *TLSState) permits(want secure.Modes, forced bool, now time.Time) error {
	if !want.Clients.Above(s.Modes.Clients) && !want.Nodes.Above(s.Modes.Nodes) {
		return nil
	}
	var older, obstacles []string
	for i := range s.Processes {
		p := &s.Processes[i]
		if p.Older {
			older = append(older, p.String())
		}
		for _, what := range s.obstacles(p, want, now) {
			obstacles = append(obstacles, p.String()+": "+what)
		}
	}
	if len(older) > 0 {
		return refuse(http.StatusConflict, "the TLS modes can't be raised: upgrade %s first", strings.Join(older, ", "))
	}
	if forced || len(obstacles) == 0 {
		return nil
	}
	if more := len(obstacles) - mostObstacles; more > 0 {
		obstacles = append(obstacles[:mostObstacles], fmt.Sprintf("and %d more: see placedriver ctl tls", more))
	}
	return refuse(http.StatusConflict, "this step could cut off nodes or clients; --force makes it anyway:\n  %s",
		strings.Join(obstacles, "\n  "))
}

// obstacles returns what speaks against higher modes at one process.
func (s *TLSState) obstacles(p *TLSProcess, want secure.Modes, now time.Time) (all []string) {
	c := p.Certificate
	switch {
	case p.Unknown != "":
		return []string{"not checked: " + p.Unknown}
	case c == nil:
		return []string{"it has no certificate, and would stop"}
	case now.After(c.Expires) || now.After(c.AuthorityExpires):
		all = append(all, "its certificate or authority has expired")
	}
	if i := slices.IndexFunc(s.Processes, func(other TLSProcess) bool {
		return other.Certificate != nil && !slices.Contains(other.Certificate.Trusted, c.Authority)
	}); i >= 0 {
		all = append(all, s.Processes[i].String()+" doesn't trust its authority")
	}
	if want.Nodes != secure.Accept {
		for _, address := range slices.Sorted(maps.Keys(p.Fallbacks)) {
			all = append(all, "it is connected in clear text (repair that, and restart it): "+p.Fallbacks[address])
		}
	}
	for _, client := range p.Plain {
		if want.Requires(client.Kind) && !s.Modes.Requires(client.Kind) {
			all = append(all, plainObstacle(client, now))
		}
	}
	return all
}

func plainObstacle(c secure.PlainClient, now time.Time) string {
	who := c.Address
	if c.Name != "" {
		who += fmt.Sprintf(" (%q)", c.Name)
	}
	if c.Open > 0 {
		return fmt.Sprintf("%s is connected to %s port %s without TLS", who, c.Kind, c.Port)
	}
	return fmt.Sprintf("%s used %s port %s without TLS; that counts for another %v", who, c.Kind, c.Port,
		max(c.Last.Add(secure.Remembered).Sub(now), time.Second).Round(time.Second))
}
