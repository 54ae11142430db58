// Command restore writes the keys of a backup into a cluster.
package main

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// version is set by the build.
var version string

func main() { program.Main(newApp) }

const description = `The whole backup is checked first. If a file is damaged, nothing is restored. Each key in the backup then replaces the one in the cluster; --if-absent leaves existing keys alone. Keys
that expired in the meantime are left out. An interrupted run continues when the same command is repeated.

Files of the original backup tool can be restored, too.

Examples:
   restore -lookup 10.1.0.1:18001 -data /backup/hash:2026-12-23:default:users.db
   restore -lookup 10.1.0.1:12382 -data /backup -ns copy -qps 0
   restore -lookup 10.1.0.1:12382 -data /backup --dry-run`

func newApp(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	app := program.Prepare(&cli.App{
		Name:        "restore",
		Usage:       "write the keys of a backup into a cluster",
		UsageText:   "restore -lookup HOST:PORT[,…] -data PATH [-ns NAMESPACE] [-table TABLE] [-qps 1000]",
		Version:     program.Version(version),
		Description: description,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "lookup", Usage: "`HOST:PORT[,…]` of placement drivers, or gRPC addresses of data nodes"},
			&cli.StringFlag{Name: "data", Usage: "`PATH` of a folder with one backup, of a manifest, of a single file, or of redis-server's dump.rdb; the first three may be in a bucket: s3://BUCKET/PREFIX"},
			&cli.StringFlag{Name: "ns", Usage: "`NAMESPACE` to restore into; without it, the one in the backup"},
			&cli.StringFlag{Name: "table", Usage: "`TABLE` to restore into; without it, the one in the backup"},
			&cli.Int64Flag{Name: "qps", Value: 1000, Usage: "write at most this `NUMBER` of keys a second; 0: no limit"},
			&cli.StringFlag{Name: "to", Usage: "restore the state at this `TIME`, as 2026-12-18T10:00:00Z, or latest: adds the changes since the backup, from its archive. It can also be a position for each partition, as 0=2-1041,1=2-99"},
			&cli.StringFlag{Name: "archive", DefaultText: "the one of backup --archive", Usage: "take the changes from this `URI` of a file:// or s3:// changefeed, or its folder"},
			&cli.StringFlag{Name: "only", Usage: "restore only this `TABLE`; or TABLE:PATTERN, or :PATTERN for keys without a table, in the syntax of KEYS"},
			&cli.BoolFlag{Name: "if-absent", DisableDefaultText: true, Usage: "leave existing keys alone"},
			&cli.BoolFlag{Name: "dry-run", DisableDefaultText: true, Usage: "only check the backup and the target"},
			&cli.BoolFlag{Name: "anew", DisableDefaultText: true, Usage: "begin at the first key, even if an earlier run was interrupted"},
			&cli.StringFlag{Name: "password", EnvVars: []string{"ZANKV_PASSWORD"}, Usage: "the namespace's `PASSWORD`, if it has one"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print the result as JSON"},
		},
	})
	app.Action = func(c *cli.Context) error { return failure.Interrupted(run(c)) }
	return app
}

func run(c *cli.Context) (err error) {
	switch {
	case c.Args().Present():
		return failure.Misuse(fmt.Errorf("%q isn't an option; see restore --help", c.Args().First()))
	case c.String("data") == "":
		return failure.Misuse(errors.New("-data is missing: name a folder with a backup, or a file"))
	case c.Int64("qps") < 0:
		return failure.Misuse(errors.New("-qps: want a number from 0 on"))
	case c.IsSet("only") && c.String("only") == "":
		return failure.Misuse(errors.New("--only is empty: name a table or keys, or leave it out"))
	}
	var state restore.Progress
	display := term.ShowProgress(c.App.ErrWriter, state.String)
	defer display.End()
	namespace := c.String("ns")
	var top *replaypb.TopologyResponse
	if namespace != "" { // a mistake should show before the long work
		if _, top, err = client.LookupNamespace(c.Context, c.String("lookup"), namespace); err != nil {
			return err
		}
	}
	b, temporary, err := input(c, display.Say, &state)
	defer func() { err = errors.Join(err, tidy(temporary, err == nil)) }()
	if err != nil {
		return err
	}
	contents, err := restore.Check(c.Context, b, display.Say, &state)
	if err != nil {
		return err
	}
	if namespace == "" {
		if namespace, err = restore.Namespace(contents); err != nil {
			return err
		}
		if _, top, err = client.LookupNamespace(c.Context, c.String("lookup"), namespace); err != nil {
			return err
		}
	}
	if c.Bool("dry-run") {
		display.End()
		return report(c, b, contents, top.Cluster, namespace)
	}
	began := time.Now()
	counts, err := restore.Run(c.Context, restore.Options{
		Backup: b, Namespace: namespace, Table: c.String("table"), Password: c.String("password"), IfAbsent: c.Bool("if-absent"), Anew: c.Bool("anew"),
		KeysPerSecond: c.Int64("qps"), Now: time.Now, Say: display.Say,
	}, contents, top, &state)
	display.End()
	if err != nil {
		return err
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, counts)
	}
	line := fmt.Sprintf("%s restored into %s of cluster %s in %s", term.Count(uint64(counts.Restored), "key"), namespace, top.Cluster, term.Seconds(time.Since(began).Seconds()))
	if counts.Existing > 0 {
		line += fmt.Sprintf("; %d exist and were left alone", counts.Existing)
	}
	if counts.Expired > 0 {
		line += fmt.Sprintf("; %d had expired", counts.Expired)
	}
	_, err = fmt.Fprintln(c.App.Writer, line)
	return err
}

// input returns the backup to restore. It may have to make it first, of another one, in temporary
// folders, which it returns even after an error.
func input(c *cli.Context, say func(string), state *restore.Progress) (b *backupdir.Backup, temporary []string, err error) {
	folder := func(beside, kind, content string) string {
		dir := hidden(beside, kind, content)
		temporary = append(temporary, dir)
		return dir
	}
	path := c.String("data")
	if strings.HasSuffix(path, ".rdb") {
		if s3.Is(path) {
			return nil, nil, failure.Misuse(errors.New("-data: copy the RDB file to this machine first"))
		}
		if c.String("ns") == "" {
			return nil, nil, failure.Misuse(errors.New("-ns is missing: an RDB file doesn't name the namespace"))
		}
		dir := folder(filepath.Dir(path), "rdb", filepath.Base(path))
		if err := convert.FromRDB(path, dir, c.String("ns")); err != nil {
			return nil, temporary, err
		}
		path = dir
	}
	to, err := moment(c)
	if err != nil {
		return nil, temporary, err
	}
	if c.IsSet("to") {
		path = latest(path, &to)
	}
	if b, err = backupdir.Open(path); err != nil {
		return nil, temporary, err
	}
	scattered, err := convert.IsOriginal(b)
	if err == nil && (scattered || b.Manifest == nil && c.IsSet("only")) {
		b, err = convert.FromOriginal(c.Context, b, folder(b.Dir, "original", path), say)
	}
	if err == nil && (c.IsSet("to") || c.IsSet("archive") || c.IsSet("only")) {
		content := fmt.Sprintf("%q %q %q %v", c.String("archive"), c.String("only"), c.String("data"), to)
		b, err = atMoment(c, b, to, folder(b.Dir, "moment", content), say, state)
	}
	return b, temporary, err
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
		errs = append(errs, os.RemoveAll(dir))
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

// latest returns the manifest of the last backup before a moment, if the path is a folder with
// complete backups of one namespace. Otherwise it returns the path.
func latest(path string, to *pitr.Moment) string {
	all, err := backupdir.List(path)
	if err != nil {
		return path
	}
	var last *backupfmt.Manifest
	name := ""
	for i := range all {
		m := all[i].Manifest
		if m == nil || !m.Whole() {
			continue
		}
		if last != nil && (m.Cluster != last.Cluster || m.Namespace != last.Namespace) {
			return path
		}
		late := slices.ContainsFunc(m.Cuts, func(c backupfmt.Cut) bool { return !to.Follows(&c) })
		if last == nil || !late && m.Finished.After(last.Finished) {
			last, name = m, all[i].Name
		}
	}
	if last == nil {
		return path
	}
	if s3.Is(path) {
		return backupdir.Join(path, name)
	}
	return strings.TrimRight(path, "/") + "/" + name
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
func atMoment(c *cli.Context, base *backupdir.Backup, to pitr.Moment, dir string, say func(string), state *restore.Progress) (*backupdir.Backup, error) {
	archive, err := source(c, base)
	if err != nil {
		return nil, err
	}
	o := pitr.Options{Base: base, Archive: archive, To: to, Dir: dir, Only: pitr.ParseOnly(c.String("only"))}
	if _, err := restore.Check(c.Context, base, say, state); err != nil {
		return nil, err
	}
	result, err := pitr.Make(c.Context, o)
	if err != nil {
		return nil, err
	}
	if o.Archive != nil {
		say(told(&result, !to.Latest()))
	}
	b, err := backupdir.Open(result.Manifest)
	if err == nil && len(b.Files) == 0 && c.IsSet("only") {
		err = failure.New(failure.NotFound, "want TABLE, TABLE:PATTERN, or :PATTERN for keys without a table", "--only %s: there was no such key", c.String("only"))
	}
	return b, err
}

// told says how far the changes go. With ends, --to named their end.
func told(r *pitr.Result, ends bool) string {
	line := "there was no change since the backup"
	if r.Changes > 0 {
		line = fmt.Sprintf("added %s since the backup, the last one from %s", term.Count(uint64(r.Changes), "change"), r.Last.Format(time.RFC3339Nano))
	}
	if r.Ended && ends {
		line += "; the archive of a partition ends before --to, so later changes may be missing"
	}
	if r.Streams > 0 {
		line += fmt.Sprintf("; %s at that moment aren't in it, because the backup was made without streams", term.Count(uint64(r.Streams), "stream"))
	}
	return line
}

// report prints what would be restored.
func report(c *cli.Context, b *backupdir.Backup, contents []backupdir.Content, cluster, namespace string) error {
	if c.Bool("json") {
		files := make([]map[string]any, len(contents))
		for i, file := range contents {
			files[i] = map[string]any{"name": b.Files[i].Name, "keys": file.Keys, "bytes": file.Bytes}
		}
		return feeds.JSONLine(c.App.Writer, map[string]any{"cluster": cluster, "namespace": namespace, "files": files})
	}
	t := term.NewTable("FILE", ">KEYS", ">SIZE")
	for i, file := range contents {
		t.Row(b.Files[i].Name, fmt.Sprint(file.Keys), term.Bytes(file.Bytes))
	}
	if _, err := t.WriteTo(c.App.Writer); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.App.Writer, "the files are intact and would be restored into %s of cluster %s\n", namespace, cluster)
	return err
}
