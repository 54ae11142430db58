package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// WithDatabases returns the names and their databases that a cluster has, sorted.
func WithDatabases(top *replaypb.TopologyResponse, names []string) (all []string) {
	for _, name := range names {
		for _, d := range clusterclient.Databases(top, name) {
			all = append(all, d.Name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// homes returns the names without those that another one of them includes, sorted. Without a
// topology, the names decide what is a database.
func homes(top *replaypb.TopologyResponse, names []string) []string {
	if top == nil {
		top = &replaypb.TopologyResponse{Namespaces: names}
	}
	return slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool {
		d := clusterclient.DatabaseOf(top, name)
		return d.Number != 0 && slices.Contains(names, d.Home)
	})
}

// unlisted returns the databases of the switched namespaces that a cluster has and the state lacks.
func (r *Run) unlisted(ctx context.Context, c *client.Cluster) ([]string, error) {
	top, err := c.Topology(ctx, "")
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(WithDatabases(top, r.state.Namespaces), r.state.lists), nil
}

// list adds the databases that a cluster has to the switched namespaces.
func (r *Run) list(ctx context.Context, c *client.Cluster) error {
	top, err := c.Topology(ctx, "")
	if err != nil {
		return err
	}
	r.state.Namespaces = WithDatabases(top, r.state.Namespaces)
	r.named = homes(top, r.state.Namespaces)
	return nil
}

// errNewDatabase makes a planned switch go back and begin again. To prepare a database takes
// seconds, and clients should be able to write meanwhile.
var errNewDatabase = errors.New("a database was first used during the switch")

// noNewDatabase returns errNewDatabase if From has a database that wasn't checked.
func noNewDatabase(ctx context.Context, r *Run) error {
	added, err := r.unlisted(ctx, r.From)
	if err == nil && len(added) > 0 {
		err = fmt.Errorf("%w: %s", errNewDatabase, strings.Join(added, ", "))
	}
	return err
}

// closeUnlisted is noNewDatabase for a switch that can't go back, because To may be open. It closes
// the databases in From, and refuses to go on while To lacks changes of one.
func (r *Run) closeUnlisted(ctx context.Context) error {
	added, err := r.unlisted(ctx, r.From)
	if err != nil {
		return err
	}
	for _, ns := range added {
		if _, err := r.From.SetRole(ctx, ns, true); err != nil {
			return err
		}
		l, err := r.lagNow(ctx, ns)
		if err != nil && !uncarried(err) {
			return err
		}
		if err == nil && len(l.missing) == 0 {
			continue
		}
		if err := r.refuseUnlessForced(r.notCarried(ns)); err != nil {
			return err
		}
	}
	return nil
}

// uncarried reports whether an error of lag means that To lacks the namespace or its full sync.
func uncarried(err error) bool {
	code := failure.Of(err).Code
	return code == failure.NotFound || code == failure.Refused
}

func (r *Run) notCarried(name string) *failure.Failure {
	action := fmt.Sprintf("wait until a syncer of this release has carried it: "+
		"zankv-cdc sync --source %s --target %s --namespace %s", r.From, r.To, name)
	return failure.New(failure.Refused, action,
		"database %s of %s hasn't reached %s", name, r.state.From.Cluster, r.state.To.Cluster)
}

const (
	// databaseWithin is how long a syncer may take to notice a new database, create it and fill it.
	databaseWithin = 30 * time.Second
	// databasePoll is the time between two looks at it. Clients can write meanwhile.
	databasePoll = 100 * time.Millisecond
)

// awaitDatabases waits until each further database of From has its full sync in To.
func (r *Run) awaitDatabases(ctx context.Context) error {
	for _, ns := range r.state.Namespaces {
		if slices.Contains(r.named, ns) {
			continue
		}
		if err := r.awaitDatabase(ctx, ns); err != nil {
			return err
		}
	}
	return nil
}

func (r *Run) awaitDatabase(ctx context.Context, name string) error {
	for began, told := time.Now(), false; ; told = true {
		_, err := r.lagNow(ctx, name)
		if err == nil || !uncarried(err) {
			return err
		}
		if !told {
			r.progress("waiting until the syncer has brought database %s to %s. Clients can write",
				name, r.state.To.Cluster)
		}
		state, _, unknown := r.feedState(ctx)
		if unknown != nil {
			return unknown
		}
		// WayIdle is no reason to give up: a syncer needs a moment for changefeeds that were resumed.
		if state == WayNone || state == WayPaused || time.Since(began) > databaseWithin {
			f := r.notCarried(name)
			f.Message += ": " + err.Error()
			return f
		}
		if err := wait.For(ctx, databasePoll); err != nil {
			return err
		}
	}
}

// checkTargetOnly checks the databases that only To has. They are opened with the others, and the
// syncer of the way back creates them in From.
func (r *Run) checkTargetOnly(ctx context.Context) error {
	only, err := r.unlisted(ctx, r.To)
	if err != nil || r.Verify == VerifyNone {
		return err
	}
	for _, ns := range only {
		keys, err := keysOf(ctx, r.To, ns)
		if err == nil && keys > 0 {
			err = r.refuseUnlessForced(r.differ(ns,
				fmt.Sprintf("only %s has this database, with %s", r.state.To.Cluster, term.Count(keys, "key"))))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func keysOf(ctx context.Context, c *client.Cluster, namespace string) (uint64, error) {
	live, err := contents.Open(ctx, c, namespace)
	if err != nil {
		return 0, err
	}
	return live.Keys(ctx)
}

// rolesOf returns the roles of a namespace's own partitions.
func rolesOf(ctx context.Context, c *client.Cluster, namespace string) (*nodeapi.Roles, error) {
	roles, err := c.Roles(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return ownRoles(roles, namespace), nil
}

// ownRoles leaves out the partitions of a namespace's further databases. Nodes of an earlier release
// don't list them, so each database is asked by itself.
func ownRoles(all *nodeapi.Roles, namespace string) *nodeapi.Roles {
	own := &nodeapi.Roles{Message: all.Message}
	closed, unknown := 0, false
	for _, p := range all.Partitions {
		if p.Partition[:max(0, strings.LastIndexByte(p.Partition, '-'))] != namespace {
			continue
		}
		own.Partitions, unknown = append(own.Partitions, p), unknown || p.Error != ""
		if p.SyncerWriteOnly {
			closed++
		}
	}
	own.SyncerWriteOnly = closed > 0 && closed == len(own.Partitions)
	own.Complete = !unknown && (closed == 0 || own.SyncerWriteOnly)
	return own
}

// openAll lets clients write to the switched namespaces in a cluster, and to all their databases. It
// returns the roles by namespace. generation is that of client.Cluster.Promote.
func (r *Run) openAll(ctx context.Context, c *client.Cluster, generation int64) (map[string]*nodeapi.Roles, error) {
	opened := map[string]*nodeapi.Roles{}
	open := func(names []string) error {
		for _, ns := range names {
			roles, err := c.Promote(ctx, ns, generation)
			if err != nil {
				return err
			}
			opened[ns] = ownRoles(roles, ns)
		}
		return nil
	}
	if err := open(r.state.Namespaces); err != nil {
		return nil, err
	}
	// The list comes second: a database that is created after it inherits the new role.
	added, err := r.unlisted(ctx, c)
	if err != nil {
		return nil, err
	}
	return opened, open(added)
}
