package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// listed is the number of keys that a refusal names. With --skip-too-large, all are named.
const listed = 10

// inspect returns an error if the target is closed, lacks a format, or can't take some keys and they may
// not be skipped.
func (j *job) inspect() error {
	c := j.c
	for _, p := range j.parts {
		o := p.options
		if !j.has(o.Namespace) {
			if err := j.deleted(p); err != nil {
				return err
			}
			o.Namespace = j.namespace // a new database gets its role
		}
		if err := j.unanswered(j.open(o.Namespace)); err != nil {
			return err
		}
		limits, err := restore.AskLimits(o, j.top)
		if err := j.unanswered(err); err != nil {
			return err
		}
		if err := j.unanswered(restore.CheckFormats(o, p.contents, j.top)); err != nil {
			return err
		}
		if err := j.unanswered(j.inspectIndexes(p)); err != nil {
			return err
		}
		p.options.Limits = limits
		err = p.options.SkipTooLarge(c.Context, p.contents, func(key []byte, why string) {
			switch j.tooLarge++; {
			case c.Bool("skip-too-large"):
				j.say(fmt.Sprintf("%sskipping key %q: %s", p.prefix(), key, why))
			case j.tooLarge <= listed:
				j.say(fmt.Sprintf("%skey %.60q: %s", p.prefix(), key, why))
			}
		})
		if err != nil {
			return err
		}
	}
	if j.tooLarge > 0 && !c.Bool("skip-too-large") {
		return failure.New(failure.Refused,
			"raise the setting on all nodes if it isn't at its maximum, or restore the others with --skip-too-large",
			"the limits of cluster %s are too low for %s; nothing was written",
			j.top.Cluster, term.Count(j.tooLarge, "key"))
	}
	return nil
}

// indexesWithin bounds the question for the target's indexes.
const indexesWithin = 15 * time.Second

// inspectIndexes finds out which indexes the target has. If it refuses some, everything else is
// restored, and the run ends as incomplete.
func (j *job) inspectIndexes(p *part) error {
	o := &p.options
	codes := o.Indexes()
	if len(codes) == 0 {
		return nil
	}
	var format libraries.IndexFormat
	if o.NewDatabase == 0 {
		first, err := j.cluster.FirstLibraries(j.c.Context, o.Namespace, indexesWithin)
		if err != nil {
			return failure.New(failure.Unavailable, "check that all partitions have a leader",
				"it wasn't checked whether %s takes indexes: %w", o.Namespace, err)
		}
		o.Defined, format = first.Versions, first.IndexFormat
	}
	fits := func(code []byte) bool { return carry.Fits(format, code) }
	o.RefusedIndexes = library.SetOf(slices.DeleteFunc(codes, fits))
	if names := o.RefusedIndexes.Names(); len(names) > 0 {
		j.lacks = append(j.lacks,
			fmt.Sprintf("the restore lacks the %s, because %v", libraries.Named(names), format.Refusal()))
	}
	return nil
}

// deleted returns an error if a database that the cluster doesn't list still has its name there.
func (j *job) deleted(p *part) error {
	if p.empty() {
		return nil
	}
	_, err := j.cluster.Topology(j.c.Context, p.options.Namespace) // only its text tells deleted from unknown
	if err == nil || !strings.Contains(err.Error(), " was deleted.") {
		return nil
	}
	return j.without(p.Number, failure.New(failure.Refused, "", "nothing was written: %s", err.Error()))
}

// unanswered returns the error of a check, unless only an answer is missing and the run is real.
// That run waits for nodes, or does without them.
func (j *job) unanswered(err error) error {
	if err == nil || j.c.Bool("dry-run") || failure.Of(err).Code != failure.Unavailable {
		return err
	}
	j.say(err.Error())
	return nil
}

// rolesWithin bounds the question for the roles. A firewall may hide the nodes' HTTP port, which
// nothing else in a restore needs.
const rolesWithin = 15 * time.Second

// open returns an error unless clients can write to all partitions of a namespace.
func (j *job) open(namespace string) error {
	ctx, cancel := context.WithTimeout(j.c.Context, rolesWithin)
	defer cancel()
	roles, err := j.cluster.Roles(ctx, namespace)
	switch {
	case j.c.Context.Err() != nil:
		return j.c.Context.Err()
	case err != nil:
	case slices.ContainsFunc(roles.Partitions, func(r nodeapi.Role) bool { return r.SyncerWriteOnly }):
		return failure.New(failure.Refused,
			"restore into the open cluster, or open this one with POST /synceronly?enable=false",
			"namespace %s of cluster %s is closed to clients (syncer_write_only)", namespace, j.top.Cluster)
	case roles.Open():
		return nil
	default:
		err = errors.New(roles.Message)
	}
	return failure.New(failure.Unavailable, "check that all partitions have a leader, and that the HTTP port can "+
		"be reached",
		"it wasn't checked whether %s is closed to clients: %w", namespace, err)
}

// incomplete returns the error for the end of a run that lacks something, or nil.
func (j *job) incomplete() error {
	lacks := slices.Concat(j.attempt.plan.Lacks, j.lacks)
	if j.tooLarge > 0 {
		lacks = append(lacks, fmt.Sprintf("the restore lacks %s above the limits of cluster %s",
			term.Count(j.tooLarge, "key"), j.top.Cluster))
	}
	if len(lacks) == 0 {
		return nil
	}
	return failure.New(failure.Error, "", "%s", strings.Join(lacks, "; "))
}
