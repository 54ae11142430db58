package program

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/remedy"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// lookUpWithin bounds the search for the data nodes that a printed command should name.
const lookUpWithin = 3 * time.Second

// unknownNodes stands for nodes that couldn't be found. A command with it fails, and reaches no wrong cluster.
const unknownNodes = "HOST:GRPC"

// WithAddresses gives the commands in a text the address of the running command's cluster. A command that talks to
// two clusters must name them in its texts by itself.
func WithAddresses(c *cli.Context, text string) string {
	var cluster remedy.Cluster
	mayBeDrivers := false
	for _, option := range c.Command.Flags {
		given, of := addressesIn(c, option)
		switch {
		case len(given) == 0:
		case of == onlyDrivers:
			cluster.Drivers = strings.Join(given, ",")
		case option.Names()[0] != "nodes":
			return text
		default:
			cluster.Nodes, mayBeDrivers = strings.Join(given, ","), of == nodesOrDrivers
		}
	}
	switch {
	case cluster == remedy.Cluster{}:
		return text
	case cluster.Nodes == "":
		text = cluster.Complete(text)
	case !mayBeDrivers:
		return remedy.Cluster{Nodes: cluster.Nodes}.Complete(text) // --driver has only its default
	}
	if (remedy.Cluster{Nodes: unknownNodes}).Complete(text) == text {
		return text
	}
	return remedy.Cluster{Nodes: dataNodes(c.Context, cluster)}.Complete(text)
}

// dataNodes returns the gRPC addresses of a cluster whose given addresses may be those of placement drivers.
func dataNodes(ctx context.Context, given remedy.Cluster) string {
	ctx, cancel := context.WithTimeout(ctx, lookUpWithin)
	defer cancel()
	var found []string
	var err error
	if given.Nodes != "" {
		found, err = client.Lookup(ctx, given.Nodes)
	} else {
		found, err = canvass.DataNodes(ctx, strings.Split(given.Drivers, ","), nil)
	}
	if err != nil || len(found) == 0 {
		return unknownNodes
	}
	return strings.Join(found[:min(len(found), 3)], ",")
}

// addressed applies WithAddresses to a command's error.
func addressed(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := action(c)
		if err == nil {
			return nil
		}
		f := failure.Of(err)
		f.Message, f.Action, f.Err = WithAddresses(c, f.Message), WithAddresses(c, f.Action), err
		return f
	}
}

// Advises applies WithAddresses to all that a command and its subcommands print as results. They must print no keys
// or values, and never split a line over two writes.
func Advises(command *cli.Command) *cli.Command {
	Each([]*cli.Command{command}, func(one *cli.Command) {
		if action := one.Action; action != nil {
			one.Action = func(c *cli.Context) error {
				c.App.Writer = adviser{c, c.App.Writer}
				return action(c)
			}
		}
	})
	return command
}

type adviser struct {
	c *cli.Context
	w io.Writer
}

func (a adviser) Write(b []byte) (int, error) {
	if _, err := io.WriteString(a.w, WithAddresses(a.c, string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Unwrap returns the output itself, which may be a terminal.
func (a adviser) Unwrap() io.Writer { return a.w }
