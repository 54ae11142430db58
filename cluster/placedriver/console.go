package placedriver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/placedriver/console"
)

func (d *Driver) newConsole() *console.Console {
	o := &d.opts
	return console.New(console.Options{
		Driver: forConsole{d}, Meta: o.Meta, ClusterID: o.ClusterID, Version: o.Self.Version, Address: o.Self.ID,
		HTTP: d.client.http, Dial: o.Dial, Token: o.OperatorToken, SampleEvery: o.SampleEvery, Logger: o.Logger,
		Doctor: o.Doctor, DialPeer: direct.Dial(d.gate.DialAny(nil)),
	})
}

// forConsole implements console.Driver.
type forConsole struct{ d *Driver }

// Cluster implements console.Driver.
func (f forConsole) Cluster(ctx context.Context) (*console.Cluster, error) {
	f.d.survey.renewSizes(ctx)
	now, err := f.d.verdict(ctx)
	if err != nil {
		return nil, err
	}
	steps, err := f.d.shownSteps()
	if err != nil {
		return nil, err
	}
	h := now.health()
	c := &console.Cluster{Verdict: h.Verdict}
	for _, n := range h.Nodes {
		c.Nodes = append(c.Nodes, console.Node{
			ID: n.ID, Address: n.Address, DC: n.DC, Rack: n.Rack, Version: n.Version, State: n.State,
			Replicas: n.Replicas, Leaders: n.Leaders, Disk: n.Disk, Free: n.Free,
			RoundTrips: cmp.Or(now.sizes[n.ID], new(nodeSizes)).roundTrips,
		})
	}
	for i := range h.Partitions {
		if p := consolePartition(&h.Partitions[i]); !now.view.Namespaces[p.ID.Namespace].Deleted() {
			p.Closed = now.stored(p.ID).closed
			c.Partitions = append(c.Partitions, p)
		}
	}
	for i := range steps {
		c.Steps = append(c.Steps, consoleStep(&steps[i]))
	}
	for i := range h.Namespaces {
		if ns := &h.Namespaces[i]; ns.Growth != nil {
			c.Steps = append(c.Steps, consoleGrowth(ns))
		}
	}
	return c, nil
}

func consoleGrowth(ns *NamespaceHealth) console.Step {
	s := ns.Growth
	shown := console.Step{
		Partition: ns.Name, Kind: "grow", Reason: fmt.Sprintf("from %d to %d partitions", ns.Partitions, s.To),
		Began: s.Began, Doing: "copies", Bytes: s.Bytes, Copied: int64(float64(s.Bytes) * s.Progress),
		Remaining: float64(s.Remaining),
	}
	if len(s.Obstacles) > 0 {
		shown.Error = s.Obstacles[0].Reason + ": " + s.Obstacles[0].Remedy
	}
	return shown
}

func consolePartition(p *PartitionHealth) console.Partition {
	id, _ := meta.ParsePartitionID(p.Name) // health has formatted it
	shown := console.Partition{ID: id, Leader: p.Leader, Quorum: p.Quorum, Bytes: p.Bytes}
	for _, r := range p.Replicas {
		shown.Replicas = append(shown.Replicas, console.Replica(r))
	}
	if p.Finding != nil {
		shown.Problem = p.Text
	}
	return shown
}

func consoleStep(s *ShownStep) console.Step {
	shown := console.Step{
		Partition: s.Partition, Kind: s.Kind, Reason: s.Reason, From: s.From, To: s.To, Began: s.Began,
		Doing: s.Doing, Error: s.Error, Bytes: s.Bytes, Copied: -1, Remaining: -1,
	}
	if s.Left != nil {
		shown.Copied, shown.Remaining = max(s.Bytes-*s.Left, 0), float64(*s.Remaining)
	}
	return shown
}

// withToken returns the request as that of the operator, if a browser's login has the token. A browser has
// no other way to send it. The API doesn't take that login, because browsers add it to requests of any page.
func (f forConsole) withToken(r *http.Request) *http.Request {
	user, token, _ := r.BasicAuth()
	if user != console.OperatorUser {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	return r.WithContext(access.NewContext(r.Context(), f.d.rules.SenderOf(r)))
}

// MayRead implements console.Driver.
func (f forConsole) MayRead(r *http.Request, namespace string) error {
	view := f.d.opts.Meta.View()
	ns := view.Namespaces[namespace]
	if ns == nil || ns.Deleted() {
		return fmt.Errorf("there is no namespace %.40q", namespace)
	}
	err := f.d.rules.MayRead(f.d.opts.Self.BroadcastAddr, f.withToken(r), guarded(view, ns))
	if errors.Is(err, access.ErrPassword) {
		return access.ErrPassword // without the advice for curl
	}
	return err
}

// Tables implements console.Driver.
func (f forConsole) Tables(r *http.Request, namespace string) (*tablestats.Report, error) {
	r = f.withToken(r)
	r = r.Clone(r.Context())
	r.Form, r.URL.RawQuery = nil, url.Values{"namespace": {namespace}, "limit": {"10000"}}.Encode()
	answer, err := f.d.countTables(r)
	return answer.Report, err
}
