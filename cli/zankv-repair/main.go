// Command zankv-repair compares two clusters and mends what differs, settles conflicts between them,
// and switches clients over from one to the other.
package main

import (
	"context"
	"errors"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

func main() { program.Main(newApp) }

const appDescription = `Name a cluster by the gRPC addresses HOST:GRPC[,…] of one or more of its nodes (a node's default gRPC port is 12382). The nodes know the leaders, and the HTTP and Redis addresses.

With --json, results are JSON on standard output, and an error is one line of JSON on standard error:
   {"error":{"code":"refused","message":"…","action":"…"}}

Exit codes, and the codes of errors:
   0               done
   1  error        something failed; the message says what
   1  differ       diff or loss found something; everything is printed, and there is no message
   1  unhealthy    status found a namespace or database that isn't replicated, or missing writes
   1  not-supported  the node runs an older version, which doesn't know the request
   2  usage        a mistake in the command line
   2  invalid      the arguments contradict each other, or don't fit the clusters
   2  unconfirmed  the command needs a confirmation; scripts give --no-confirm
   3  refused      it isn't safe in the present state. If the message offers --force, that overrides the refusal
   4  not-found    there is no such row, namespace or partition
   5  unavailable  no node answered in time; try again
   5  incomplete   diff or loss ended early, diff left out keys, or status a cluster or topic; the message says why
   6  conflict     somebody else changed it meanwhile, or another run is under way
   7  missing      failover opened the survivor, which is known to lack data`

func newApp(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	app := program.Prepare(&cli.App{
		Name:        "zankv-repair",
		Usage:       "compare clusters and mend what differs, settle conflicts, and switch clients over from one to the other",
		Description: appDescription,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands: program.TakePassword(
			diffCommand(), applyCommand(), lossCommand(), exportCommand(), conflictsCommand(),
			switchoverCommand(), failoverCommand(), statusCommand(), closeCommand(),
		),
	})
	program.Each(app.Commands, func(c *cli.Command) {
		if c.Name != "switchover" { // it limits only the time without writes
			c.Action = bounded(c.Action)
		}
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
			f.Code, f.Action = failure.Unavailable, "--timeout is how long it may take; what was done is done, and isn't done twice when it is repeated"
		}
		return f
	}
}
