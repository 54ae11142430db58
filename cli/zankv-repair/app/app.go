// Package app has the options, the help and the actions of the command zankv-repair.
package app

import (
	"context"
	"errors"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

const appDescription = `Name a cluster by the gRPC addresses HOST:GRPC[,…] of one or more of its nodes (the port is
12382 by default). The leaders and the HTTP and Redis addresses are discovered from them. A command on one cluster
takes them from the environment variable ZANKV_NODES, unless you give --nodes.

` + program.LoginsHelp + `

With --json, results are JSON on standard output, and an error is one line of JSON on standard error:
   {"error":{"code":"refused","message":"…","action":"…"}}

Exit codes and error codes:
   0                 done
   1  error          something failed; see the message
   1  differ         diff or loss found something; everything is printed, and there is no message
   1  unhealthy      status found a namespace or database that isn't replicated, or missing writes; \
                     fullsync found an unfinished sync
   1  not-supported  the node's release is too old for the request
   2  usage          invalid command line
   2  invalid        the arguments contradict each other, or don't fit the clusters
   2  unconfirmed    the command needs confirmation; in scripts, pass --no-confirm
   3  refused        it isn't safe in the current state. If the message offers --force, that overrides the refusal
   3  compacted      the log or the archive lacks changes that are needed
   4  not-found      no such row, namespace or partition
   5  unavailable    no node answered in time; try again
   5  incomplete     diff, loss or undo ended early, diff skipped keys, or status skipped a cluster or topic; \
                     the message says why
   6  conflict       it was changed concurrently, a chosen key was left, or another run is in progress
   7  missing        failover opened the survivor, which is known to lack data`

// New returns the command, for one call of program.Run.
func New(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	app := program.Prepare(&cli.App{
		Name:        "zankv-repair",
		Usage:       "undo bad writes, compare and repair clusters, and switch clients from one cluster to another",
		Description: appDescription,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands: program.TakePassword(
			diffCommand(), undoCommand(), applyCommand(), lossCommand(), exportCommand(), conflictsCommand(),
			switchoverCommand(), failoverCommand(), failbackCommand(), statusCommand(), closeCommand(),
			restoredCommand(), fullSyncCommand(),
		),
	})
	program.Each(app.Commands, func(c *cli.Command) {
		if c.Name != "switchover" { // it limits only the time without writes
			c.Action = bounded(c.Action)
		}
		c.Action = advising(c.Action)
	})
	return app
}

// bounded returns an action whose context ends after --timeout.
func bounded(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		if d := c.Duration("timeout"); d > 0 {
			ctx, cancel := context.WithTimeout(c.Context, d)
			defer cancel()
			c.Context = ctx
		}
		err := action(c)
		if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		f := failure.Of(err)
		if f.Code == failure.Error {
			f.Code, f.Action = failure.Unavailable, "raise --timeout, and repeat the command; finished work isn't "+
				"repeated"
		}
		return f
	}
}
