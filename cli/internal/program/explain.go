package program

import (
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// explained makes a command name the likely cause if no node answers: an address that isn't the gRPC
// port of a node, or TLS that doesn't fit.
func explained(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := action(c)
		if err == nil || c.Context.Err() != nil {
			return err
		}
		f := failure.Of(err)
		unanswered := f.Code == failure.Unavailable || f.Code == failure.NotSupported
		if unanswered || f.Code == failure.Error && strings.Contains(strings.ToUpper(f.Message), "TLS") {
			if wrong := wrongTLS(c); wrong != nil {
				return wrong
			}
		}
		if !unanswered {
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

// nodesOf returns the addresses in an option that names nodes. Some of these options take placement
// drivers, too.
func nodesOf(c *cli.Context, option cli.Flag) (all []string, drivers bool) {
	given, of := addressesIn(c, option)
	if of == onlyDrivers {
		return nil, false
	}
	return client.Addresses(strings.Join(given, ",")), of == nodesOrDrivers
}

// The beginnings of the descriptions of options that take addresses in a cluster.
const (
	onlyNodes      = "`HOST:GRPC"
	nodesOrDrivers = "`HOST:PORT[,…]`"
	onlyDrivers    = "HTTP `ADDRESS[,…]`"
)

// addressesIn returns the addresses in an option as they were given, and the beginning of its description.
// It returns none for other options.
func addressesIn(c *cli.Context, option cli.Flag) (given []string, of string) {
	described, ok := option.(cli.DocGenerationFlag)
	for _, of := range []string{onlyNodes, nodesOrDrivers, onlyDrivers} {
		if !ok || !strings.HasPrefix(described.GetUsage(), of) {
			continue
		}
		name := option.Names()[0]
		if lists := c.StringSlice(name); len(lists) > 0 {
			return List(lists, false), of
		}
		return client.Split(c.String(name)), of
	}
	return nil, ""
}

// unreached finds the errors of commands that reached no node at all. If a node went away later, the
// command's own error says what was done.
var unreached = regexp.MustCompile(`^none of the nodes .* answered|^[^ ]+ can't be reached`)

// transport is what gRPC writes around the reason why it can't connect.
var transport = regexp.MustCompile(`connection error: desc = "(?:transport: )?(?:[Ee]rror while dialing:? )?(?:dial tcp [^ ]+: )?(?:connect: )?([^"]*)"`)
