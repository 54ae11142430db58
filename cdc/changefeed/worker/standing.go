package worker

import (
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/changefeed"
)

// Times after which a partition counts as abandoned.
const (
	// unownedFor is how long a partition may have no owner before people are told. Takeovers take a
	// moment.
	unownedFor = 5 * time.Second
	// silentFor is how long an owner may go without a save: a little more than twice
	// Options.RestEvery.
	silentFor = 11 * time.Minute
)

// Standing returns the state of a partition as the registry shows it, for processes that don't run
// it.
func Standing(f *changefeed.Feed, partition uint32, now time.Time) (changefeed.State, *changefeed.Trouble) {
	state, trouble := savedStanding(f, partition, now)
	gap := f.OpenGap(partition)
	warnsOfGap := state == changefeed.Warning && trouble != nil && trouble.Code == changefeed.CodeGap
	switch {
	// A new owner hasn't saved anything yet, and no owner reports Spec.Missed.
	case gap != nil && (state == changefeed.Normal || warnsOfGap):
		return changefeed.Warning, gap.Trouble(&f.Spec)
	case warnsOfGap:
		return changefeed.Normal, nil // it was just accepted
	}
	return state, trouble
}

func savedStanding(f *changefeed.Feed, partition uint32, now time.Time) (changefeed.State, *changefeed.Trouble) {
	p, begun := f.Progress[partition]
	owner, owned := f.Owners[partition]
	switch {
	case f.Spec.Paused:
		return changefeed.Paused, nil
	case !runs(&f.Spec, p):
		return p.State, p.Trouble
	case !owned:
		return unowned(f, &p, begun, now)
	case begun && now.Sub(time.Unix(0, p.Updated)) > silentFor:
		return changefeed.Warning, &changefeed.Trouble{
			Stage: changefeed.StageOwner, Code: changefeed.CodeRegistry, Since: p.Updated,
			Reason: fmt.Sprintf("%s runs it, but has saved nothing since %s", owner.Process, clock(p.Updated)),
			Action: "check that that process is alive and reaches etcd",
		}
	case p.State == "" || p.State == changefeed.Paused || p.State == changefeed.Failed || p.State == changefeed.Finished:
		return changefeed.Normal, nil // the saved state is from before this owner
	}
	return p.State, p.Trouble
}

func unowned(f *changefeed.Feed, p *changefeed.Progress, begun bool, now time.Time) (changefeed.State, *changefeed.Trouble) {
	since, who := max(p.Updated, f.Spec.Created), "no process has run it yet"
	if begun && p.Owner != "" {
		who = fmt.Sprintf("no process runs it; the last was %s, at %s", p.Owner, clock(p.Updated))
	}
	if now.Sub(time.Unix(0, since)) < unownedFor {
		return changefeed.Normal, nil
	}
	action := "check that data nodes are up, reach etcd, and aren't told not to run changefeeds"
	switch {
	case f.Spec.Runner == changefeed.RunBySyncer:
		action = "start zankv-cdc sync with this cluster as its source and the sink's as its target; if it runs, " +
			"check its log"
		if nodes, direct := strings.CutPrefix(f.Spec.SinkURI, "zankv://"); direct {
			action = fmt.Sprintf("start its syncer nodes, or zankv-cdc sync --target %s --namespace %s; if a syncer "+
				"runs, check its log", shell.Word(nodes[:strings.IndexAny(nodes+"/", "/?")]), f.Spec.Namespace)
		}
	case f.Spec.Runner != changefeed.RunByNodes && f.Spec.Runner != f.Spec.FittingRunner():
		action = "remove the changefeed and create it again: a node of an earlier release has changed it and dropped the options that it doesn't know"
	}
	return changefeed.Warning, &changefeed.Trouble{Stage: changefeed.StageOwner, Code: changefeed.CodeNoOwner, Since: since, Reason: who, Action: action}
}

func clock(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339) }
