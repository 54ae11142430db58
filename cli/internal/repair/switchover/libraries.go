package switchover

import (
	"context"
	"errors"
	"slices"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// checkLibraries refuses libraries and indexes whose difference the switch can't remove. So clients aren't
// shut out in vain.
func (c *comparison) checkLibraries(ctx context.Context, namespace string) error {
	from, to := c.contents[namespace][0], c.contents[namespace][1]
	differing, err := diff.Libraries(ctx, from, to, 0)
	if err != nil || len(differing) == 0 {
		return err
	}
	target, err := to.Libraries().ReadAll(ctx)
	if err != nil {
		return client.Wrong("cluster "+to.Cluster(), err)
	}
	source, err := from.Libraries().ReadAll(ctx)
	if err != nil {
		return client.Wrong("cluster "+from.Cluster(), err)
	}
	var names []string
	for _, l := range differing {
		takes, err := carry.Takes(ctx, target, source, l.Name)
		if err != nil {
			return client.Wrong("cluster "+from.Cluster(), err)
		}
		if l.A.Undated || l.B.Undated || !l.Unreplicated() || !takes {
			names = append(names, l.Name)
		}
	}
	return c.refuseLibraries(namespace, names)
}

func (c *comparison) refuseLibraries(namespace string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	from, to := c.link.From.ID, c.link.To.ID
	remedy := "run " + diff.LibraryCommands(names) + " in " + from + " again; while a node runs an earlier release, " +
		"run them in both clusters. "
	if slices.ContainsFunc(names, library.IsIndex) {
		remedy += c.link.Addressed("Indexes need placedriver ctl upgrade formats in " + to + ". ")
	}
	problem := failure.New(failure.Refused, remedy+"--force switches over anyway",
		"namespace %s differs between %s and %s: %s", namespace, from, to, libraries.Named(names))
	if c.Verify == VerifyNone {
		c.warn("%s", problem.Message)
		return nil
	}
	return c.differs(problem)
}

// verifyLibraries does the syncer's work for the libraries of a namespace, because no checkpoint tells when
// that is done. It refuses those that still differ.
func (c *comparison) verifyLibraries(ctx context.Context, namespace string) error {
	from, to := c.contents[namespace][0], c.contents[namespace][1]
	differing, err := diff.Libraries(ctx, from, to, 0)
	if err != nil || len(differing) == 0 {
		return err
	}
	carrier := carry.Carrier{From: from.Libraries(), To: to.Libraries()}
	for {
		again, err := carrier.Round(ctx)
		if err != nil && !errors.Is(err, libraries.ErrOlder) && !errors.Is(err, libraries.ErrNoIndexes) {
			return client.Wrong("replicating libraries to "+to.Cluster(), err)
		}
		if !again {
			break
		}
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
	}
	if differing, err = diff.Libraries(ctx, from, to, 0); err != nil {
		return err
	}
	var names []string
	for _, l := range differing {
		names = append(names, l.Name)
	}
	return c.refuseLibraries(namespace, names)
}
