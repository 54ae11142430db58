// Command zankv runs a ZanKV data node, or a whole local cluster for trials. It also manages
// namespaces.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
)

func main() {
	// RocksDB, rsync and etcd's logger create files with modes of their own.
	syscall.Umask(0o077)
	// A sync of the log and a call into RocksDB occupy one of Go's processors while they wait for
	// the disk. One processor more than Go's default keeps the CPUs busy meanwhile. That default follows
	// a container's CPU limit. A value in the environment takes precedence.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	}
	ctx, stop := untilSignal()
	defer stop()
	if err := program.Dispatch(ctx, app(), os.Args); err != nil && !errors.Is(err, context.Canceled) {
		program.PrintError(os.Stderr, "zankv", err)
		stop()
		os.Exit(1)
	}
}

// untilSignal returns a context that ends with the first signal. A second signal ends the process at
// once.
func untilSignal() (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancel(program.AsProcess(context.Background()))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, program.StopSignals()...)
	go func() {
		<-signals
		stop()
		for <-signals == syscall.SIGHUP { // of a closed terminal, both the shell and the kernel send one
		}
		fmt.Fprintln(os.Stderr, "zankv: ended by a second signal")
		os.Exit(1)
	}()
	return ctx, stop
}

func app() *cli.App {
	namespace, inspect := namespaceCommand(), inspectCommand()
	program.Connects(namespace, inspect)
	return program.Frame(&cli.App{
		Name:      "zankv",
		Usage:     "a distributed, durable key-value store that speaks the Redis protocol",
		UsageText: "zankv --config FILE [options]\nzankv COMMAND [options]",
		Version:   fmt.Sprintf("%s (RocksDB %s)", program.Version(), rocks.Library()),
		Description: `Without a command, zankv runs one data node:

   zankv --config node.json

To try ZanKV, start a whole cluster in one process:

   zankv local

To watch two data centres replicate, conflict and switch over:

   zankv demo`,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "run a data node with the settings in this JSON `FILE`"},
			&cli.StringFlag{Name: "log-level", Usage: loglevel.Usage},
			&cli.BoolFlag{Name: "start-closed", Usage: "let only syncers write after the whole cluster was down, until POST /synceronly?enable=false"},
		}, append(program.ServerFlags(), program.OriginalFlags("logage")...)...),
		Action:          runNode,
		HideHelpCommand: true,
		Commands:        []*cli.Command{localCommand(), demoCommand(), certsCommand(), namespace, etcdCommand(), inspect},
	})
}
