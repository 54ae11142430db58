package app

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// rdbServer returns the server in --rdb-server.
func rdbServer(c *cli.Context) (rdb.Server, error) {
	if c.String("format") != "rdb" && (c.IsSet("rdb-server") || c.IsSet("rdb-skip")) {
		return rdb.Server{}, failure.Misuse(errors.New("--rdb-server and --rdb-skip need --format rdb"))
	}
	server, err := rdb.ParseServer(c.String("rdb-server"))
	if err != nil {
		return server, failure.Misuse(fmt.Errorf("--rdb-server: %w", err))
	}
	return server, nil
}

// toRDB writes the RDB file beside the manifest.
func toRDB(c *cli.Context, manifest string, server rdb.Server) error {
	b, err := backupdir.Open(manifest)
	if err != nil {
		return err
	}
	// After a failure, a file that is left of a removed backup would pass for this one's.
	if err := backupdir.RemoveRDB(manifest); err != nil {
		return err
	}
	say := func(line string) { fmt.Fprintln(c.App.ErrWriter, line) }
	o, path := convert.ToOptions{Server: server, Skip: c.Bool("rdb-skip"), Say: say}, backupdir.RDBName(manifest)
	write := func(local string) error { return convert.ToRDB(b, local, o) }
	if err := backupdir.Make(c.Context, path, write); err != nil {
		return err
	}
	say("for redis-server: " + path)
	return nil
}
