package app

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

func nodeCommand() *cli.Command {
	waits := waitFlag("wait until the node is drained, and show progress")
	return &cli.Command{
		Name:  "node",
		Usage: "list, drain and replace data nodes, and check whether one is safe to stop",
		Subcommands: []*cli.Command{
			command("list", "", "list the data nodes", listNodes),
			command("remove", "ID", "drain a data node of all replicas, so that it can be decommissioned", removeNode, waits),
			command("replace", "ID", "move all replicas of a data node to another one; the node may be dead", replaceNode,
				&cli.StringFlag{Name: "by", Usage: "`ID` of the node that takes its place"}, waits),
			command("keep", "ID", "undo remove or replace: the node keeps the replicas that it still has", keepNode),
			safeToStopCommand(), rolloutCommand(),
			command("stable", "NUMBER", "set the cluster's number of data nodes, after some are permanently gone", setStableNodes),
		},
	}
}

func listNodes(c *cli.Context, d *drivers) error {
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	return list(c, h.Nodes, []string{">NODE", "ADDRESS", "DC", ">REPLICAS", ">LEADERS", ">FREE", ">DISK", "STATE"}, func(n placedriver.NodeHealth) []string {
		state := n.State
		if n.Away > 0 {
			state += " for " + term.Seconds(float64(n.Away))
		}
		free, disk, dc := term.None, term.None, n.DC
		if n.Disk > 0 {
			free, disk = bytesize.Text(n.Free), bytesize.Text(n.Disk)
		}
		dc = cmp.Or(dc, term.None)
		return []string{fmt.Sprint(n.ID), n.Address, dc, fmt.Sprint(n.Replicas), fmt.Sprint(n.Leaders), free, disk, state}
	})
}

func removeNode(c *cli.Context, d *drivers) error {
	return emptyNode(c, d, "remove_node", c.Args().First())
}

func replaceNode(c *cli.Context, d *drivers) error {
	if c.String("by") == "" {
		return failure.Misuse(errors.New("--by is missing: name the node that takes the place of this one"))
	}
	return emptyNode(c, d, "remove_node", c.Args().First(), "by", c.String("by"))
}

func emptyNode(c *cli.Context, d *drivers, pairs ...string) error {
	var answer any
	if err := d.change(c.Context, "POST", "/cluster/node/remove", params(pairs...), &answer); err != nil {
		return err
	}
	id := c.Args().First()
	if !c.Bool("wait") {
		if h := new(placedriver.Health); d.askLeader(c.Context, "/cluster/health", h) == nil {
			obstaclesOn(id).tell(func(line string) { fmt.Fprintln(c.App.ErrWriter, line) }, h)
		}
		return say(c, answer, "node %s is being drained; placedriver ctl steps list shows the progress", id)
	}
	err := await(c, d, obstaclesOn(id), func(h *placedriver.Health) (bool, string) {
		for _, n := range h.Nodes {
			if fmt.Sprint(n.ID) == id && n.Replicas > 0 {
				return false, term.Count(n.Replicas, "replica") + " left on node " + id
			}
		}
		return true, ""
	})
	if err != nil {
		return err
	}
	return say(c, answer, "node %s is empty", id)
}

func keepNode(c *cli.Context, d *drivers) error {
	var answer any
	if err := d.change(c.Context, "POST", "/cluster/node/remove", params("remove_node", c.Args().First(), "restore", "true"), &answer); err != nil {
		return err
	}
	return say(c, answer, "node %s stays", c.Args().First())
}

func setStableNodes(c *cli.Context, d *drivers) error {
	var answer any
	if err := d.change(c.Context, "POST", "/stable/nodenum", params("number", c.Args().First()), &answer); err != nil {
		return err
	}
	return say(c, answer, "the expected number of nodes is %s", c.Args().First())
}
