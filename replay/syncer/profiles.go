package syncer

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cluster/peer/profile"
	"github.com/zankv/zankv/replay/viakafka"
)

const (
	// settingsEvery is the pause between two rounds with Options.Settings, and noteEvery the one without.
	settingsEvery = time.Second
	noteEvery     = 10 * time.Second
	// startEvery is the pause before a link's first round, which a switchover may be waiting for. The next
	// quickRounds follow after settingsEvery, because the groups or a topic's profile may come later.
	startEvery  = 100 * time.Millisecond
	quickRounds = 5
	// profileFailures is the number of rounds in a row that may fail before the process warns.
	profileFailures = 3
)

// profiles carries the profile of each namespace. Every process of a link does that, because rounds may overlap.
type profiles struct {
	s        *Syncer
	from, to *client.Client // nil for a topic
}

// run carries the profiles until ctx ends.
func (p *profiles) run(ctx context.Context) {
	o := &p.s.o
	dial := func(nodes []string, options []grpc.DialOption) *client.Client {
		return client.New(client.Options{
			Nodes: nodes, AskWithin: answerWithin / 3, Patience: settingsEvery, GRPC: options,
		})
	}
	if topicOf(o.Source) == "" {
		p.from = dial(o.Source, o.Dial)
		defer p.from.Close()
	}
	if topicOf(o.Target) == "" {
		p.to = dial(o.Target, o.toTarget())
		defer p.to.Close()
	}
	var group sync.WaitGroup
	defer group.Wait()
	stops := map[string]context.CancelFunc{}
	for {
		known := p.s.known()
		for name, stop := range stops {
			if !known[name] {
				stop()
				delete(stops, name)
			}
		}
		for name := range known {
			if stops[name] == nil && p.s.homeOf(name) == name {
				carrying, stop := context.WithCancel(ctx)
				stops[name] = stop
				group.Go(func() { p.carry(carrying, name) })
			}
		}
		pause := o.LookEvery
		if len(stops) == 0 {
			pause = startEvery
		}
		if wait.For(ctx, pause) != nil {
			return
		}
	}
}

// carry makes a namespace's rounds while its changefeed exists and isn't paused.
func (p *profiles) carry(ctx context.Context, namespace string) {
	var group sync.WaitGroup
	defer group.Wait()
	source := &profile.GroupWatch{Namespace: profile.Namespace{Cluster: p.from, Name: namespace}}
	if p.from != nil {
		group.Go(func() { source.Run(ctx) })
	}
	for rounds, failures := 0, 0; wait.For(ctx, p.pause(rounds)) == nil; {
		if f := p.s.registry.View().Feeds[p.s.id(namespace)]; f == nil || f.Spec.Paused {
			continue
		}
		rounds++
		err := p.round(ctx, source)
		if failures++; err == nil {
			failures = 0
		}
		if failures == profileFailures && ctx.Err() == nil {
			p.report(namespace, err)
		}
	}
}

// pause returns the time before the next round, after some.
func (p *profiles) pause(rounds int) time.Duration {
	switch {
	case rounds == 0:
		return startEvery
	case rounds <= quickRounds || p.s.o.Settings:
		return settingsEvery
	}
	return noteEvery
}

func (p *profiles) round(ctx context.Context, source *profile.GroupWatch) error {
	settings := p.s.o.Settings
	c := profile.Carrier{From: source, To: profile.Namespace{Cluster: p.to, Name: source.Name}, Settings: settings}
	switch end := p.s.end.(type) {
	case *producer:
		return end.PublishProfile(ctx, source.Name, source, settings)
	case *consumer:
		published, err := end.Published(source.Name)
		if errors.Is(err, viakafka.ErrNoProfile) && !settings {
			return nil
		}
		if err != nil {
			return err
		}
		if c.From = published; settings && !published.HasSettings() {
			c.Settings = false
			return errors.Join(c.Round(ctx), viakafka.ErrNoSettings)
		}
	}
	return c.Round(ctx)
}

// report logs a failure that lasts. Without Options.Settings the operator hasn't asked for anything.
func (p *profiles) report(namespace string, err error) {
	if p.s.o.Settings {
		p.s.log.Warn("users, settings or scripts aren't replicated; retrying",
			"namespace", namespace, "err", err)
	} else {
		p.s.log.Info("the target isn't told which users, settings and changefeeds it lacks",
			"namespace", namespace, "err", err)
	}
}
