// Package linkhold keeps a partition's changes from other clusters while a full sync into it is taken back.
//
// # Model
//
// Taking a sync back writes old values with new versions. A link would put them over the acknowledged writes of the
// sync's source, directly or through a third cluster. A topic doesn't tell who reads it, so all links are held.
//
// The only state is the partition's record of the halted sync. A process needs a claim to run a link, and gets it from
// a node. So the hold works for syncers of any release, for producers, and for the nodes' own workers.
//
// # Invariants
//
//  1. While a sync is halted, no claim of an outbound link is granted. The link's partition fails with the reason.
//  2. After Stop, no earlier claim stands. The first old value is written only then.
//  3. Once the halt has ended, the links run again without an operator.
//
// The feed doesn't know its readers. So a process that was frozen past the end of its claim may still read and send
// in the moment before it notices that.
package linkhold

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
)

const (
	// askWithin bounds a question to a leader or to the registry.
	askWithin = 3 * time.Second
	// stopWithin covers a worker's last attempt to flush, and the expiry of a dead process's claim.
	stopWithin = 30 * time.Second
	stopPoll   = 100 * time.Millisecond
	// releaseEvery is the time between two looks for links whose halt has ended.
	releaseEvery = time.Second
)

// Options configures a Registry.
type Options struct {
	Registry meta.FeedRegistry
	Meta     meta.Watcher
	Table    *replicas.Table
	Address  string // of the node's gRPC port
	Dial     []grpc.DialOption
	Logger   *slog.Logger
}

// Registry is a registry of changefeeds that holds links.
type Registry struct {
	meta.FeedRegistry
	o       Options
	cluster *client.Client
}

// New returns a Registry. The caller must close it.
func New(o Options) *Registry {
	cluster := client.New(client.Options{Nodes: []string{o.Address}, GRPC: o.Dial, AskWithin: askWithin})
	return &Registry{FeedRegistry: o.Registry, o: o, cluster: cluster}
}

// Close closes the connections to the cluster's nodes.
func (r *Registry) Close() error { return r.cluster.Close() }

func outbound(f *changefeed.Feed) bool { return f.Spec.IsLink() && !f.Spec.Inbound() }

// Claim implements changefeed.Registry. For an outbound link, it needs the partition's leader. A link that is held
// counts as taken.
func (r *Registry) Claim(ctx context.Context, id string, partition uint32, process string) (changefeed.Claim, error) {
	f := r.View().Feeds[id]
	if f == nil {
		return nil, fmt.Errorf("claim changefeed %s: %w", id, changefeed.ErrNotFound)
	}
	claim, err := r.FeedRegistry.Claim(ctx, id, partition, process)
	if err != nil || !outbound(f) {
		return claim, err
	}
	// The claim comes before the question. Either the answer has a concurrent halt, or its Stop finds the claim.
	source, err := r.haltedSource(ctx, f.Spec.Namespace, partition)
	switch {
	case err != nil:
		err = fmt.Errorf("%w: no leader tells whether the link is held: %w", meta.ErrUnavailable, err)
	case source == "":
		return claim, nil
	default:
		err = r.fail(ctx, claim, &f.Spec, source)
	}
	// The caller's context may have ended, and the claim would last as long as this node.
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), askWithin)
	defer cancel()
	return nil, fmt.Errorf("claim changefeed %s: %w", id, errors.Join(err, claim.Release(releasing)))
}

// haltedSource returns a cluster whose sync into a partition is halted, or "".
func (r *Registry) haltedSource(ctx context.Context, namespace string, partition uint32) (source string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	call, req := client.Call{Namespace: namespace, Partition: partition},
		&replaypb.PlacesRequest{Namespace: namespace, Partition: partition}
	err = r.cluster.AtLeader(ctx, call, func(ctx context.Context, n client.Node) error {
		places, err := replaypb.NewReplayClient(n.Conn).Places(ctx, req)
		if err != nil {
			return err
		}
		if !places.Leading { // a replica that has just started may not have applied the halt again
			return problem.New(problem.Elsewhere, "%s-%d has another leader", namespace, partition)
		}
		if i := slices.IndexFunc(places.Syncs, (*replaypb.SyncRecord).GetHalted); i >= 0 {
			source = places.Syncs[i].Cluster
		}
		return nil
	})
	if p, ok := problem.Of(err); ok && p.Kind == problem.Unknown { // the worker reports a missing namespace
		return "", nil
	}
	return source, err
}

// fail saves why a link doesn't run, and returns the claim's refusal. No process claims a failed partition again until
// its definition has another generation.
func (r *Registry) fail(ctx context.Context, claim changefeed.Claim, spec *changefeed.Spec, source string) error {
	home := spec.Namespace
	if ns := r.o.Meta.View().Namespaces[home]; ns != nil {
		home = database.Home(home, ns.Database)
	}
	p := claim.Progress()
	p.State, p.Generation, p.Epoch, p.Updated = changefeed.Failed, spec.Generation, claim.Epoch(), time.Now().UnixNano()
	p.Trouble = &changefeed.Trouble{
		Stage: changefeed.StageOwner, Code: changefeed.CodeLinkHeld, Since: p.Updated,
		Reason: fmt.Sprintf("the nodes hold this link: a full sync from %s was taken back, and the old values would "+
			"overwrite the later writes of that cluster", source),
		Action: fmt.Sprintf("when %s is back, run zankv-repair failback, which saves those writes first. If it is "+
			"gone for good: zankv-repair fullsync --namespace %s --resume", source, home),
	}
	if err := claim.Save(ctx, p); err != nil {
		return err
	}
	return changefeed.ErrTaken
}

// Stop ends the claims of a partition's outbound links. Call it after a halt. nil promises that no such link runs.
func (r *Registry) Stop(ctx context.Context, namespace string, partition uint32) error {
	ctx, cancel := context.WithTimeout(ctx, stopWithin)
	defer cancel()
	first := map[string]uint64{} // the generation under which each link was found running
	for {
		running := ""
		for id, f := range r.View().Feeds {
			if _, owned := f.Owners[partition]; !owned || !outbound(f) || f.Spec.Namespace != namespace {
				continue
			}
			if _, found := first[id]; !found {
				first[id] = f.Spec.Generation
			}
			// The partitions of a namespace are halted together, and one new generation serves them all.
			if running = id; f.Spec.Generation == first[id] {
				if err := r.restart(ctx, f); err != nil {
					return err
				}
			}
		}
		if running == "" {
			return nil
		}
		if err := wait.For(ctx, stopPoll); err != nil {
			return fmt.Errorf("changefeed %s still runs: %w", running, err)
		}
	}
}

// restart gives a definition its next generation, so that all its partitions are claimed again.
func (r *Registry) restart(ctx context.Context, f *changefeed.Feed) error {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	_, err := r.Update(ctx, f.Spec)
	if err == nil || errors.Is(err, changefeed.ErrStale) || errors.Is(err, changefeed.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("restart changefeed %s: %w", f.Spec.ID, err)
}

// Run restarts the held links of the partitions that this node leads, once their halt has ended. It runs until ctx
// ends.
func (r *Registry) Run(ctx context.Context) error {
	for wait.For(ctx, releaseEvery) == nil {
		for _, f := range r.View().Feeds {
			if !outbound(f) || !r.released(f) {
				continue
			}
			if err := r.restart(ctx, f); err != nil && ctx.Err() == nil {
				r.o.Logger.Warn("a link that was held can't be restarted; retrying", "err", err)
			}
		}
	}
	return nil
}

// released reports whether a link is held for a partition that is led here, and has no halted sync.
func (r *Registry) released(f *changefeed.Feed) bool {
	for n := range f.Progress {
		if f.Hold(n) == nil {
			continue
		}
		replica := r.o.Table.Replica(f.Spec.Namespace, n)
		if replica != nil && replica.Leading() && !replica.SyncRecords().Halted() {
			return true
		}
	}
	return false
}
