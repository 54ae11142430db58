package program

import (
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/client"
)

// explained makes a command name the likely cause if no node answers: an address that isn't the gRPC
// port of a node.
func explained(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := action(c)
		if err == nil || c.Context.Err() != nil {
			return err
		}
		f := failure.Of(err)
		if f.Code != failure.Unavailable && f.Code != failure.NotSupported {
			return err
		}
		for _, option := range c.Command.Flags {
			named, drivers := nodesOf(c, option)
			why := wrongPort(c.Context, named, drivers)
			if why.What != "" && (!why.Away || unreached.MatchString(f.Message)) {
				return failure.New(f.Code, "", "--%s: %s", option.Names()[0], why.What)
			}
		}
		f.Message = transport.ReplaceAllString(f.Message, "$1")
		return f
	}
}

// nodesOf returns the addresses in an option whose description says that it names nodes. Some of
// these options take placement drivers, too.
func nodesOf(c *cli.Context, option cli.Flag) (all []string, drivers bool) {
	described, ok := option.(cli.DocGenerationFlag)
	if !ok {
		return nil, false
	}
	drivers = strings.HasPrefix(described.GetUsage(), "`HOST:PORT[,…]`")
	if !drivers && !strings.HasPrefix(described.GetUsage(), "`HOST:GRPC") {
		return nil, false
	}
	name := option.Names()[0]
	if lists := c.StringSlice(name); len(lists) > 0 {
		return client.Addresses(strings.Join(lists, ",")), drivers
	}
	return client.Addresses(c.String(name)), drivers
}

// unreached finds the errors of commands that reached no node at all. If a node went away later, the
// command's own error says what was done.
var unreached = regexp.MustCompile(`^none of the nodes .* answered|^[^ ]+ can't be reached`)

// transport is what gRPC writes around the reason why it can't connect.
var transport = regexp.MustCompile(`connection error: desc = "(?:transport: )?(?:[Ee]rror while dialing:? )?(?:dial tcp [^ ]+: )?(?:connect: )?([^"]*)"`)
