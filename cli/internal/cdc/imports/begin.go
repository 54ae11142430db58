package imports

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// begin makes this process the owner of the import.
func (im *importer) begin(ctx context.Context, rec record) error {
	fresh := len(rec.Shards) == 0
	if fresh {
		if err := im.target.checkEmpty(ctx); err != nil {
			return err
		}
	}
	if err := im.findShards(ctx, &rec); err != nil {
		return err
	}
	if err := im.openShards(ctx, rec); err != nil {
		return err
	}
	if fresh {
		if err := im.closeNamespace(ctx); err != nil {
			return err
		}
	}
	states, err := im.target.claim(ctx, im.reporter.statusLocked())
	if err != nil {
		return err
	}
	for _, s := range im.shards {
		for _, state := range states {
			if c := state.GetCheckpoints()[s.master.Shard().Name]; compareCheckpoints(c, s.furthest) > 0 {
				s.furthest = c
			}
		}
		if !im.Cutover {
			s.state.get().fence.warn(im.Say)
		}
	}
	im.Say(fmt.Sprintf("importing %s into namespace %s, which refuses clients' writes; the spool is in %s",
		im.Source.Address, im.Namespace, im.dir.Path))
	if im.shards[0].master.Shard().Slots == "" {
		im.makeStandalone(ctx)
	}
	return im.takeUsers(ctx, im.shards[0].master.Address())
}

// findShards puts the source's shards into a new record. An existing one gets the source's current addresses.
func (im *importer) findShards(ctx context.Context, rec *record) error {
	found, info, err := source.Discover(ctx, &im.Source)
	if note := replicaNote(im.Source.Address, info); note != "" {
		im.Say(note)
	}
	if len(rec.Shards) == 0 {
		for _, s := range found {
			rec.Shards = append(rec.Shards, shardRecord{Shard: s})
		}
		return err
	}
	if err := im.checkSource(rec, info, err); err != nil {
		return err
	}
	for i := range rec.Shards {
		s := &rec.Shards[i]
		if j := slices.IndexFunc(found, func(f source.Shard) bool { return f.Name == s.Name }); j >= 0 {
			s.Addresses = slices.Concat(s.Addresses, found[j].Addresses)
		}
	}
	return nil
}

// checkSource returns an error unless --source names a server of an import's source. info and err are that
// server's answer.
func (o *Options) checkSource(rec *record, info source.Info, err error) error {
	same := rec.Source == o.Source.Address || slices.ContainsFunc(rec.Shards, func(s shardRecord) bool {
		return slices.Contains(s.Addresses, o.Source.Address) || info.Knows(s.ID)
	})
	if source.Final(err) || err != nil && !same {
		return err
	}
	if !same {
		return failure.New(failure.Conflict, "name that source, or give its import up with --abort",
			"namespace %s is being imported from %s", o.Namespace, rec.Source)
	}
	return nil
}

func replicaNote(address string, info source.Info) string {
	if info["role"] != "slave" || info["cluster_enabled"] == "1" {
		return ""
	}
	return fmt.Sprintf("%s is a replica: the dump and the stream come from its master %s", address, info.Master())
}

func (im *importer) openShards(ctx context.Context, rec record) error {
	limits, err := im.askLimits(ctx, im.target)
	if err != nil {
		return err
	}
	host, _ := os.Hostname() // only for people
	im.reporter = &reporter{target: im.target, say: im.Say, record: record{
		Import: health.Import{Source: im.Source.Address, Host: host}, Dir: im.dir.Path, Spools: im.dir.ID,
	}}
	all := &shared{im.target, limits, semaphore.NewWeighted(windowBytes), im.Say, im.reporter.report, len(rec.Shards)}
	for i, stored := range rec.Shards {
		s := &shard{shared: all, master: source.NewMaster(&im.Source, stored.Shard), libraries: i == 0}
		s.state.now = shardStatus{progress: stored.progress, fence: stored.Fence, heard: stored.Heard}
		s.told = map[string]bool{}
		if s.spool, err = im.dir.Open(i); err != nil {
			return err
		}
		if im.shards = append(im.shards, s); im.StartOver {
			s.state.now.progress = progress{Copy: stored.Copy}
			if err := s.spool.Clear(); err != nil {
				return err
			}
		}
	}
	im.reporter.shards = im.shards
	return nil
}

// askLimits returns the lowest limits of the nodes that answer.
func (o *Options) askLimits(ctx context.Context, t *target) (restore.Limits, error) {
	credentials, err := direct.CredentialsOf(ctx)
	if err != nil {
		return restore.Limits{}, err
	}
	limits, err := restore.AskLimits(restore.Options{
		Namespace: o.Namespace, Password: o.Password,
		Dial: credentials.Redis(t.topology.Cluster, o.Namespace).On(ctx),
	}, t.topology)
	if limits.Key != 0 { // a silent node with lower limits refuses such keys itself
		err = nil
	}
	return limits, err
}

// closeNamespace closes the namespace for clients, once all masters have agreed to send their data. If a client
// has written meanwhile, it opens the namespace again.
func (im *importer) closeNamespace(ctx context.Context) error {
	group, linking := errgroup.WithContext(ctx)
	for _, s := range im.shards {
		group.Go(func() (err error) {
			s.link, err = s.master.Sync(linking, "", source.Anew)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	was, err := im.Cluster.Roles(ctx, im.Namespace)
	if err != nil {
		return err
	}
	if _, err = im.Cluster.SetRole(ctx, im.Namespace, true); err == nil {
		err = im.target.checkEmpty(ctx)
	}
	if err != nil && !was.SyncerWriteOnly {
		_, reopening := im.Cluster.SetRole(context.WithoutCancel(ctx), im.Namespace, false)
		err = errors.Join(err, reopening)
	}
	return err
}
