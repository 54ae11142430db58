package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Application is what a switch knows of the users, settings, changefeeds and groups of its namespaces.
type Application struct {
	// Changefeeds says that the switch has the steps which move them. Moves are those that can move, and
	// Staying describes the Kafka changefeeds that can't.
	Changefeeds bool              `json:"changefeeds,omitempty"`
	Moves       []succession.Move `json:"moves,omitempty"`
	Staying     []string          `json:"staying,omitempty"`
	// Lacks are the differences that remain in To. Unknown describes the namespaces that weren't compared.
	Lacks   []*profile.Lack `json:"lacks,omitempty"`
	Unknown []string        `json:"unknown,omitempty"`
	// Carried are the namespaces whose link carries users and settings.
	Carried []string `json:"carried,omitempty"`
	// Generation is the highest one of all known openings.
	Generation int64 `json:"generation,omitempty"`
}

// profiles are those of a namespace in both clusters. noted is From's as To has it, and may be nil.
type profiles struct {
	namespace       string
	from, to, noted *profile.Profile
}

func (p *profiles) lack() *profile.Lack { return profile.Compare(p.namespace, p.from, p.to, p.noted) }

// add compares a namespace. It refuses changefeeds whose logins only a link has reported.
func (a *Application) add(p *profiles, r *run) error {
	a.Generation = max(a.Generation, p.from.Number, p.to.Number)
	lack := p.lack()
	if a.Changefeeds {
		moves, stays := succession.Plan(p.from, p.to)
		if p.from == p.noted {
			confirmed, others := succession.Confirm(moves, p.to, r.Kafka)
			if len(others) > 0 && !r.Force {
				return failure.New(failure.Refused, "give the changefeed's URI in --kafka; --force leaves it behind",
					"%s", others[0])
			}
			moves, stays = confirmed, append(stays, others...)
		}
		a.Moves = append(a.Moves, moves...)
		for _, s := range stays {
			r.warn("%s", s)
			if s.Kafka {
				a.Staying = append(a.Staying, s.String())
			}
		}
		lack = lack.Without(func(d profile.Difference) bool {
			moving := func(m succession.Move) bool { return m.Spec.ID == d.Name }
			return d.Kind == profile.KindChangefeed && slices.ContainsFunc(moves, moving)
		})
	}
	if lack != nil {
		a.Lacks = append(a.Lacks, lack)
		r.warn("%s. To do: %s", lack, r.link.Addressed(lack.Action))
	}
	return nil
}

// options returns those that commands for the way back need: of a link, and of a switch.
func (a *Application) options() (link, back string) {
	if len(a.Carried) > 0 {
		link = " --settings"
	}
	if a.Changefeeds {
		back = " --changefeeds"
	}
	return link, back
}

// missing describes the differences that --settings or --changefeeds should have ended.
func (a *Application) missing() []string {
	all := slices.Clone(a.Staying)
	for _, l := range a.Lacks {
		if l = l.Undelivered(); l != nil {
			all = append(all, fmt.Sprintf("in %s: %s", l.Namespace, profile.List(l.Differences)))
		}
	}
	return all
}

// checkApplication names what the application would miss in To.
func checkApplication(ctx context.Context, r *run) error {
	top, err := r.To.Topology(ctx, "")
	if err != nil {
		return err
	}
	a := &r.journal.Application
	*a = Application{Changefeeds: r.Changefeeds}
	for _, ns := range client.WithProfiles(top, r.journal.Namespaces) {
		p, err := readProfiles(ctx, r, ns)
		switch {
		case errors.Is(err, profile.ErrOlder) && a.Changefeeds:
			return failure.New(failure.Refused, "upgrade both clusters, or leave --changefeeds out", "%w", err)
		case err != nil && !errors.Is(err, profile.ErrOlder):
			return client.Wrong("the users, settings and changefeeds of "+ns, err)
		case err == nil && p.from != nil:
			if err := a.add(p, r); err != nil {
				return err
			}
			continue
		case err == nil:
			a.Generation = max(a.Generation, p.to.Number)
			err = errors.New("no link has reported any")
		}
		a.Unknown = append(a.Unknown, fmt.Sprintf("the users, settings and changefeeds of %s (%v)", ns, err))
		if r.journal.Kind == kindPlanned || a.Changefeeds { // otherwise the report says so
			r.warn("not compared: %s", a.Unknown[len(a.Unknown)-1])
		}
	}
	return nil
}

// readProfiles leaves from nil if From is dead, and no link has noted its profile.
func readProfiles(ctx context.Context, r *run, namespace string) (p *profiles, err error) {
	p = &profiles{namespace: namespace}
	planned := r.journal.Kind == kindPlanned
	if planned {
		if p.from, _, err = r.From.Profile(namespace).Whole(ctx); err != nil {
			return nil, err
		}
	}
	for began := time.Now(); ; {
		var noted map[string]*profile.Profile
		if p.to, noted, err = r.To.Profile(namespace).Whole(ctx); err != nil {
			return nil, err
		}
		p.noted = noted[r.link.From.ID]
		if p.noted != nil || !planned || len(profile.Differences(p.from, p.to)) == 0 || time.Since(began) > noteWithin {
			break
		}
		if err := wait.For(ctx, slowPoll); err != nil {
			return nil, err
		}
	}
	if !planned {
		p.from = p.noted
	}
	if p.noted == nil || !p.noted.Carried {
		return p, nil
	}
	r.journal.Application.Carried = append(r.journal.Application.Carried, namespace)
	if !planned || r.DryRun {
		return p, nil
	}
	return p, carrySettings(ctx, r, p)
}

// noteWithin is how long a link that has just begun may take to say whether it carries settings.
const noteWithin = 3 * time.Second

// carrySettings does the work of a link with --settings, because no checkpoint tells when that is done. It
// refuses the switch if users or settings still differ.
func carrySettings(ctx context.Context, r *run, p *profiles) error {
	from, to := r.From.Profile(p.namespace), r.To.Profile(p.namespace)
	if err := profile.Carry(ctx, from, to, p.from, p.to); err != nil {
		return r.refuseUnlessForced(failure.New(failure.Refused, "--force switches over anyway", "%w",
			client.Wrong("carrying to "+p.to.Cluster, err)))
	}
	merged, err := to.Profile(ctx)
	if err != nil {
		return err
	}
	merged.Groups, p.to = p.to.Groups, merged
	if l := p.lack().Undelivered(); l != nil {
		return r.refuseUnlessForced(failure.New(failure.Refused,
			r.link.Addressed(l.Action)+". --force switches over anyway", "%s", l))
	}
	return nil
}

// carryLastSettings carries the settings that changed after the check. Without any, it takes one round trip.
func carryLastSettings(ctx context.Context, r *run) error {
	return inParallel(ctx, r.journal.Application.Carried, func(ctx context.Context, ns string) error {
		p := &profiles{namespace: ns, noted: &profile.Profile{Carried: true}}
		from, to := r.From.Profile(ns), r.To.Profile(ns)
		var scripts [2][]string
		err := together(ctx,
			func(ctx context.Context) (err error) { p.from, err = from.Profile(ctx); return err },
			func(ctx context.Context) (err error) { p.to, err = to.Profile(ctx); return err },
			func(ctx context.Context) (err error) { scripts[0], err = from.Scripts(ctx); return err },
			func(ctx context.Context) (err error) { scripts[1], err = to.Scripts(ctx); return err })
		lacking := func(name string) bool { _, found := slices.BinarySearch(scripts[1], name); return !found }
		if err == nil && (p.lack().Undelivered() != nil || slices.ContainsFunc(scripts[0], lacking)) {
			err = carrySettings(ctx, r, p)
		}
		return client.Wrong("the users and settings of "+ns, err)
	})
}
