// Command zankv-cdc reads the feed of change events, and defines, watches, checks and repairs
// changefeeds. It also carries one cluster's changes to another.
package main

import (
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

func main() { program.Main(newApp) }

var appDescription = `--nodes takes the gRPC addresses of one or more nodes of the cluster. Without it the environment variable ZANKV_NODES applies.

With --json, results are JSON on standard output, and an error is one line of JSON on standard error:
   {"error":{"code":"not-found","message":"…","action":"…"}}

Exit codes, and the codes of errors:
   0                 done; also after Ctrl-C or a closed pipe in tail and statistics
` + strings.TrimRight(failure.Codes("   "), "\n")

func newApp(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	return program.Prepare(&cli.App{
		Name:        "zankv-cdc",
		Usage:       "read the feed of change events, run changefeeds, and carry changes to another cluster",
		Description: appDescription,
		Reader:      stdin,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands: program.TakePassword(
			tailCommand(), historyCommand(), changefeedCommand(), checkpointCommand(), consumersCommand(),
			verifyCommand(), doctorCommand(), syncCommand(),
		),
	})
}
