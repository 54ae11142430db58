package switchover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// checkAll is check, and also refuses libraries and indexes whose difference the switch can't remove.
// So clients aren't shut out in vain.
func checkAll(ctx context.Context, r *Run) (string, error) {
	found, err := check(ctx, r)
	if err != nil || r.Verify == VerifyNone || r.Force { // verifyAll warns
		return found, err
	}
	for _, ns := range r.state.Namespaces {
		from, to, err := r.sides(ctx, ns)
		if err != nil {
			return "", err
		}
		differing, err := diff.Libraries(ctx, from, to, 0)
		if err != nil {
			return "", err
		}
		if len(differing) == 0 {
			continue
		}
		target, err := to.Libraries().ReadAll(ctx)
		if err != nil {
			return "", client.Wrong("cluster "+to.Cluster(), err)
		}
		source, err := from.Libraries().ReadAll(ctx)
		if err != nil {
			return "", client.Wrong("cluster "+from.Cluster(), err)
		}
		var names []string
		for _, l := range differing {
			takes, err := carry.Takes(ctx, target, source, l.Name)
			if err != nil {
				return "", client.Wrong("cluster "+from.Cluster(), err)
			}
			if l.A.Undated || l.B.Undated || !l.Unreplicated() || !takes {
				names = append(names, l.Name)
			}
		}
		if len(names) > 0 {
			return "", r.refuseLibraries(ns, names)
		}
	}
	return found, nil
}

func (r *Run) refuseLibraries(namespace string, names []string) error {
	from, to := r.state.From.Cluster, r.state.To.Cluster
	remedy := "run " + diff.LibraryCommands(names) + " in " + from + " again; while a node runs an earlier release, " +
		"run them in both clusters. "
	if slices.ContainsFunc(names, library.IsIndex) {
		remedy += "Indexes need placedriver ctl upgrade formats in " + to + ". "
	}
	problem := failure.New(failure.Refused, remedy+"--force switches over anyway",
		"namespace %s differs between %s and %s: %s", namespace, from, to, libraries.Named(names))
	if r.Verify == VerifyNone {
		r.warn("%s", problem.Message)
		return nil
	}
	return r.refuseUnlessForced(problem)
}

// verifyAll is verify for keys, libraries of functions, definitions of indexes, users and settings.
func verifyAll(ctx context.Context, r *Run) (string, error) {
	if err := carryLastSettings(ctx, r); err != nil {
		return "", err
	}
	same := true
	for _, ns := range r.state.Namespaces {
		names, err := r.carryLibraries(ctx, ns)
		if err != nil {
			return "", err
		}
		if len(names) == 0 {
			continue
		}
		same = false
		if err := r.refuseLibraries(ns, names); err != nil {
			return "", err
		}
	}
	found, err := verify(ctx, r)
	if err == nil && !same && r.Verify != VerifyNone {
		found = "the clusters differ; continuing because of --force"
	}
	return found, err
}

// carryLibraries does the syncer's work for the libraries of a namespace, because no checkpoint tells
// when that is done. It returns the libraries that still differ.
func (r *Run) carryLibraries(ctx context.Context, namespace string) (names []string, err error) {
	from, to, err := r.sides(ctx, namespace)
	if err != nil {
		return nil, err
	}
	carrier := carry.Carrier{From: from.Libraries(), To: to.Libraries()}
	for {
		again, err := carrier.Round(ctx)
		if err != nil && !errors.Is(err, libraries.ErrOlder) && !errors.Is(err, libraries.ErrNoIndexes) {
			return nil, client.Wrong("replicating libraries to "+to.Cluster(), err)
		}
		if !again {
			break
		}
		if err := wait.For(ctx, poll); err != nil {
			return nil, err
		}
	}
	differing, err := diff.Libraries(ctx, from, to, 0)
	for _, l := range differing {
		names = append(names, l.Name)
	}
	return names, err
}

func (r *Run) sides(ctx context.Context, namespace string) (from, to *contents.Live, err error) {
	if from, err = contents.Open(ctx, r.From, namespace); err == nil {
		to, err = contents.Open(ctx, r.To, namespace)
	}
	return from, to, err
}

// addLibraries adds the changes of libraries that To lacks to a way's lag, as one entry each.
func (r *Run) addLibraries(ctx context.Context, way *Way) error {
	from, to, err := r.sides(ctx, way.Namespace)
	if err != nil {
		return err
	}
	differing, err := diff.Libraries(ctx, from, to, 0)
	for _, l := range differing {
		if !l.Unreplicated() {
			continue
		}
		if way.Entries++; l.Time() != 0 {
			way.Seconds = max(way.Seconds, time.Since(time.Unix(0, l.Time())).Seconds())
		}
	}
	return err
}
