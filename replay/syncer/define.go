package syncer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/replay"
)

// answerWithin is the deadline for a group of calls to a cluster. Pausing a changefeed takes longer
// than one call, because it waits until no process works on it.
const answerWithin = 30 * time.Second

// namespaces returns the namespaces to replicate, by name: those that both clusters have, and their
// databases in the source. If a configured namespace is missing, it returns the others and an *Error.
func (s *Syncer) namespaces(ctx context.Context) (all []client.Database, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	source, err := s.from.Topology(ctx, "")
	if err != nil {
		return nil, unreachable("source", s.o.Source, err)
	}
	target, err := s.to.Topology(ctx, "")
	if err != nil {
		return nil, unreachable("target", s.o.Target, err)
	}
	if target.GetCluster() != s.targetID {
		return nil, &Error{Kind: Differs, What: fmt.Sprintf("the target's nodes belong to cluster %s, but belonged "+
			"to %s before", target.GetCluster(), s.targetID),
			Action: "start a process for each target, with nodes of that one alone"}
	}
	fits := func(db client.Database) bool {
		return slices.Contains(target.GetNamespaces(), db.Name) || slices.Contains(target.GetNamespaces(), db.Home)
	}
	for _, n := range slices.Sorted(slices.Values(source.GetNamespaces())) {
		if db := client.DatabaseOf(source, n); fits(db) && (s.wants(db.Name) || s.wants(db.Home)) {
			all = append(all, db)
		}
	}
	for _, n := range s.o.Namespaces {
		switch {
		case !slices.Contains(source.GetNamespaces(), n):
			return all, missing(n, "source "+s.sourceID)
		case !fits(client.DatabaseOf(source, n)):
			return all, missing(n, "target "+s.targetID)
		}
	}
	return all, nil
}

func missing(namespace, cluster string) error {
	return &Error{Kind: Unknown, What: fmt.Sprintf("there is no namespace %q in the %s", namespace, cluster),
		Action: "create it there (zankv namespace create), or leave it out of --namespace"}
}

// wants reports whether the options name a namespace, or all of them.
func (s *Syncer) wants(namespace string) bool {
	return len(s.o.Namespaces) == 0 || slices.Contains(s.o.Namespaces, namespace)
}

func unreachable(what string, nodes []string, err error) error {
	return &Error{Kind: Unreachable, What: fmt.Sprintf("the %s cluster can't be asked at %s", what, strings.Join(nodes, ",")), Err: err,
		Action: "check that --" + what + " names the gRPC addresses of running nodes, and that this machine reaches them"}
}

// define makes sure that a namespace has its changefeed.
func (s *Syncer) define(ctx context.Context, db client.Database) error {
	ctx, cancel := context.WithTimeout(ctx, 2*answerWithin)
	defer cancel()
	id := s.id(db.Name)
	for range 3 { // another process may create or change it at the same time
		there, err := s.admin.Get(ctx, id)
		switch {
		case is(err, admin.NotFound) && s.end != nil:
			err = s.createEnd(ctx, db)
		case is(err, admin.NotFound):
			err = s.create(ctx, db)
		case err == nil && s.end != nil:
			err = s.adoptEnd(ctx, db, &there.Spec)
		case err == nil:
			err = s.adopt(ctx, &there.Spec)
		}
		if !is(err, admin.Exists) && !is(err, admin.Stale) && !is(err, admin.NotFound) {
			return err
		}
	}
	return fmt.Errorf("changefeed %s: somebody else keeps changing it", id)
}

// is reports whether err has the code.
func is(err error, code admin.Code) bool {
	var known *admin.Error
	return errors.As(err, &known) && known.Code == code
}

func (s *Syncer) create(ctx context.Context, db client.Database) error {
	spec := changefeed.Spec{
		ID: ChangefeedID(db.Name, s.targetID), Namespace: db.Name, SinkURI: s.sinkURI(s.homeConfig(db)),
		Runner: changefeed.RunBySyncer, Digests: true,
	}
	spec.SetDefaults()
	if err := s.admit(ctx, db.Name, spec.SinkURI); err != nil {
		return err
	}
	made, err := s.admin.Create(ctx, spec)
	if err != nil {
		return err
	}
	s.log.Info("a changefeed was defined", "changefeed", made.Spec.ID, "namespace", db.Name, "partitions", made.Partitions, "sink", made.Spec.SinkURI)
	return nil
}

// sinkURI returns the sink URI for a definition. This process's options come first. Options that it
// doesn't set keep their values from before, if before isn't nil.
func (s *Syncer) sinkURI(before *replay.Config) string {
	options := url.Values{}
	bandwidth, compression := s.o.Bandwidth, s.o.Compression
	if before != nil {
		bandwidth = cmp.Or(bandwidth, &before.Bandwidth)
		if compression == nil {
			compression = new(compressionOf(before))
		}
		options.Set("range-bytes", strconv.Itoa(before.RangeBytes))
		options.Set("idle", before.Idle.String())
	}
	if bandwidth != nil && *bandwidth > 0 {
		options.Set("bandwidth", strconv.FormatInt(*bandwidth, 10))
	}
	if compression != nil {
		options.Set("compression", *compression)
	}
	uri := replay.Scheme + "://" + strings.Join(s.o.Target, ",")
	if len(options) > 0 {
		uri += "?" + options.Encode()
	}
	return uri
}

func compressionOf(c *replay.Config) string {
	if c.Zstd {
		return "zstd"
	}
	return "none"
}

// adopt accepts an existing definition. If it contradicts this process's options, adopt redefines
// it if that is allowed, and otherwise returns an *Error.
func (s *Syncer) adopt(ctx context.Context, spec *changefeed.Spec) error {
	differs, before := s.differences(spec)
	if len(differs) == 0 {
		s.log.Info("a changefeed already exists",
			"changefeed", spec.ID, "namespace", spec.Namespace, "sink", spec.SinkURI, "paused", spec.Paused)
		return nil
	}
	if !s.o.Redefine {
		return &Error{Kind: Differs, What: fmt.Sprintf("changefeed %s exists, and %s",
			spec.ID, strings.Join(differs, "; ")),
			Action: "start this process with the options of the definition, or add --redefine to change it"}
	}
	return s.redefine(ctx, spec, differs, before)
}

// differences describes how a definition differs from this process's options. was is the parsed
// sink URI, or nil if the sink isn't a cluster.
func (s *Syncer) differences(spec *changefeed.Spec) (all []string, was *replay.Config) {
	if spec.Runner != changefeed.RunBySyncer {
		all = append(all, "data nodes run it, not zankv-cdc sync")
	}
	c, err := replay.ParseURI(spec.SinkURI)
	if err != nil {
		return append(all, fmt.Sprintf("its sink is %s, which isn't a cluster", changefeed.ShownURI(spec.SinkURI))), nil
	}
	if !s.sameTarget(c.Nodes) {
		all = append(all, fmt.Sprintf("its target is %s, not %s", strings.Join(c.Nodes, ","), strings.Join(s.o.Target, ",")))
	}
	if target := cmp.Or(c.Namespace, spec.Namespace); target != spec.Namespace {
		all = append(all, fmt.Sprintf("it replicates to namespace %s of the target", target))
	}
	if b := s.o.Bandwidth; b != nil && *b != c.Bandwidth {
		all = append(all, fmt.Sprintf("its bandwidth is %d bytes a second, not %d", c.Bandwidth, *b))
	}
	if z := s.o.Compression; z != nil && *z != compressionOf(c) {
		all = append(all, fmt.Sprintf("its compression is %s, not %s", compressionOf(c), *z))
	}
	return all, c
}

func (s *Syncer) sameTarget(nodes []string) bool {
	if s.o.AnyTarget {
		return slices.ContainsFunc(nodes, func(n string) bool { return slices.Contains(s.o.Target, n) })
	}
	return slices.Equal(sorted(nodes), sorted(s.o.Target))
}

func sorted(nodes []string) []string { return slices.Sorted(slices.Values(nodes)) }

// redefine changes a changefeed, unless somebody else has changed it since spec was read. A paused
// changefeed stays paused.
func (s *Syncer) redefine(ctx context.Context, spec *changefeed.Spec, differs []string, before *replay.Config) error {
	change := admin.Change{SinkURI: new(s.sinkURI(before)), Runner: new(changefeed.RunBySyncer), Generation: spec.Generation, Restart: true}
	changed, err := s.admin.Update(ctx, spec.ID, change)
	if is(err, admin.NotPaused) {
		changed, err = s.updateInPause(ctx, spec.ID, change)
	}
	if err != nil {
		return err
	}
	s.log.Warn("a changefeed was redefined", "changefeed", spec.ID, "because", strings.Join(differs, "; "), "sink", changed.Spec.SinkURI)
	return nil
}

// updateInPause changes a running changefeed at nodes of a former release, which don't know
// Change.Restart. If it fails halfway, an operator has to resume the changefeed.
func (s *Syncer) updateInPause(ctx context.Context, id string, change admin.Change) (changed admin.Status, err error) {
	change.Generation = 0 // the pause makes another one
	if _, err = s.admin.Pause(ctx, id); err == nil {
		_, err = s.admin.Update(ctx, id, change)
	}
	if err == nil {
		changed, err = s.admin.Resume(ctx, id)
	}
	if err != nil {
		// Not wrapped: another try would take the pause for an operator's, and succeed.
		return changed, fmt.Errorf("changefeed %s: %v; it may stay paused: resume it with zankv-cdc changefeed resume, and start again", id, err)
	}
	return changed, nil
}

// look defines changefeeds for new namespaces and forgets deleted ones. It doesn't check known
// namespaces again, because an operator may have removed their changefeeds on purpose. If the source
// was set up anew, all of them are gone, and it defines them again.
func (s *Syncer) look(ctx context.Context) error {
	all, err := s.namespaces(ctx)
	if all == nil && err != nil {
		return err
	}
	return errors.Join(err, s.defineAll(ctx, all))
}

func (s *Syncer) defineAll(ctx context.Context, all []client.Database) error {
	known := s.known()
	if n := s.registry.Restarts(); n != s.restarts {
		side, id := "source", s.sourceID
		if s.source == nil { // a consumer's changefeeds are in the target
			side, id = "target", s.targetID
		}
		s.log.Warn("the "+side+" cluster was recreated: its changefeeds are defined again", side, id)
		s.restarts = n
		clear(known)
	}
	maps.DeleteFunc(known, func(n string, _ bool) bool {
		return !slices.ContainsFunc(all, func(db client.Database) bool { return db.Name == n })
	})
	var errs []error
	for _, db := range all {
		if known[db.Name] && !s.outgrown(ctx, db.Name) {
			continue
		}
		if err := s.define(ctx, db); err != nil {
			errs = append(errs, err)
			continue
		}
		known[db.Name] = true
	}
	s.setKnown(known)
	return errors.Join(errs...)
}
