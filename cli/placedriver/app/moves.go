package app

import (
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

func stepsCommand() *cli.Command {
	return &cli.Command{
		Name:  "steps",
		Usage: "list the running replica moves, or cancel one",
		Subcommands: []*cli.Command{
			command("list", "", "list what is being moved, why, and how much is left to copy", listSteps),
			command("cancel", "PARTITION", "cancel a partition's step; no new one begins for an hour", cancelStep),
		},
	}
}

func listSteps(c *cli.Context, d *drivers) error {
	all, err := steps(c.Context, d)
	if err != nil {
		return err
	}
	return list(c, all, []string{"PARTITION", "STEP", "REASON", "NOW", ">LEFT", ">TIME"}, func(s placedriver.ShownStep) []string {
		step := s.Kind
		if s.From != 0 {
			step += " from " + fmt.Sprint(s.From)
		}
		if s.To != 0 {
			step += " to " + fmt.Sprint(s.To)
		}
		left, remaining, doing := term.None, term.None, s.Doing
		if s.Left != nil {
			left = bytesize.Text(*s.Left)
			remaining = term.Seconds(float64(*s.Remaining))
		}
		if s.Error != "" {
			doing = s.Error
		}
		return []string{s.Partition, step, s.Reason, doing, left, remaining}
	})
}

func cancelStep(c *cli.Context, d *drivers) error {
	var answer any
	if err := d.change(c.Context, "DELETE", "/cluster/steps", params("partition", c.Args().First()), &answer); err != nil {
		return err
	}
	return say(c, answer, "cancelled; no new step begins for %s for an hour, except to remove what this one left", c.Args().First())
}

func balanceCommand() *cli.Command {
	window := &cli.StringFlag{Name: "window", Usage: "first and last `HOUR,HOUR` of the day in which replicas move, or always"}
	return &cli.Command{
		Name:  "balance",
		Usage: "turn rebalancing of healthy replicas on or off",
		Subcommands: []*cli.Command{
			command("on", "", "rebalance replicas, so that each node has its share", func(c *cli.Context, d *drivers) error { return setBalance(c, d, true) }, window),
			command("off", "", "move replicas only if they are lost or poorly spread, or on request",
				func(c *cli.Context, d *drivers) error { return setBalance(c, d, false) }),
			command("status", "", "show the settings", func(c *cli.Context, d *drivers) error {
				h, err := health(c.Context, d)
				if err != nil {
					return err
				}
				return say(c, h.Settings, "balancing is %s, in the hours %s; upgrade mode is %s; the cluster has %d nodes when it is complete",
					onOff(h.Settings.Balance), h.Settings.Window, onOff(h.Settings.Upgrading), h.Settings.StableNodes)
			}),
		},
	}
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func setBalance(c *cli.Context, d *drivers, enable bool) error {
	p := params("enable", strconv.FormatBool(enable))
	if c.IsSet("window") {
		p.Set("window", c.String("window"))
	}
	var answer struct {
		Balance bool   `json:"balance"`
		Window  string `json:"balance_window"`
	}
	if err := d.change(c.Context, "POST", "/cluster/balance", p, &answer); err != nil {
		return err
	}
	return say(c, answer, "balancing is %s, in the hours %s", onOff(answer.Balance), answer.Window)
}

func upgradeCommand() *cli.Command {
	set := func(path, said string) func(*cli.Context, *drivers) error {
		return func(c *cli.Context, d *drivers) error {
			var answer any
			if err := d.change(c.Context, "POST", path, nil, &answer); err != nil {
				return err
			}
			return say(c, answer, "%s", said)
		}
	}
	return &cli.Command{
		Name:  "upgrade",
		Usage: "suspend automatic moves during a rolling upgrade",
		Subcommands: []*cli.Command{
			command("begin", "", "move replicas only at an operator's request", set("/cluster/upgrade/begin", "upgrade mode is on: nothing moves by itself")),
			command("done", "", "resume automatic moves", set("/cluster/upgrade/done", "upgrade mode is off")),
			formatsCommand(),
		},
	}
}
