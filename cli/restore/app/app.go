// Package app has the options, the help and the actions of the command restore.
package app

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/backup/settings"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

const description = `The whole backup is checked first. If a file is damaged or a key exceeds a limit of the
cluster, nothing is restored. Each key in the backup then replaces the one in the cluster; --if-absent keeps
existing keys. Keys that have expired since the backup are skipped. To resume an interrupted run, run the same
command again, on any machine. It keeps its backup and its point in time. Until it ends, the cluster reports
restore-unfinished.

Files of the original backup tool can be restored, too.

Examples:
   restore --nodes 10.1.0.1:12382 --data /backup/hash:2026-12-23:default:users.db
   restore --nodes 10.1.0.1:12382 --data /backup --namespace copy --qps 0
   restore --nodes 10.1.0.1:12382 --data /backup --dry-run`

// New returns the command, for one call of program.Run.
func New(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	app := program.Prepare(&cli.App{
		Name:        "restore",
		Usage:       "write the keys of a backup into a cluster",
		UsageText:   "restore [--nodes HOST:PORT[,…]] --data PATH [--namespace NAMESPACE] [--table TABLE] [--qps 1000]",
		Description: description,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "nodes", Aliases: []string{"lookup"}, Value: program.LocalNode,
				Usage: "`HOST:PORT[,…]` of data nodes (gRPC), or of placement drivers; required unless " +
					"the cluster's id is local"},
			&cli.StringFlag{Name: "data",
				Usage: "`PATH` of a directory with one backup, of a manifest, of a single file, or of redis-server's " +
					"dump.rdb; the first three may be in a bucket: s3://BUCKET/PREFIX"},
			&cli.StringFlag{Name: "namespace", Aliases: []string{"ns"}, DefaultText: "the backup's",
				Usage: "`NAMESPACE` to restore into"},
			&cli.StringFlag{Name: "table", DefaultText: "the backup's", Usage: "`TABLE` to restore into"},
			&cli.Int64Flag{Name: "qps", Value: 1000, Usage: "write at most this `NUMBER` of keys per second; 0: no limit"},
			&cli.StringFlag{Name: "to",
				Usage: "point-in-time recovery: add the archived changes since the backup, " +
					"up to and including this `TIME`. " +
					"It is a time (2026-12-18T10:00:00Z), latest, or a position for each partition (0=2-1041,1=2-99)"},
			&cli.StringFlag{Name: "before",
				Usage: "like --to, but without the changes at this `TIME`, such as a FLUSHDB that zankv-cdc tail shows"},
			&cli.StringFlag{Name: "archive", DefaultText: "the one of backup --archive", Usage: "take the changes from this `URI` of a file:// or s3:// changefeed, or from its directory"},
			&cli.StringSliceFlag{Name: "only", KeepSpace: true,
				Usage: "restore only this `TABLE`; or TABLE:PATTERN, or :PATTERN for keys without a table, in the " +
					"syntax of KEYS. Repeat it for more"},
			program.DatabasesFlag(),
			&cli.BoolFlag{Name: "settings", DisableDefaultText: true,
				Usage: "also restore the users, settings, scripts and changefeeds of backup --settings; changefeeds " +
					"come back paused"},
			&cli.BoolFlag{Name: "if-absent", DisableDefaultText: true, Usage: "keep existing keys"},
			&cli.BoolFlag{Name: "skip-too-large", DisableDefaultText: true,
				Usage: "skip and list the keys that exceed a limit of the cluster; the exit code is then 1"},
			&cli.BoolFlag{Name: "overwrite-peers", DisableDefaultText: true,
				Usage: "in a rebuilt cluster, let the restored keys overwrite newer data in linked clusters"},
			&cli.BoolFlag{Name: "dry-run", DisableDefaultText: true,
				Usage: "only check the backup and the target, and count the keys that would be overwritten"},
			&cli.BoolFlag{Name: "rdb-skip", DisableDefaultText: true,
				Usage: "skip and list the data of an RDB file that ZanKV can't store"},
			&cli.BoolFlag{Name: "anew", DisableDefaultText: true,
				Usage: "after an interrupted run, choose the backup and the time again, and start from the first key"},
			&cli.BoolFlag{Name: "abandon", DisableDefaultText: true,
				Usage: "restore nothing, but end all unfinished restores of the namespace; their keys stay"},
			&cli.StringFlag{Name: "password", EnvVars: []string{"ZANKV_PASSWORD"}, Usage: "the namespace's `PASSWORD`, if it has one"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print the result as JSON"},
		},
	})
	app.Action = func(c *cli.Context) error { return failure.Interrupted(run(c)) }
	app.Flags, app.Action = append(app.Flags, program.PasswordFlags()...), program.WithPassword(app.Action)
	app.Flags, app.Action = append(app.Flags, program.CredentialFlags()...), program.WithCredentials(app.Action)
	return app
}

func run(c *cli.Context) (err error) {
	switch {
	case c.Args().Present():
		return failure.Misuse(fmt.Errorf("%q isn't an option; see restore --help", c.Args().First()))
	case c.String("data") == "" && !c.Bool("abandon"):
		return failure.Misuse(errors.New("--data is missing: name a directory with a backup, or a file"))
	case c.Int64("qps") < 0:
		return failure.Misuse(errors.New("--qps: want 0 or more"))
	}
	var state restore.Progress
	display := term.ShowProgress(c.App.ErrWriter, state.String)
	defer display.End()
	j := &job{c: c, say: display.Say, progress: &state}
	defer func() {
		if err = errors.Join(err, j.temporary.remove(err == nil && !c.Bool("dry-run"))); j.cluster != nil {
			j.cluster.Close()
		}
	}()
	if j.numbers, err = program.Databases(c); err != nil {
		return err
	}
	if j.only, err = selectors(c); err != nil {
		return err
	}
	if namespace := c.String("namespace"); namespace != "" { // a mistake should show before the long work
		if err := j.lookUp(namespace); err != nil {
			return err
		}
	}
	if c.Bool("abandon") {
		display.End()
		return abandon(j)
	}
	lineage, err := check(j)
	if err != nil {
		return err
	}
	settings, err := j.openSettings()
	if err != nil {
		return err
	}
	began := time.Now()
	report := func() error { return j.reportCounts(time.Since(began)) }
	if c.Bool("dry-run") {
		err, report = countExisting(j), j.reportPlan
	} else {
		err = execute(j, lineage, settings)
	}
	if display.End(); err != nil {
		return err
	}
	return cmp.Or(report(), j.incomplete())
}

// check reads the backup and asks the target. It writes nothing there.
func check(j *job) (lineage, error) {
	for _, step := range []func() error{j.input, j.plan, j.inspect} {
		if err := step(); err != nil {
			return lineage{}, err
		}
	}
	l, err := j.inspectPeers()
	if err != nil {
		return l, err
	}
	var echoed time.Time
	if m := j.home.Manifest; m != nil && (m.Cluster == j.top.Cluster || l.linked) &&
		database.Belongs(m.Namespace, j.attempt.home) {
		echoed = j.lastChange
	}
	if err := j.attempt.inspect(j.parts, echoed); err != nil {
		return l, err
	}
	return l, j.inspectLatest(l)
}

// execute changes the target, which knows of the restore from before the first key until after the last. The
// settings follow that, because they may lock this login out.
func execute(j *job, l lineage, restorer *settings.Restorer) error {
	record, err := j.attempt.begin(j.home)
	if err != nil {
		return err
	}
	if err := j.mark(l); err != nil {
		return err
	}
	if err := j.restore(record); err != nil {
		return err
	}
	if err := record.Finish(j.c.Context); err != nil {
		return err
	}
	j.attempt.release(j.attempt.id)
	return j.restoreSettings(restorer)
}
