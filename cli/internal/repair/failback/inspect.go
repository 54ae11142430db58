package failback

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/loss"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// inspection looks for the obstacles that need a person, before a link runs.
type inspection struct {
	*run
	next *saving
	open questions
	// restored says that A has keys from a backup. The next step would take them for unsent writes.
	restored bool
}

func (in *inspection) check(ctx context.Context) (string, error) {
	if err := in.open.collect(in.sameNamespaces(ctx)); err != nil {
		return "", err
	}
	err := in.checkNamespaces(ctx)
	if len(in.open) == 0 && err != nil {
		return "", err
	}
	if len(in.open) > 0 { // an error may follow from their causes
		if !in.restored && err == nil {
			_ = in.open.collect(in.next.preview(ctx))
		}
		return "", in.open
	}
	return fmt.Sprintf("%s is the primary of %s", in.b.ID, strings.Join(in.namespaces, ", ")), nil
}

func (in *inspection) checkNamespaces(ctx context.Context) error {
	if err := in.findThirds(ctx); err != nil {
		return err
	}
	for _, check := range []func(context.Context, string) error{in.ownLog, in.settings, in.unrestored} {
		for _, name := range in.namespaces {
			if err := in.open.collect(check(ctx, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// sameNamespaces asks about a namespace that only one cluster has.
func (in *inspection) sameNamespaces(ctx context.Context) error {
	var homes [2][]string
	ends := []links.End{in.a, in.b}
	for i, end := range ends {
		top, err := end.Topology(ctx, "")
		if err != nil {
			return err
		}
		homes[i] = links.Homes(top, top.Namespaces)
	}
	for i, end := range ends {
		lacking := slices.DeleteFunc(slices.Clone(homes[1-i]), func(name string) bool {
			named := in.Switch.Namespaces
			return slices.Contains(homes[i], name) || len(named) > 0 && !slices.Contains(named, name)
		})
		if len(lacking) > 0 {
			return ask("--namespace", fmt.Sprintf("create that in %s with placedriver ctl namespace create, "+
				"or leave it out with --namespace %s", end.ID, strings.Join(in.namespaces, ",")),
				"%s lacks namespace %s, which %s has", end.ID, strings.Join(lacking, ", "), ends[1-i].ID)
		}
	}
	return nil
}

// findThirds refuses if a third cluster is the primary.
func (in *inspection) findThirds(ctx context.Context) error {
	others, err := links.Others(ctx, in.link, in.namespaces)
	if err != nil || len(others) == 0 {
		return err
	}
	own, err := in.b.Sides(ctx, in.namespaces, 0)
	if err != nil {
		return err
	}
	feeds, _ := links.ListFeeds(ctx, in.b.Cluster, "") // without them, the others count as silent
	in.thirds = map[string][]string{}
	for _, name := range in.namespaces {
		for _, peer := range others[name] {
			if peer.Open && peer.Sole && peer.Above(own[name].Rank()) {
				return failure.New(failure.Refused, "name its nodes in --from",
					"%s isn't the primary of namespace %s: %s was opened later", in.b.ID, name, peer.Cluster)
			}
			in.othersOpen = in.othersOpen || peer.Open
			if nodes := links.NodesOf(feeds, name, peer.Cluster); peer.State != "" && len(nodes) > 0 {
				in.thirds[peer.Cluster] = nodes
			} else {
				in.warn("not checked: whether %s has writes of %s to %s that %s lacks", peer.Cluster, in.a.ID, name,
					in.b.ID)
			}
		}
	}
	return nil
}

// ownLog asks if B's checkpoints are of a log that A has lost. Its link can't deliver the rest of that log, so a
// third cluster may have the only copy.
func (in *inspection) ownLog(ctx context.Context, name string) error {
	source, err := contents.Open(ctx, in.a.Cluster, name)
	if err != nil {
		return err
	}
	sources, err := in.a.PlacesOf(ctx, name, source.Partitions())
	if err != nil {
		return err
	}
	targets, err := in.b.Places(ctx, name)
	if err != nil || !source.Lineage(sources...).Has(targets, contents.Lost) {
		return err
	}
	if err := source.SamePartitions(ctx); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(in.thirds)) {
		if err := in.open.collect(in.notAhead(ctx, id, name)); err != nil {
			return err
		}
	}
	if in.Rebuilt {
		return nil
	}
	return ask("--rebuilt", fmt.Sprintf("if you have an export of the old %s, send it first with zankv-repair loss "+
		"--file FILE --survivor %s --replay. Then add --rebuilt: a full sync fills %[1]s", in.a.ID, in.b),
		"%s was rebuilt: the writes to namespace %s that it never sent are gone with its old log", in.a.ID, name)
}

// notAhead asks if a third cluster has writes of A that B lacks, and that no later write covers.
func (in *inspection) notAhead(ctx context.Context, id, name string) error {
	if !direct.Entrusted(ctx, in.thirds[id]) {
		in.warn("not checked: whether %s has writes of %s to %s that %s lacks: %s", id, in.a.ID, name, in.b.ID,
			direct.EntrustAdvice)
		return nil
	}
	third := client.Dial(in.thirds[id])
	defer third.Close()
	writes := 0
	lost, err := loss.InCluster(ctx, third, name, in.b.Cluster)
	for i := 0; err == nil && i < len(lost.Databases); i++ {
		err = lost.Databases[i].Find(ctx, func(w *loss.Write) error {
			if w.Version.Cluster == in.a.ID && w.Covered.Time == 0 {
				writes++
			}
			return nil
		})
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		in.warn("not checked: whether %s has writes of %s to %s that %s lacks: %v", id, in.a.ID, name, in.b.ID, err)
	case writes > 0 && !in.Switch.Force:
		return ask("--force", fmt.Sprintf("send them with zankv-repair loss --nodes %s --survivor %s --namespace %s "+
			"--replay, or go on without them with --force", third, in.b, name),
			"%s is ahead: it has %s of %s that %s lacks", id, term.Count(writes, "write"), in.a.ID, in.b.ID)
	}
	return nil
}

// settings asks if A has a later change of a user or setting. No link takes that to an open cluster, so the
// application would meet it only after the switch.
func (in *inspection) settings(ctx context.Context, name string) error {
	a, _, err := in.a.Profile(name).Read(ctx)
	if errors.Is(err, profile.ErrOlder) {
		return nil // the switchover says that it can't compare them
	}
	if err != nil {
		return client.Wrong("the users and settings of "+name, err)
	}
	b, noted, err := in.b.Profile(name).Read(ctx)
	if err != nil || noted[in.a.ID] == nil || !noted[in.a.ID].Carried {
		return ignoreOlder(err)
	}
	var later []string
	for _, setting := range slices.Sorted(maps.Keys(a.Settings)) {
		ofA, ofB := a.Settings[setting], b.Settings[setting]
		if deletedUser := ofA.Digest == "" && strings.HasPrefix(setting, meta.SharedUser); !deletedUser &&
			ofA.Time > ofB.Time && ofA.Digest != ofB.Digest {
			later = append(later, setting)
		}
	}
	said := fmt.Sprintf("%s has a later change than %s in namespace %s: %s", in.a.ID, in.b.ID, name,
		profile.List(later))
	switch {
	case len(later) == 0:
	case in.Standby || in.Switch.Force:
		in.warn("%s", said)
	default:
		return ask("--force", fmt.Sprintf("set in %s what is to hold in both clusters, or go on with --force", in.b.ID),
			"%s", said)
	}
	return nil
}

func ignoreOlder(err error) error {
	if errors.Is(err, profile.ErrOlder) {
		return nil
	}
	return err
}

// unrestored asks if A was filled from a backup, because its keys would overwrite B's newer ones.
func (in *inspection) unrestored(ctx context.Context, name string) error {
	n := in.a.Restored(name)
	found, err := n.Read(ctx)
	if err != nil || found.Marked == 0 {
		return client.Wrong("namespace "+name, err)
	}
	keys := term.Count(uint64(found.Keys), "key")
	switch in.restored = true; {
	case !in.DiscardRestored:
		return ask("--discard-restored", fmt.Sprintf("add --discard-restored to delete them, so that %s fills %s. "+
			"To replicate them instead: zankv-repair restored --nodes %s --namespace %s --keep", in.b.ID, in.a.ID,
			in.a, name),
			"namespace %s of %s was filled from a backup, and its %s would overwrite newer ones", name, in.a.ID, keys)
	case in.Switch.DryRun || len(in.open) > 0:
		in.warn("would discard %s of namespace %s in %s", keys, name, in.a.ID)
		return nil
	}
	in.warn("discarding %s of namespace %s in %s", keys, name, in.a.ID)
	return client.Wrong("namespace "+name, n.Discard(ctx))
}
