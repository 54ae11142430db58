package loss

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// Lost is a namespace of the lost cluster.
type Lost struct {
	Survivor  string // the surviving cluster's id
	Databases []*Database
	// Unread names the databases whose log isn't at hand; nil if there are none.
	Unread error
	// shared are the clusters whose writes both have: the lost one, or third ones that it takes.
	shared []string
}

func (l *Lost) add(d *Database) {
	d.shared = l.shared
	l.Databases = append(l.Databases, d)
}

// Database is the log of one database of the lost cluster, and that database in the survivor.
type Database struct {
	clusterclient.Database
	From     Source
	peer     *client.Cluster
	survivor *contents.Live // nil if the survivor lacks the database
	shared   []string       // see Lost
}

// Survivor returns the database in the survivor, or nil if that lacks it.
func (d *Database) Survivor() *contents.Live { return d.survivor }

// InCluster returns a namespace of a lost cluster that runs again.
func InCluster(ctx context.Context, cluster *client.Cluster, namespace string, survivor *client.Cluster,
) (*Lost, error) {
	top, err := cluster.Topology(ctx, namespace)
	if err != nil {
		return nil, fmt.Errorf("--nodes: %w", err)
	}
	all := clusterclient.Databases(top, namespace)
	origins, err := originsOf(ctx, cluster, clusterclient.Databases(top, all[0].Home))
	if err != nil {
		return nil, fmt.Errorf("--nodes: %w", err)
	}
	lost, err := newLost(ctx, top.Cluster, origins, all[0].Home, survivor)
	if err != nil {
		return nil, err
	}
	for _, one := range all {
		live, err := contents.Open(ctx, cluster, one.Name)
		if err != nil {
			return nil, fmt.Errorf("--nodes: %w", err)
		}
		d, err := openDatabase(ctx, one, Running{live}, survivor)
		if err != nil {
			return nil, err
		}
		lost.add(d)
	}
	return lost, nil
}

// newLost checks that the survivor has changes of a cluster, or of one of its origins, in some database
// of the namespace home. Otherwise it is the wrong cluster, and every write would count as missing.
func newLost(ctx context.Context, cluster string, origins []string, home string, survivor *client.Cluster,
) (*Lost, error) {
	top, err := survivor.Topology(ctx, home)
	if err != nil {
		return nil, fmt.Errorf("--survivor: %w", err)
	}
	if top.Cluster == cluster {
		return nil, failure.New(failure.Invalid, "name nodes of two clusters", "both are cluster %s", cluster)
	}
	taken, err := originsOf(ctx, survivor, clusterclient.Databases(top, home))
	if err != nil {
		return nil, err
	}
	if shared := common(taken, append(origins, cluster)); len(shared) > 0 {
		return &Lost{Survivor: top.Cluster, shared: shared}, nil
	}
	return nil, failure.New(failure.NotFound, "name the cluster that its changes went to",
		"cluster %s never received anything from %s", top.Cluster, cluster)
}

func openDatabase(ctx context.Context, of clusterclient.Database, from Source, survivor *client.Cluster,
) (*Database, error) {
	live, err := contents.Open(ctx, survivor, of.Name)
	if err != nil && (of.Number == 0 || failure.Of(err).Code != failure.NotFound) {
		return nil, fmt.Errorf("--survivor: %w", err)
	}
	return &Database{Database: of, From: from, peer: survivor, survivor: live}, nil
}

// reach returns how far the survivor has the changes of others. A database that doesn't exist has none.
func (d *Database) reach(ctx context.Context) (*contents.Reach, error) {
	running, runs := d.From.(Running)
	switch {
	case d.survivor == nil:
		return &contents.Reach{}, nil
	case !runs || !running.Grown():
		return d.survivor.Reach(ctx)
	}
	return running.Lineage().Reach(ctx, d.survivor)
}

// Create creates a database in a cluster.
func Create(ctx context.Context, c *client.Cluster, d clusterclient.Database, password string) (*contents.Live, error) {
	err := c.OpenDatabase(ctx, d.Home, d.Number)
	if err != nil && failure.Of(err).Code == failure.NotSupported {
		err = use(ctx, c, d, password)
	}
	if err != nil {
		return nil, fmt.Errorf("creating database %s: %w", d.Name, err)
	}
	for began := time.Now(); ; { // another node may not know it yet
		live, err := contents.Open(ctx, c, d.Name)
		if err == nil || failure.Of(err).Code != failure.NotFound || time.Since(began) > giveUp {
			return live, err
		}
		if err := wait.For(ctx, 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// use reads a database. Nodes of an earlier release create it then.
func use(ctx context.Context, c *client.Cluster, d clusterclient.Database, password string) error {
	home, err := c.Redis(ctx, d.Home, password)
	if err != nil {
		return err
	}
	defer home.Close()
	conn := home.Conn()
	defer conn.Close()
	if err := conn.Select(ctx, d.Number).Err(); err != nil {
		return err
	}
	return conn.DBSize(ctx).Err()
}
