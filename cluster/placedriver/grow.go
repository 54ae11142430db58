package placedriver

import (
	"context"
	"net/http"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

func (l *leader) newGrower() *growth.Grower {
	return growth.New(growth.Options{
		Meta: l.opts.Meta, Office: l.office, Send: l.client.send, Settled: l.settled, Grown: l.again, Logger: l.opts.Logger,
	})
}

// settled implements growth.Options.Settled.
func (l *leader) settled(p *meta.Placement) bool {
	s := l.situation(l.survey.last.Load().with(l.opts.Meta.View()))
	g := s.groups[p.Partition]
	return g != nil && len(p.Learners[meta.RoleJoining]) == 0 &&
		!slices.ContainsFunc(s.running, func(step placement.Step) bool { return step.Partition == p.Partition }) &&
		!slices.ContainsFunc(p.Nodes, func(id meta.NodeID) bool { return !g.near(p.RaftIDs[id]) })
}

// waitsForGrowth reports whether a step has to wait for a growth. A replica that moves before it is copied again. One
// that moves after it leaves the first state behind, which a changefeed may need.
func waitsForGrowth(s *survey, step *placement.Step) bool {
	optional := step.Kind == placement.Move && step.Cause == placement.Balance
	if g := s.groups[step.Partition]; optional && g != nil && g.keepsStart {
		return true
	}
	order := s.view.Growing(&s.view.Namespaces[step.Partition.Namespace].Namespace)
	return order.Sealing || order.Partitions != 0 && step.Cause == placement.Balance
}

func waitingGrowths(g *growth.Grower, v *meta.View) (all []health.WaitingGrowth) {
	for name, ns := range v.Namespaces {
		if s := g.Status(&ns.Namespace); s != nil && len(s.Obstacles) > 0 {
			first := s.Obstacles[0]
			all = append(all, health.WaitingGrowth{Namespace: name, Reason: first.Reason, Remedy: first.Remedy})
		}
	}
	return all
}

// growNamespace answers POST /cluster/namespace/grow?namespace=NS&partitions=N, with the flags of growth.Order.
// With obstacles, nothing is ordered, and the report has the status 409 unless it is a dry run.
func (l *leader) growNamespace(r *http.Request) (_ any, err error) {
	o := growth.Order{Namespace: r.FormValue("namespace")}
	if o.Partitions, err = intParam(r, "partitions"); err != nil {
		return nil, err
	}
	for name, flag := range map[string]*bool{
		"dry_run": &o.DryRun, "drop_readers": &o.DropReaders, "allow_spanning": &o.AllowSpanning,
		"allow_full_sync": &o.AllowFullSync,
	} {
		if r.Form.Has(name) {
			if *flag, err = boolParam(r, name); err != nil {
				return nil, err
			}
		}
	}
	l.survey.settled(r.Context(), l.survey.fresh(r.Context()))
	report, err := l.grower.Order(r.Context(), o)
	if err != nil || o.DryRun {
		return report, err
	}
	if len(report.Obstacles) > 0 {
		message := "namespace " + o.Namespace + " can't grow: " + report.Obstacles[0].Reason
		return nil, &refusal{status: http.StatusConflict, message: message, body: struct {
			Message string `json:"message"`
			*growth.Report
		}{message, report}}
	}
	l.awaitOrder(r.Context(), o.Namespace, o.Partitions)
	return report, nil
}

// awaitOrder waits until the driver's answers show an order, or its result.
func (l *leader) awaitOrder(ctx context.Context, name string, partitions int) {
	ctx, cancel := context.WithTimeout(ctx, viewWithin)
	defer cancel()
	for v := range l.opts.Meta.Watch(ctx) {
		if ns := v.Namespaces[name]; ns == nil || ns.Growing.Partitions == partitions || len(ns.Partitions) == partitions {
			return
		}
	}
}

// abortGrowth answers DELETE /cluster/namespace/grow?namespace=NS.
func (l *leader) abortGrowth(r *http.Request) (any, error) {
	name := r.FormValue("namespace")
	if err := meta.ValidateNamespaceName(name); err != nil {
		return nil, refuse(http.StatusBadRequest, "parameter namespace: %v", err)
	}
	if err := l.grower.Abort(r.Context(), name); err != nil {
		return nil, err
	}
	l.awaitOrder(r.Context(), name, 0)
	return map[string]string{"namespace": name}, nil
}
