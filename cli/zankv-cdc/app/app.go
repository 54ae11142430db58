// Package app has the options, the help and the actions of the command zankv-cdc.
package app

import (
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

var appDescription = `--nodes takes the gRPC addresses of one or more nodes of the cluster. The default is the
environment variable ZANKV_NODES, or else a cluster on this machine.

With --json, results are JSON on standard output, and an error is one line of JSON on standard error:
   {"error":{"code":"not-found","message":"…","action":"…"}}

Exit codes and error codes:
   0                 done; also after Ctrl-C or a closed pipe in tail and statistics
` + strings.TrimRight(failure.Codes("   "), "\n")

// New returns the command, for one call of program.Run.
func New(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	return program.Prepare(&cli.App{
		Name:        "zankv-cdc",
		Usage:       "read the change stream, run changefeeds, and replicate to another cluster",
		Description: appDescription,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands: program.TakePassword(
			tailCommand(), historyCommand(), program.Advises(changefeedCommand()), program.Advises(checkpointCommand()),
			consumersCommand(), verifyCommand(), program.Advises(doctorCommand()), syncCommand(), importCommand(),
		),
	})
}
