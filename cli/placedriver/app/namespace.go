package app

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/program/nsflags"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver"
)

func namespaceCommand() *cli.Command {
	ns := meta.DefaultNamespace()
	waits := waitFlag("wait until all partitions are healthy, and show progress")
	return &cli.Command{
		Name:  "namespace",
		Usage: "list, create, configure, grow and delete namespaces",
		Subcommands: []*cli.Command{
			command("list", "", "list the namespaces; with --json also their settings", listNamespaces),
			command("create", "NAME", "create a namespace on the live data nodes", func(c *cli.Context, d *drivers) error { return createNamespace(c, d, &ns) },
				append(nsflags.Flags(&ns), waits)...),
			command("set", "NAME", "change a namespace's settings; nodes apply them at once", setNamespace, append(nsflags.Changes(), waits)...),
			command("delete", "NAME", "delete a namespace; its data is kept for a while", deleteNamespace,
				&cli.StringFlag{Name: "yes", Usage: "repeat the namespace's `NAME` to skip the confirmation"},
				&cli.StringFlag{Name: "grace", Value: "24h",
					Usage: "keep the data for this `TIME`, so that undelete can bring it back; at most 720h. For a " +
						"namespace that is already deleted, the time starts again"},
				waitFlag("wait until the data is gone from all running nodes, and show progress")),
			command("undelete", "NAME", "bring a deleted namespace back, with all its data", undeleteNamespace, waits),
			growCommand(), repairTimeCommand(),
		},
	}
}

func listNamespaces(c *cli.Context, d *drivers) error {
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	return list(c, h.Namespaces, []string{"NAMESPACE", ">PARTITIONS", ">REPLICAS", ">SIZE", ">WELL", "STATE"}, func(n placedriver.NamespaceHealth) []string {
		return []string{n.Name, strconv.Itoa(n.Partitions), strconv.Itoa(n.Replicas), bytesize.Text(n.Bytes), strconv.Itoa(n.Well), stateOf(&n)}
	})
}

func stateOf(n *placedriver.NamespaceHealth) string {
	switch {
	case n.Deleted:
		return "deleted, data kept for " + term.Seconds(float64(n.KeptSeconds))
	case n.Growth != nil:
		return growing(n.Growth)
	}
	return "ok"
}

func createNamespace(c *cli.Context, d *drivers, ns *meta.Namespace) error {
	if err := nsflags.SetPassword(c, ns); err != nil {
		return err
	}
	p := params("namespace", namespaceOf(c), "partition_num", strconv.Itoa(ns.Partitions),
		"replicator", strconv.Itoa(ns.Replicas))
	defaults := meta.DefaultNamespace()
	for i := range meta.Options {
		o := &meta.Options[i]
		implied := o.Fixed != "" || o.Name == meta.SharedStandalone // the driver may choose another default
		if o.Text(ns) != o.Text(&defaults) || implied && c.IsSet(o.Flag) {
			p.Set(o.Name, o.Text(ns))
		}
	}
	done := fmt.Sprintf("created: %s × %s", term.Count(ns.Partitions, "partition"), term.Count(ns.Replicas, "replica"))
	if err := changeNamespace(c, d, "/cluster/namespace/create", p, ns.Replicas, done); err != nil || c.Bool("json") {
		return err
	}
	ns.Name = namespaceOf(c)
	_, err := io.WriteString(c.App.ErrWriter, nsflags.HowToConnect(ns, liveNodes(c, d), c.IsSet("tls-ca")))
	return err
}

// liveNodes returns the Redis ports of the live data nodes, or nil if no driver answers.
func liveNodes(c *cli.Context, d *drivers) (all []*meta.NodeView) {
	var answer struct {
		Nodes []struct {
			Host  string         `json:"broadcast_address"`
			Redis int            `json:"redis_port,string"`
			Own   map[string]int `json:"namespace_ports"`
		} `json:"nodes"`
	}
	if d.ask(c.Context, "/datanodes?ports=true", &answer) != nil {
		return nil
	}
	for _, n := range answer.Nodes {
		node := meta.Node{BroadcastAddr: n.Host, RedisPort: n.Redis, NamespacePorts: n.Own}
		all = append(all, &meta.NodeView{Node: node})
	}
	return all
}

func setNamespace(c *cli.Context, d *drivers) error {
	changes, err := nsflags.Given(c)
	if err != nil {
		return err
	}
	p := params("namespace", namespaceOf(c))
	for _, change := range changes {
		p.Set(change.Name, change.Text)
	}
	replicas, _ := strconv.Atoi(c.String("replicas")) // the placement driver refuses what is no number
	return changeNamespace(c, d, "/cluster/namespace/meta/update", p, replicas, "changed")
}

func undeleteNamespace(c *cli.Context, d *drivers) error {
	return changeNamespace(c, d, "/cluster/namespace/undelete", params("namespace", namespaceOf(c)), 0, "restored")
}

// changeNamespace creates or changes a namespace. With --wait, it waits until the drivers see the
// number of replicas, unless that is 0, and all partitions are well.
func changeNamespace(c *cli.Context, d *drivers, path string, p url.Values, replicas int, done string) error {
	var answer any
	if err := d.change(c.Context, "POST", path, p, &answer); err != nil {
		return err
	}
	name := namespaceOf(c)
	err := await(c, d, obstaclesIn(name), func(h *placedriver.Health) (bool, string) {
		for _, ns := range h.Namespaces {
			if ns.Name == name {
				return ns.Well == ns.Partitions && (replicas == 0 || ns.Replicas == replicas),
					fmt.Sprintf("%d of %s healthy", ns.Well, term.Count(ns.Partitions, "partition"))
			}
		}
		return false, "the placement driver doesn't know the namespace yet"
	})
	if err != nil {
		return err
	}
	return say(c, answer, "namespace %s: %s", name, done)
}

func deleteNamespace(c *cli.Context, d *drivers) error {
	name, grace := namespaceOf(c), c.String("grace")
	warning := fmt.Sprintf("All clients of namespace %s will be refused, and its data deleted after %s.", name, cmp.Or(grace, "24h"))
	if err := program.ConfirmName(c, name, warning); err != nil {
		return err
	}
	answer := map[string]any{}
	if err := d.change(c.Context, "POST", "/cluster/namespace/delete", params("namespace", name, "grace", grace), &answer); err != nil {
		return err
	}
	if !c.Bool("wait") {
		return say(c, answer, "namespace %s: deleted; its data is kept until %s; "+
			"until then placedriver ctl namespace undelete restores it", name, answer["kept_until"])
	}
	if err := await(c, d, obstaclesIn(name), func(h *placedriver.Health) (bool, string) { return purged(h, name) }); err != nil {
		return err
	}
	return say(c, answer, "namespace %s: deleted, and its data is gone", name)
}

// purged reports whether no running node has data of a deleted namespace, or what is left to do.
func purged(h *placedriver.Health, name string) (bool, string) {
	for i := range h.Namespaces {
		if n := &h.Namespaces[i]; n.Name == name && n.Deleted {
			return false, "data kept for " + term.Seconds(float64(n.KeptSeconds))
		}
	}
	for _, p := range h.Purges {
		if p.Name == name && len(p.Nodes) > 0 {
			return false, "data left on " + term.Count(len(p.Nodes), "node")
		}
	}
	return true, ""
}
