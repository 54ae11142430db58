package auth

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
)

// A changefeed makes the process that runs it read files and variables, and reach other hosts. So only
// the operator defines those that nodes run. A syncer defines and sees those that syncers run.

// isLink reports whether a changefeed carries changes between clusters, and nodes only store it.
func isLink(s changefeed.Spec) bool {
	scheme, _, _ := strings.Cut(s.SinkURI, "://")
	return s.Runner == changefeed.RunBySyncer && s.Archive == "" &&
		(scheme == "zankv" || scheme == changefeed.ToKafka || scheme == changefeed.FromKafka)
}

// isForSyncers is false for a message that changes or claims a changefeed that is no link, or won't be one.
func (g *Guard) isForSyncers(m any) bool {
	switch m := m.(type) {
	case *adminpb.CreateRequest:
		s := m.GetSpec()
		return isLink(changefeed.Spec{SinkURI: s.GetSinkUri(), Runner: s.GetRunner(), Archive: s.GetArchive()})
	case *adminpb.UpdateRequest:
		was := g.definitionOf(m.GetId())
		next := was
		given := map[*string]*string{&next.SinkURI: m.SinkUri, &next.Runner: m.Runner, &next.Archive: m.Archive}
		for field, value := range given {
			if value != nil {
				*field = *value
			}
		}
		return isLink(was) && isLink(next)
	case *adminpb.PauseRequest:
		return isLink(g.definitionOf(m.GetId()))
	case *adminpb.ResumeRequest:
		return isLink(g.definitionOf(m.GetId()))
	case *remotepb.ClientMessage:
		switch what := m.GetRequest().GetWhat().(type) {
		case nil, *remotepb.Request_Save, *remotepb.Request_Release: // about claims that it has
			return true
		case *remotepb.Request_Claim:
			s := g.definitionOf(what.Claim.GetChangefeed())
			return s.ID == "" || isLink(s) // it may just have been removed
		}
		return false // syncers define through the service Changefeeds
	}
	return true
}

// definitionOf returns a changefeed's definition, or the zero Spec.
func (g *Guard) definitionOf(id string) changefeed.Spec {
	if r := g.o.Registry; r != nil {
		if f := r.View().Feeds[id]; f != nil {
			return f.Spec
		}
	}
	return changefeed.Spec{}
}

// subjectOf returns the definition that a request of a session brings or is about, or the zero Spec.
func (g *Guard) subjectOf(req *remotepb.Request) (s changefeed.Spec) {
	switch what := req.GetWhat().(type) {
	case *remotepb.Request_Create:
		_ = json.Unmarshal(what.Create, &s) // the registry refuses what isn't a definition
	case *remotepb.Request_Update:
		_ = json.Unmarshal(what.Update, &s)
	case *remotepb.Request_Remove:
		s = g.definitionOf(what.Remove)
	case *remotepb.Request_Claim:
		s = g.definitionOf(what.Claim.GetChangefeed())
	case *remotepb.Request_SetProgress:
		s = g.definitionOf(what.SetProgress.GetChangefeed())
	}
	return s
}

// keepVisible removes from a list the changefeeds of namespaces that the caller may not use.
func (c *grpcCall) keepVisible(list *adminpb.ListResponse) {
	if !c.caller.Has(access.Operate) {
		list.Changefeeds = slices.DeleteFunc(list.Changefeeds, func(f *adminpb.Changefeed) bool {
			return c.mayUse(f.GetSpec().GetNamespace()) != nil
		})
	}
}

// MayUse checks a running gRPC call against a namespace. Its changefeed may have been unknown when it was admitted.
func (g *Guard) MayUse(ctx context.Context, namespace string) error {
	method, _ := grpc.Method(ctx)
	call, err := g.beginCall(ctx, method)
	if err != nil {
		return err
	}
	return call.mayUse(namespace)
}

// IsOperator reports whether a gRPC call comes from the operator.
func (g *Guard) IsOperator(ctx context.Context) bool { return g.Rules.OfCall(ctx).Has(access.Operate) }

// Sessions returns the registry for processes outside the cluster.
func (g *Guard) Sessions(r changefeed.Registry) changefeed.Registry { return sessionRegistry{r, g} }

// sessionRegistry is the registry behind the sessions of processes outside the cluster. Its methods get
// a session's context.
type sessionRegistry struct {
	changefeed.Registry
	guard *Guard
}

// Watch shows a syncer only links. Other definitions have secrets: a webhook's path, the key of masks.
func (r sessionRegistry) Watch(ctx context.Context) <-chan *changefeed.View {
	all := r.Registry.Watch(ctx)
	if r.guard.IsOperator(ctx) {
		return all
	}
	links := make(chan *changefeed.View, 1)
	go func() { // ends with all, which ends with the session
		defer close(links)
		for v := range all {
			shown := &changefeed.View{Revision: v.Revision, Feeds: maps.Clone(v.Feeds)}
			maps.DeleteFunc(shown.Feeds, func(_ string, f *changefeed.Feed) bool { return !isLink(f.Spec) })
			select {
			case <-links: // the reader gets the latest view
			default:
			}
			links <- shown
		}
	}()
	return links
}

// Create implements changefeed.Registry.
func (r sessionRegistry) Create(ctx context.Context, s changefeed.Spec) error {
	return r.record(ctx, "Create", s, r.Registry.Create(ctx, s))
}

// Update implements changefeed.Registry.
func (r sessionRegistry) Update(ctx context.Context, s changefeed.Spec) (changefeed.Spec, error) {
	next, err := r.Registry.Update(ctx, s)
	return next, r.record(ctx, "Update", s, err)
}

// Remove implements changefeed.Registry.
func (r sessionRegistry) Remove(ctx context.Context, id string) error {
	return r.record(ctx, "Remove", changefeed.Spec{ID: id}, r.Registry.Remove(ctx, id))
}

// SetProgress implements changefeed.Registry.
func (r sessionRegistry) SetProgress(ctx context.Context, id string, partition uint32, p changefeed.Progress) error {
	return r.record(ctx, "SetProgress", changefeed.Spec{ID: id}, r.Registry.SetProgress(ctx, id, partition, p))
}

// record writes a change to the audit log, and returns its error.
func (r sessionRegistry) record(ctx context.Context, what string, s changefeed.Spec, err error) error {
	c := r.guard.Rules.OfCall(ctx)
	e := audit.Entry{Who: c.Who, From: c.From, What: "Registry/" + what, Details: map[string]string{"id": s.ID}}
	if s.SinkURI != "" {
		e.Details["sink_uri"] = s.SinkURI
	}
	if err != nil {
		e.Error = err.Error()
	}
	r.guard.o.Audit.Record(e)
	return err
}
