package main

import (
	"os"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/demo"
	"github.com/zankv/zankv/cli/internal/program"
)

func demoCommand() *cli.Command {
	return &cli.Command{
		Name:  "demo",
		Usage: "show two data centres with a failover, a failback, a backup and an undo",
		Description: `Starts two clusters, their syncers and a small application, and prints each command before it runs
it. Afterwards all keep running, with both web consoles, until Ctrl-C removes them and their data. It needs the
programs zankv-cdc, zankv-repair and backup, beside zankv or in PATH.`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "kafka", Usage: "replicate through the Kafka `BROKER` at HOST:PORT"},
		},
		Action: func(c *cli.Context) error {
			if err := program.NoArguments(c); err != nil {
				return err
			}
			self, err := os.Executable()
			if err != nil {
				return err
			}
			return demo.Run(c.Context, demo.Options{Self: self, Kafka: c.String("kafka"), Out: c.App.Writer})
		},
	}
}
