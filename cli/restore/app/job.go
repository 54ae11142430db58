package app

import (
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/direct"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/backup/settings"
	"github.com/zankv/zankv/cli/internal/backup/unfinished"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

// job is one run of the command. It reads and checks all databases before it writes to the first.
type job struct {
	c        *cli.Context
	say      func(string)
	progress *restore.Progress
	numbers  []int // of --database; nil means all
	only     pitr.Only

	// The target:
	namespace string
	nodes     []string
	top       *replaypb.TopologyResponse
	cluster   *client.Cluster
	attempt   *attempt

	home       *backupdir.Backup // the backup in --data
	chosen     string            // its manifest, if it was chosen among those of a folder
	parts      []*part           // by number
	temporary  temporaries
	lastChange time.Time        // that the archives have added
	tooLarge   int              // keys above a limit of the target
	lacks      []string         // what the target can't take
	settings   *settings.Result // nil without --settings
}

// part is a database to restore.
type part struct {
	backupdir.Database
	later    bool // it was first used after the backup
	contents []backupdir.Content
	options  restore.Options
	counts   restore.Counts
	existing restore.Existing // in a dry run
}

func (j *job) wants(number int) bool { return j.numbers == nil || slices.Contains(j.numbers, number) }

// lookUp finds the target namespace and its unfinished restores, unless the job has a target.
func (j *job) lookUp(namespace string) (err error) {
	if j.namespace != "" {
		return nil
	}
	if j.nodes, j.top, err = client.LookupNamespace(j.c.Context, j.c.String("nodes"), namespace); err != nil {
		return err
	}
	// A restore overwrites keys. A forgotten option must not choose a cluster in production.
	if !j.c.IsSet("nodes") && j.top.Cluster != program.LocalCluster {
		return failure.Misuse(fmt.Errorf("--nodes is missing: to restore into cluster %s on this machine, add --nodes %s",
			j.top.Cluster, program.LocalNode))
	}
	j.namespace, j.cluster = namespace, client.Dial(j.nodes)
	j.attempt, err = openAttempt(j)
	return err
}

// has reports whether the cluster had a namespace when the job began.
func (j *job) has(namespace string) bool { return slices.Contains(j.top.Namespaces, namespace) }

// exists reports whether the cluster has a database of a namespace.
func (j *job) exists(namespace string, number int) bool {
	return slices.ContainsFunc(clusterclient.Databases(j.top, namespace), func(d clusterclient.Database) bool {
		return d.Number == number && d.Home == namespace
	})
}

// choose opens the wanted databases of a backup.
func (j *job) choose(home *backupdir.Backup) error {
	if j.home = home; j.wants(0) {
		j.parts = append(j.parts, &part{Database: backupdir.Database{Backup: home}})
	}
	for _, d := range home.Further() {
		if !j.wants(d.Number) {
			continue
		}
		b, err := home.OpenDatabase(d)
		if err != nil {
			return j.without(d.Number, err)
		}
		j.parts = append(j.parts, &part{Database: backupdir.Database{Number: d.Number, Backup: b}})
	}
	return nil
}

// without adds to the error of a further database how to restore the others.
func (j *job) without(number int, err error) error {
	if number == 0 {
		return err
	}
	f := failure.Of(err)
	if f.Action != "" {
		f.Action += ". "
	}
	f.Action += fmt.Sprintf("To restore without database %d, name the others with --database", number)
	return f
}

// several reports whether the output has to name databases.
func (j *job) several() bool { return len(j.parts) > 1 || j.parts[0].Number > 0 }

// plan checks the files of all databases, and finds their targets.
func (j *job) plan() (err error) {
	c := j.c
	for _, n := range j.numbers {
		if !slices.ContainsFunc(j.parts, func(p *part) bool { return p.Number == n }) {
			return failure.New(failure.NotFound, "check --database", "the backup has no database %d", n)
		}
	}
	for _, p := range j.parts {
		if p.contents, err = restore.Check(c.Context, p.Backup, j.say, j.progress); err != nil {
			return err
		}
	}
	namespace := j.namespace
	if namespace == "" && j.several() {
		namespace = j.home.Manifest.Namespace
	} else if namespace == "" {
		if namespace, err = restore.Namespace(j.parts[0].contents); err != nil {
			return err
		}
	}
	if err := j.lookUp(namespace); err != nil {
		return err
	}
	if err := j.attempt.identify(j.home); err != nil {
		return err
	}
	credentials, err := direct.CredentialsOf(c.Context)
	if err != nil {
		return err
	}
	for _, p := range j.parts {
		p.options = restore.Options{
			Backup: p.Backup, Table: c.String("table"), Password: c.String("password"), IfAbsent: c.Bool("if-absent"),
			Anew: c.Bool("anew"), Keep: len(j.parts) > 1, KeysPerSecond: c.Int64("qps"), Now: time.Now, Say: j.say,
			Dial: credentials.Redis(j.top.GetCluster(), j.namespace).On(c.Context),
		}
		if p.options.Namespace, err = j.target(p.Number); err != nil {
			return err
		}
		if err := p.options.Validate(p.contents); err != nil {
			return err
		}
	}
	return nil
}

// target returns the namespace that a database of the backup goes to.
func (j *job) target(number int) (string, error) {
	if clusterclient.DatabaseOf(j.top, j.namespace).Number > 0 {
		if len(j.parts) > 1 {
			return "", failure.New(failure.Invalid, "choose one with --database, or name another namespace",
				"the backup has %d databases, and %s is a single one", len(j.parts), j.namespace)
		}
		return j.namespace, nil
	}
	name := database.Name(j.namespace, number)
	if j.has(name) && !j.exists(j.namespace, number) {
		return "", j.without(number, failure.New(failure.Exists, "",
			"namespace %s of cluster %s isn't database %d of %s", name, j.top.Cluster, number, j.namespace))
	}
	return name, nil
}

// restore writes all databases. One without content isn't created, because it would cost partitions.
func (j *job) restore(record *unfinished.Run) (err error) {
	if j.c.Bool("anew") { // also the databases that this run may not reach
		if err := j.forget(); err != nil {
			return err
		}
	}
	for _, p := range j.parts {
		if p.options.Record = record; !j.has(p.options.Namespace) {
			if p.empty() {
				continue
			}
			p.options.NewDatabase = p.Number
		}
		if p.counts, err = restore.Run(j.c.Context, p.options, p.contents, j.top, j.progress); err != nil {
			return p.named(err)
		}
	}
	return j.forget()
}

// forget removes the journals that completed databases keep.
func (j *job) forget() error {
	for _, p := range j.parts {
		if p.options.Keep {
			if err := restore.Forget(&p.options, j.top.Cluster); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *part) empty() bool {
	return len(p.Files) == 0 && len(p.Manifest.Libraries)+len(p.Manifest.Indexes) == 0
}

// prefix returns the beginning of messages about a further database.
func (p *part) prefix() string {
	if p.Number == 0 {
		return ""
	}
	return fmt.Sprintf("database %d: ", p.Number)
}

func (p *part) named(err error) error { return fmt.Errorf("%s%w", p.prefix(), err) }
