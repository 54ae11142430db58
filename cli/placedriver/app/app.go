// Package app has the command line of placedriver.
package app

import (
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/placedriver/config"
)

// New returns the program.
func New(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	app := program.Prepare(&cli.App{
		Name:      "placedriver",
		UsageText: "placedriver --config FILE [options]\nplacedriver COMMAND [options]",
		Usage:     "place, move and rebuild the replicas of a ZanKV cluster",
		Description: `Without a command, it runs one placement driver. Any number may run; they elect a leader:

   placedriver --config placedriver.json
   placedriver --cluster-id dc-a --cluster-leadership-addresses 127.0.0.1:2379 --http-address 127.0.0.1:18001

The command ctl inspects and changes the cluster through a running placement driver:

   placedriver ctl health
   placedriver ctl node replace 2 --by 4 --wait

Exit codes:
   0  done
   1  failed or unhealthy
   2  invalid command line
   3  refused
   4  not found
   5  no answer in time`,
		Reader: stdin, Writer: stdout, ErrWriter: stderr,
		Flags:    slices.Concat(serverFlags(), program.ServerFlags(), program.OriginalFlags(config.OriginalKeys...)),
		Commands: []*cli.Command{ctlCommand()},
	})
	app.Action = func(c *cli.Context) error {
		switch {
		case c.Args().Present():
			return program.UnknownCommand(c)
		case c.NumFlags() == 0:
			return cli.ShowAppHelp(c)
		}
		return serve(c)
	}
	return app
}
