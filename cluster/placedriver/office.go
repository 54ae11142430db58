package placedriver

import (
	"context"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

const (
	// farewell bounds the time for telling the metadata store that a candidacy ends.
	farewell = 3 * time.Second
	// resignAfter is how long the elected driver may be cut off from the nodes. The lease of a dead node ends sooner.
	resignAfter = 20 * time.Second
)

// campaign takes part in elections until ctx ends. A driver that has resigned lets the others go first.
func (d *Driver) campaign(ctx context.Context, candidacy meta.Candidacy) (err error) {
	for err == nil {
		d.serveTerms(ctx, candidacy)
		bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewell)
		if err := candidacy.Close(bye); err != nil {
			d.opts.Logger.Warn("another placement driver can take over only when this one's lease has ended", "err", err)
		}
		if cancel(); wait.For(ctx, d.opts.Interval) != nil {
			return nil
		}
		candidacy, err = d.opts.Drivers.Stand(d.opts.Self)
	}
	return err
}

// serveTerms leads whenever this driver is elected, until it resigns or ctx ends.
func (d *Driver) serveTerms(ctx context.Context, candidacy meta.Candidacy) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, resign := context.WithCancel(ctx)
	watching.Go(func() {
		defer resign()
		d.awaitIsolation(ctx)
	})
	for {
		select {
		case <-ctx.Done():
			return
		case office := <-candidacy.Elected():
			d.lead(ctx, office)
		}
	}
}

// awaitIsolation returns when this driver has led for resignAfter although it should yield, or when ctx ends.
func (d *Driver) awaitIsolation(ctx context.Context) {
	for well := time.Now(); wait.For(ctx, time.Second) == nil; {
		if d.leading.Load() == nil || !d.shouldYield(d.survey.last.Load()) {
			well = time.Now()
		} else if time.Since(well) >= resignAfter {
			d.opts.Logger.Warn("this placement driver resigns: most live data nodes don't answer it")
			return
		}
	}
}

// shouldYield reports whether this driver seems to be cut off from the nodes, and there is another one.
func (d *Driver) shouldYield(s *survey) bool {
	return s.mostlySilent() && len(d.opts.Drivers.View().Drivers) > 1
}

func (s *survey) mostlySilent() bool { return 2*len(s.silent) > len(s.view.LiveNodes()) }

// lead plans and carries out steps until the office or ctx ends.
func (d *Driver) lead(ctx context.Context, office meta.Office) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-office.Lost():
			cancel()
		case <-ctx.Done():
		}
	}()
	l, err := newLeader(ctx, d, office)
	if err != nil {
		d.opts.Logger.Error("this placement driver can't continue the work of its predecessor", "err", err)
		<-ctx.Done()
		return
	}
	d.leading.Store(l)
	defer d.leading.Store(nil)
	if d.opts.LearnerRole != "" {
		l.runLearners()
		return
	}
	l.run()
}
