// Package app has the options, the help and the actions of the command restore.
package app

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

const description = `The whole backup is checked first. If a file is damaged or a key exceeds a limit of the
cluster, nothing is restored. Each key in the backup then replaces the one in the cluster; --if-absent keeps
existing keys. Keys that have expired since the backup are skipped. To resume an interrupted run, run the same
command again.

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
				Usage: "point-in-time recovery: add the archived changes since the backup, up to this `TIME`. It is " +
					"a time (2026-12-18T10:00:00Z), latest, or a position for each partition (0=2-1041,1=2-99)"},
			&cli.StringFlag{Name: "archive", DefaultText: "the one of backup --archive", Usage: "take the changes from this `URI` of a file:// or s3:// changefeed, or from its directory"},
			&cli.StringFlag{Name: "only", Usage: "restore only this `TABLE`; or TABLE:PATTERN, or :PATTERN for keys without a table, in the syntax of KEYS"},
			&cli.StringFlag{Name: "database", Usage: "restore only the databases with these `NUMBERS`, as 0,2"},
			&cli.BoolFlag{Name: "settings", DisableDefaultText: true,
				Usage: "also restore the users, settings, scripts and changefeeds of backup --settings; changefeeds " +
					"come back paused"},
			&cli.BoolFlag{Name: "if-absent", DisableDefaultText: true, Usage: "keep existing keys"},
			&cli.BoolFlag{Name: "skip-too-large", DisableDefaultText: true,
				Usage: "skip and list the keys that exceed a limit of the cluster; the exit code is then 1"},
			&cli.BoolFlag{Name: "overwrite-peers", DisableDefaultText: true,
				Usage: "in a rebuilt cluster, let the restored keys overwrite newer data in linked clusters"},
			&cli.BoolFlag{Name: "dry-run", DisableDefaultText: true, Usage: "only check the backup and the target"},
			&cli.BoolFlag{Name: "rdb-skip", DisableDefaultText: true,
				Usage: "skip and list the data of an RDB file that ZanKV can't store"},
			&cli.BoolFlag{Name: "anew", DisableDefaultText: true, Usage: "start from the first key, even if an earlier run was interrupted"},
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
	case c.String("data") == "":
		return failure.Misuse(errors.New("--data is missing: name a directory with a backup, or a file"))
	case c.Int64("qps") < 0:
		return failure.Misuse(errors.New("--qps: want 0 or more"))
	case c.IsSet("only") && c.String("only") == "":
		return failure.Misuse(errors.New("--only is empty: name a table or keys, or leave it out"))
	}
	var state restore.Progress
	display := term.ShowProgress(c.App.ErrWriter, state.String)
	defer display.End()
	j := &job{c: c, say: display.Say, progress: &state, namespace: c.String("namespace")}
	if j.numbers, err = numbers(c); err != nil {
		return err
	}
	if j.namespace != "" { // a mistake should show before the long work
		if err := j.lookUp(); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, tidy(j.temporary, err == nil)) }()
	if err := j.input(); err != nil {
		return err
	}
	if err := j.plan(); err != nil {
		return err
	}
	if err := j.inspect(); err != nil {
		return err
	}
	lineage, err := j.inspectPeers()
	if err != nil {
		return err
	}
	if err := j.inspectLatest(lineage); err != nil {
		return err
	}
	cluster := client.Dial(j.nodes)
	defer cluster.Close()
	settings, err := j.openSettings(cluster)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		display.End()
		return cmp.Or(j.reportPlan(), j.incomplete())
	}
	if err := j.mark(lineage); err != nil {
		return err
	}
	began := time.Now()
	if err = j.restore(); err == nil {
		err = j.restoreSettings(settings)
	}
	display.End()
	if err != nil {
		return err
	}
	return cmp.Or(j.reportCounts(time.Since(began)), j.incomplete())
}

// folder returns the name of a temporary folder, which is removed at the end of the job.
func (j *job) folder(beside, kind, content string) string {
	dir := hidden(beside, kind, content)
	j.temporary = append(j.temporary, dir)
	return dir
}

// input finds the backups to restore. It may have to make them first, of other ones.
func (j *job) input() error {
	c := j.c
	path := c.String("data")
	if strings.HasSuffix(path, ".rdb") {
		if s3.Is(path) {
			return failure.Misuse(errors.New("--data: copy the RDB file to this machine first"))
		}
		if c.String("namespace") == "" {
			return failure.Misuse(errors.New("--namespace is missing: an RDB file doesn't name the namespace"))
		}
		dir := j.folder(filepath.Dir(path), "rdb", filepath.Base(path))
		j.temporary = append(j.temporary, filepath.Join(dir, backupdir.DatabasesFolder)) // it has journals, too
		o := convert.FromOptions{Namespace: c.String("namespace"), Databases: j.numbers, Skip: c.Bool("rdb-skip"), Say: j.say}
		if err := convert.FromRDB(path, dir, o); err != nil {
			return err
		}
		path = dir
	}
	to, err := moment(c)
	if err != nil {
		return err
	}
	if c.IsSet("to") {
		j.chosen = lastBefore(path, &to, j.say)
		path = cmp.Or(j.chosen, path)
	}
	b, err := backupdir.Open(path)
	if err != nil {
		return err
	}
	if b.Manifest == nil {
		j.say("warning: " + b.Lacks())
	}
	scattered, err := convert.IsOriginal(b)
	if err == nil && (scattered || b.Manifest == nil && c.IsSet("only")) {
		b, err = convert.FromOriginal(c.Context, b, j.folder(b.Dir, "original", path), j.say)
	}
	if err != nil {
		return err
	}
	if err := j.choose(b); err != nil {
		return err
	}
	if c.IsSet("to") || c.IsSet("archive") || c.IsSet("only") {
		return j.advance(to)
	}
	return nil
}

// hidden returns a name for a temporary folder in dir, which nobody else uses. It is the same for
// the same content. If dir can't be written to, the folder is elsewhere.
func hidden(dir, kind, content string) string {
	if work, err := backupdir.Work(dir); err == nil {
		dir = work
	}
	if unix.Access(dir, unix.W_OK) != nil {
		if whole, err := filepath.Abs(dir); err == nil {
			content = whole + " " + content
		}
		dir = os.TempDir()
	}
	sum := sha256.Sum256([]byte(content))
	return filepath.Join(dir, "."+kind+"-"+hex.EncodeToString(sum[:8]))
}

// tidy removes temporary folders. Those of a run that broke off stay if one has a journal. The run
// may have left a half of a collection, and only the journal knows that.
func tidy(folders []string, succeeded bool) error {
	var errs []error
	for _, dir := range folders {
		if there, err := restore.Interrupted(dir); !succeeded && (there || err != nil) {
			return err
		}
	}
	for _, dir := range folders {
		errs = append(errs, durable.Remove(dir))
	}
	return errors.Join(errs...)
}

// moment returns the one in --to, or the latest one.
func moment(c *cli.Context) (pitr.Moment, error) {
	if !c.IsSet("to") {
		return pitr.Moment{}, nil
	}
	to, err := pitr.ParseMoment(c.String("to"))
	if err != nil {
		err = failure.Misuse(fmt.Errorf("--to: %w", err))
	}
	return to, err
}

// source returns the archive that has the changes since a backup, or nil if the backup's own state
// is wanted.
func source(c *cli.Context, base *backupdir.Backup) (*backupfmt.Archive, error) {
	switch {
	case c.IsSet("archive"):
		return &backupfmt.Archive{URI: c.String("archive")}, nil
	case !c.IsSet("to"):
		return nil, nil
	case base.Manifest == nil || base.Manifest.Archive == nil:
		return nil, failure.Misuse(errors.New("--archive is missing: the backup doesn't name the archive that continues it"))
	}
	return base.Manifest.Archive, nil
}

// atMoment makes the backup of a moment with the keys in --only, in a folder.
func (j *job) atMoment(p *part, to pitr.Moment, dir string) (*backupdir.Backup, error) {
	c, base := j.c, p.Backup
	say := func(line string) { j.say(p.prefix() + line) }
	archive, err := source(c, base)
	if err != nil {
		return nil, err
	}
	o := pitr.Options{Base: base, Archive: archive, To: to, Dir: dir, Only: pitr.ParseOnly(c.String("only"))}
	if _, err := restore.Check(c.Context, base, say, j.progress); err != nil {
		return nil, err
	}
	result, err := pitr.Make(c.Context, o)
	if err != nil {
		return nil, err
	}
	if o.Archive != nil {
		say(told(&result))
	}
	for _, damage := range result.Damage {
		j.lacks = append(j.lacks, p.prefix()+"the restore may lack the latest changes: "+damage.Error())
	}
	const unknown = "changes of function libraries since the backup may be missing, " +
		"and so may those of indexes, because "
	switch why := result.LibrariesUnknown; {
	case why == "":
	case result.LibrariesUsed:
		j.lacks = append(j.lacks, p.prefix()+unknown+why)
	default: // what earlier releases have stored must stay restorable with exit code 0
		say("warning: " + unknown + why)
	}
	return backupdir.Open(result.Manifest)
}

// told says how far the changes go.
func told(r *pitr.Result) string {
	line := "there was no change since the backup"
	if r.Changes > 0 {
		line = fmt.Sprintf("added %s since the backup, the last one from %s", term.Count(uint64(r.Changes), "change"), r.Last.Format(time.RFC3339Nano))
	}
	if r.Streams > 0 {
		line += fmt.Sprintf("; %s at that moment aren't in it, because the backup was made without streams", term.Count(uint64(r.Streams), "stream"))
	}
	return line
}
