// Package app has the options, the help and the actions of the command backup.
package app

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/command/rdb"
)

const description = `Each partition is read at one position, while clients keep writing. Its keys go to files named
type:yyyy-mm-dd:namespace:table.db in --data-dir. A manifest (.json) beside them marks a complete backup. To resume
an interrupted backup, run the same command again. Each table in --table gets a backup of its own.

Examples:
   backup --nodes 10.1.0.1:12382 --namespace default --table users
   backup --nodes 10.1.0.1:12382,10.1.0.2:12382 --namespace default --data-dir /backup --qps 0 --archive file:///backup/archive
   backup print /backup/hash:2026-12-23:default:users.db`

// New returns the command, for one call of program.Run.
func New(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	app := program.Prepare(&cli.App{
		Name:        "backup",
		Usage:       "back up the keys of a namespace to files that restore reads",
		UsageText:   "backup [--nodes HOST:PORT[,…]] [--namespace NAMESPACE] [--table TABLE] [--data-dir data] [--type all|kv[,hash,set,zset,list,stream]] [--qps 1000]",
		Description: description,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands:    []*cli.Command{printCommand(), verifyCommand(), pruneCommand()},
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "nodes", Aliases: []string{"lookup"}, Value: program.LocalNode,
				Usage: "`HOST:PORT[,…]` of data nodes (gRPC), or of placement drivers"},
			&cli.StringFlag{Name: "namespace", Aliases: []string{"ns"}, Value: "default",
				Usage: "`NAMESPACE` to back up, with all its databases"},
			program.TablesFlag(),
			&cli.StringFlag{Name: "data-dir", Aliases: []string{"data_dir"}, Value: "data",
				Usage: "`DIRECTORY` for the files, or s3://BUCKET/PREFIX"},
			&cli.StringFlag{Name: "type", Value: "all", Usage: "`TYPES` of keys: all, or some of kv,hash,set,zset,list,stream"},
			&cli.Int64Flag{Name: "qps", Value: 1000, Usage: "read at most this `NUMBER` of keys per second; 0: no limit"},
			&cli.Int64Flag{Name: "bytes-per-second", Usage: "read at most this many `BYTES` per second; 0: no limit"},
			&cli.Int64Flag{Name: "parallel",
				Usage: "read this `NUMBER` of partitions in parallel; 0: up to 4, fewer if --qps is low"},
			&cli.BoolFlag{Name: "again", DisableDefaultText: true,
				Usage: "take a further backup if the directory has today's already"},
			&cli.BoolFlag{Name: "stale", DisableDefaultText: true,
				Usage: "don't ask the leaders for their positions. Use it for partitions that lost their quorum; the " +
					"latest writes may be missing"},
			&cli.StringFlag{Name: "archive",
				Usage: "also archive all changes to this `URL`, for point-in-time recovery with restore --to: " +
					"file:///directory or s3://BUCKET/PREFIX. The nodes and this machine must have access to it"},
			&cli.BoolFlag{Name: "settings", DisableDefaultText: true,
				Usage: "also back up the users and the password as hashes, the settings that clients notice, the " +
					"scripts, and the changefeeds' definitions"},
			&cli.StringFlag{Name: "format", Value: "zankv",
				Usage: "`FORMAT` of the backup: zankv, or rdb to also write a dump.rdb for redis-server"},
			&cli.StringFlag{Name: "rdb-server", Value: "redis7.0",
				Usage: "`SERVER` that will load the RDB file: " + rdb.ServerNames},
			&cli.BoolFlag{Name: "rdb-skip", DisableDefaultText: true,
				Usage: "skip and list the keys that --rdb-server can't load"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print the result as JSON"},
		},
	})
	app.Flags = append(app.Flags, regularFlags()...)
	app.Action = func(c *cli.Context) error { return failure.Interrupted(run(c)) }
	app.Flags, app.Action = append(app.Flags, program.PasswordFlags()...), program.WithPassword(app.Action)
	app.Flags, app.Action = append(app.Flags, program.CredentialFlags()...), program.WithCredentials(app.Action)
	return app
}

// types returns the types that --type names.
func types(list string) ([]backupfmt.Type, error) {
	names := program.List([]string{list}, false)
	if slices.Equal(names, []string{"all"}) {
		return backupfmt.Types, nil
	}
	var all []backupfmt.Type
	for _, name := range names {
		t, err := backupfmt.ParseType(name)
		if err != nil {
			return nil, fmt.Errorf("--type: %w, or all alone", err)
		}
		all = append(all, t)
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == 0 {
		return nil, errors.New("--type is empty")
	}
	return all, nil
}

func run(c *cli.Context) error {
	if c.Args().Present() {
		return failure.New(failure.Usage, program.LikelyCommand(c),
			"%q is neither an option nor a command; see backup --help", c.Args().First())
	}
	kinds, err := types(c.String("type"))
	if err != nil {
		return failure.Misuse(err)
	}
	for _, name := range []string{"qps", "bytes-per-second", "parallel"} {
		if c.Int64(name) < 0 {
			return failure.Misuse(fmt.Errorf("--%s: want 0 or more", name))
		}
	}
	format := c.String("format")
	if format != "zankv" && format != "rdb" {
		return failure.Misuse(fmt.Errorf("--format: got %q, want zankv or rdb", format))
	}
	server, err := rdbServer(c)
	if err != nil {
		return err
	}
	if c.Bool("stale") && c.IsSet("archive") {
		return failure.Misuse(errors.New("--archive and --stale contradict each other: choose one"))
	}
	if err := checkRegularFlags(c); err != nil {
		return failure.Misuse(err)
	}
	tables := program.Names(c, "table")
	if len(tables) == 0 {
		if strings.Join(c.StringSlice("table"), "") != "" {
			return failure.Misuse(errors.New("--table names nothing"))
		}
		tables = []string{""}
	}
	j := &job{kinds: kinds, server: server}
	if err := j.backUpEach(c, tables); err != nil {
		return err
	}
	if len(tables) > 1 && !j.hasKeys { // they may be the halves of one name with a comma
		return failure.New(failure.NotFound, program.TablesHint, "none of the tables has a key")
	}
	if err := j.cluster.note(c, true); err != nil {
		fmt.Fprintln(c.App.ErrWriter, "warning: the cluster wasn't told of this backup, so it can't tell when one "+
			"is overdue: "+term.Plain(err.Error()))
	}
	return nil
}

// job makes the backups of one command line.
type job struct {
	kinds  []backupfmt.Type
	server rdb.Server

	cluster target // as the last backup has found it
	hasKeys bool   // in any of the backups
}

// backUpEach goes on after a table that has today's backup already, so that a repeated command reaches the
// table that was interrupted. It still returns that error, because the backup may be hours old.
func (j *job) backUpEach(c *cli.Context, tables []string) error {
	if len(tables) == 1 {
		return j.backUp(c, tables[0])
	}
	var last *failure.Failure
	var left []string
	for i, table := range tables {
		err := j.backUp(c, table)
		if err == nil {
			continue
		}
		if last = failure.Of(failure.Interrupted(err)); last.Code != failure.Exists {
			left = append(left, tables[i:]...)
			break
		}
		left = append(left, table)
	}
	if last == nil {
		return nil
	}
	last.Message += fmt.Sprintf(" (not backed up by this run: %q)", left)
	return last
}

// backUp makes the backup of one table, or of all keys if table is "".
func (j *job) backUp(c *cli.Context, table string) error {
	var state dump.Progress
	display := term.ShowProgress(c.App.ErrWriter, state.String)
	defer display.End()
	cluster, err := reach(c, func(line string) { display.Say(program.WithAddresses(c, line)) })
	nodes, top, all := cluster.nodes, cluster.top, cluster.all
	defer all.close()
	if err != nil {
		return err
	}
	settings, leftOut, err := readSettings(c, nodes, top, all[0].Archive)
	if err != nil {
		return err
	}
	began, whole := time.Now(), table == "" && len(j.kinds) == len(backupfmt.Types)
	manifest, _, err := dump.Run(c.Context, dump.Options{
		Nodes: nodes, Namespace: c.String("namespace"), Table: table,
		Types: j.kinds, Dir: c.String("data-dir"),
		KeysPerSecond: c.Int64("qps"), BytesPerSecond: c.Int64("bytes-per-second"), Parallel: int(c.Int64("parallel")), AtLeast: all[0].AtLeast,
		Archive: all[0].Archive, Databases: all.further(), Version: program.Version(), Now: time.Now, Say: display.Say,
		Settings: settings, Again: c.Bool("again") || whole && all.needBackup(),
	}, top, &state)
	display.End()
	if err != nil {
		return err
	}
	if c.String("format") == "rdb" {
		if err := toRDB(c, manifest, j.server); err != nil {
			return err
		}
	}
	b, err := backupdir.Open(manifest)
	if err != nil {
		return err
	}
	made, err := b.Databases()
	if err != nil {
		return err
	}
	if err := report(c, manifest, made, time.Since(began)); err != nil {
		return err
	}
	if leftOut != "" {
		display.Say("note: " + term.Plain(leftOut))
	}
	hasKeys := slices.ContainsFunc(made, func(b backupdir.Database) bool { return b.Manifest.Keys() > 0 })
	j.cluster, j.hasKeys = cluster, j.hasKeys || hasKeys
	if table != "" && !hasKeys {
		display.Say(fmt.Sprintf("warning: the backup is empty: no key of %s with --type %s begins with %q; check --table",
			c.String("namespace"), c.String("type"), table+":"))
	} else if !hasKeys && len(j.kinds) < len(backupfmt.Types) {
		display.Say("warning: the backup is empty: no key matches --type " + c.String("type"))
	}
	if err := all.continues(c.Context, made); err != nil {
		f := failure.Of(err)
		f.Message = "the backup is complete, but point-in-time recovery has a gap: " + f.Message
		return f
	}
	if err := checkWhole(c, nodes, top, made); err != nil {
		return err
	}
	if whole {
		all.endGaps(c.Context, display.Say)
	}
	return nil
}

// report prints what the backup has: the totals, and each database if there are several.
func report(c *cli.Context, manifest string, made []backupdir.Database, took time.Duration) error {
	var total summary
	var each []summary
	for i, b := range made {
		m := b.Manifest
		s := summary{Bytes: m.Bytes(), Files: len(m.Files), Keys: m.Keys(), Manifest: manifest, Partitions: m.Partitions}
		if s.Number = &made[i].Number; i > 0 {
			s.Manifest = s3.Join(b.Dir, made[0].Further()[i-1].Manifest)
		}
		each = append(each, s)
		total.Bytes, total.Keys = total.Bytes+s.Bytes, total.Keys+s.Keys
		total.Files, total.Partitions = total.Files+s.Files, total.Partitions+s.Partitions
	}
	if total.Manifest = manifest; len(each) > 1 {
		total.Databases = each
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, total)
	}
	text := fmt.Sprintf("%s: %s, in %s\n", manifest, &total, term.Seconds(took.Seconds()))
	for _, s := range total.Databases {
		text += fmt.Sprintf("  database %d: %s\n", *s.Number, &s)
	}
	_, err := io.WriteString(c.App.Writer, text)
	return err
}

// summary describes a whole backup, or one of its databases.
type summary struct {
	Number     *int      `json:"number,omitempty"`
	Bytes      int64     `json:"bytes"`
	Files      int       `json:"files"`
	Keys       int64     `json:"keys"`
	Manifest   string    `json:"manifest"`
	Partitions int       `json:"partitions"`
	Databases  []summary `json:"databases,omitempty"`
}

func (s *summary) String() string {
	return fmt.Sprintf("%s, %s in %s, from %s", term.Count(uint64(s.Keys), "key"), bytesize.Text(s.Bytes),
		term.Count(s.Files, "file"), term.Count(s.Partitions, "partition"))
}
