package georep

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Users is the part of auth.Users that Profiles needs.
type Users interface {
	Refusal() error
	AwaitSettings(ctx context.Context, ns *meta.Namespace) error
}

// Profiles implements serve.Profiles.
type Profiles struct {
	ClusterID string
	Table     *replicas.Table
	Meta      meta.Store
	Registry  changefeed.Registry // nil if the node has no changefeeds
	Roles     *Roles
	Users     Users
	Logger    *slog.Logger
}

func (p *Profiles) home(namespace string) (*meta.Namespace, error) {
	switch ns, view := p.Table.Lookup(namespace), p.Meta.View(); {
	case ns == nil && (view.Revision == 0 || view.Namespaces[namespace] != nil):
		return nil, problem.New(problem.Overload, "replay: this node hasn't opened namespace %.80q yet", namespace)
	case ns == nil:
		return nil, problem.New(problem.Unknown, "replay: cluster %s has no namespace %.80q", p.ClusterID, namespace)
	case ns.Meta.Database != 0:
		return nil, problem.New(problem.Invalid, "replay: %s is a database, and has its namespace's profile", namespace)
	default:
		return &ns.Meta, nil
	}
}

// Describe implements serve.Profiles.
func (p *Profiles) Describe(namespace string) (*profile.Profile, error) {
	ns, err := p.home(namespace)
	if err != nil {
		return nil, err
	}
	var feeds []changefeed.Spec
	if p.Registry != nil {
		view := p.Registry.View()
		if view.Revision == 0 {
			return nil, problem.New(problem.Refused,
				"replay: this node hasn't reached etcd yet, and knows no changefeeds")
		}
		for _, f := range view.Feeds {
			feeds = append(feeds, f.Spec)
		}
	}
	return profile.Of(p.ClusterID, ns, feeds), nil
}

// Merge implements serve.Profiles.
func (p *Profiles) Merge(ctx context.Context, namespace string, open bool, theirs *profile.Profile) error {
	known, err := p.home(namespace)
	if err != nil {
		return err
	}
	if err := p.merge(ctx, known, open, theirs); err != nil {
		return problem.New(problem.Refused, "replay: cluster %s can't take the users and settings of %s: %v",
			p.ClusterID, theirs.Cluster, err)
	}
	return nil
}

// merge changes the databases first. The namespace has the times, so a merge that breaks off is repeated.
func (p *Profiles) merge(ctx context.Context, known *meta.Namespace, open bool, theirs *profile.Profile) error {
	versions, err := p.versions(known, open, theirs)
	if err != nil {
		return err
	}
	for number := 1; number < database.Count && len(versions) > 0; number++ {
		_, err := p.Meta.Update(ctx, database.Name(known.Name, number), func(db *meta.Namespace) error {
			if db.Database != number {
				return nil
			}
			return db.TakeShared(versions)
		})
		if err != nil && !errors.Is(err, meta.ErrNotFound) {
			return err
		}
	}
	stored, err := p.Meta.Update(ctx, known.Name, func(ns *meta.Namespace) (err error) {
		if _, behind := meta.NewestSettings(ns, known); behind || ns.MagicCode != known.MagicCode {
			return fmt.Errorf("etcd and this node disagree about namespace %s", ns.Name)
		}
		if versions, err = p.versions(ns, open, theirs); err != nil {
			return err
		}
		return ns.TakeShared(versions)
	})
	if err != nil {
		return err
	}
	if len(versions) > 0 {
		p.Logger.Info("users or settings were taken from another cluster",
			"namespace", known.Name, "cluster", theirs.Cluster, "changes", len(versions))
	}
	return p.Users.AwaitSettings(ctx, &stored)
}

// versions returns the settings that a namespace has to take. It fails unless all nodes can apply them.
func (p *Profiles) versions(ns *meta.Namespace, open bool, theirs *profile.Profile,
) (map[string]meta.SharedVersion, error) {
	versions, err := profile.Versions(ns, open, theirs)
	switch {
	case err != nil || len(versions) == 0:
		return nil, err
	case versions[meta.SharedPassword].Content != "" && ns.EventFormat < admin.HashedFormat:
		return nil, errors.New("it stores no hashed passwords yet: run placedriver ctl upgrade formats")
	}
	return versions, p.Users.Refusal()
}

// Yield implements serve.Profiles. Without the format for a record, a cluster follows another one only if its
// link or its settings ask for that.
func (p *Profiles) Yield(ctx context.Context, namespace string, theirs *profile.Profile) error {
	ns, err := p.home(namespace)
	if err != nil || !theirs.Carried && ns.SentinelPeers == "" && ns.EventFormat < event.SwitchFormat {
		return err
	}
	if err := p.Roles.Yield(ctx, namespace, theirs.Rank()); err != nil {
		return problem.New(problem.Refused, "replay: cluster %s can't close namespace %s: %v",
			p.ClusterID, namespace, err)
	}
	p.Logger.Info("another cluster is the primary, so the namespace is closed to clients here",
		"namespace", namespace, "cluster", theirs.Cluster, "generation", theirs.Number)
	return nil
}
