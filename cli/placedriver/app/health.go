package app

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	findings "github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

func healthCommand() *cli.Command {
	const usage = "show problems and their remedies; exit 1 if action is needed or a node wasn't checked"
	return command("health", "", usage, func(c *cli.Context, d *drivers) error {
		h, err := health(c.Context, d)
		if err != nil {
			return err
		}
		if h.Verdict == nil {
			h.Verdict = findings.OlderDriver()
		}
		if c.Bool("json") {
			err = printJSON(c.App.Writer, h)
		} else {
			err = printHealth(c.App.Writer, h)
		}
		if err == nil && !h.Verdict.Healthy() {
			return failure.New(failure.Unhealthy, "", "")
		}
		return err
	})
}

func printHealth(w io.Writer, h *placedriver.Health) error {
	live, partitions := 0, 0
	for _, n := range h.Nodes {
		if n.Live {
			live++
		}
	}
	for _, p := range h.Partitions {
		if p.Well {
			partitions++
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %s live, %d of %s healthy\n",
		live, term.Count(len(h.Nodes), "data node"), partitions, term.Count(len(h.Partitions), "partition"))
	told := map[string]bool{}
	tell := func(about string, f *placedriver.Finding) {
		if told[about+f.Text] {
			return
		}
		told[about+f.Text] = true
		fmt.Fprintf(&b, "%s%s\n", about, term.Plain(f.Text))
		if f.Action != "" {
			fmt.Fprintf(&b, "    → %s\n", term.Plain(f.Action))
		}
	}
	for _, ns := range h.Namespaces {
		if ns.Growth != nil {
			tell(ns.Name+": ", &placedriver.Finding{Text: growing(ns.Growth)})
			for _, o := range ns.Growth.Obstacles {
				tell(ns.Name+": the growth waits: ", &placedriver.Finding{Text: o.Reason, Action: o.Remedy})
			}
		}
	}
	for i := range h.Findings {
		tell("", &h.Findings[i])
	}
	for _, p := range h.Partitions {
		if p.Finding != nil {
			tell(p.Name+": ", p.Finding)
		} else if !p.Well {
			tell(p.Name+": ", &placedriver.Finding{Text: "no leader answers"})
		}
	}
	type kind struct {
		code findings.Code
		node uint64
	}
	alike := map[kind]int{}
	for _, f := range h.Verdict.Findings {
		k, about := kind{f.Code, f.Node}, ""
		if f.Partition != "" && !told[f.Reason] {
			about = f.Partition + ": "
		}
		if alike[k]++; alike[k] <= alikeShown {
			tell(about, &placedriver.Finding{Text: f.Reason, Action: f.Action})
		}
	}
	b.WriteString(tally(h.Verdict))
	_, err := io.WriteString(w, b.String())
	return err
}

// alikeShown bounds the further lines about findings with the same code and node. A node that is down
// is missing in hundreds of partitions.
const alikeShown = 3

// tally returns a line with the status and the number of findings of each code, or "" if there are
// none.
func tally(r *findings.Report) string {
	var codes []findings.Code
	counts := map[findings.Code]int{}
	for _, f := range r.Findings {
		if counts[f.Code]++; counts[f.Code] == 1 {
			codes = append(codes, f.Code)
		}
	}
	if len(codes) == 0 {
		return ""
	}
	var parts []string
	for _, code := range codes {
		parts = append(parts, fmt.Sprintf("%s (%d)", code, counts[code]))
	}
	return term.Plain(r.Status+": "+strings.Join(parts, ", ")) + "\n"
}

func partitionCommand() *cli.Command {
	return &cli.Command{
		Name:  "partition",
		Usage: "list partitions and their replicas, rebuild a replica, recover from a lost quorum",
		Subcommands: []*cli.Command{
			command("list", "", "list the partitions", listPartitions, &cli.StringFlag{Name: "namespace", Usage: "only the partitions of this `NAMESPACE`"}),
			command("rebuild", "PARTITION", "remove a replica, and build a new one on the most suitable node", rebuildReplica,
				&cli.StringFlag{Name: "node", Usage: "`ID` of the replica's node"}),
			recoverCommand(),
			compareCommand(), comparedCommand(),
		},
	}
}

func listPartitions(c *cli.Context, d *drivers) error {
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	all := []placedriver.PartitionHealth{}
	for _, p := range h.Partitions {
		if ns := c.String("namespace"); ns == "" || strings.HasPrefix(p.Name, ns+"-") {
			all = append(all, p)
		}
	}
	return list(c, all, []string{"PARTITION", ">LEADER", "REPLICAS", ">SIZE", "STATE"}, func(p placedriver.PartitionHealth) []string {
		var replicas []string
		for _, r := range p.Replicas {
			text := fmt.Sprint(r.Node)
			if r.State != "leader" && r.State != "ok" {
				text += " (" + r.State + ")"
			} else if r.Role != "voter" {
				text += " (" + r.Role + ")"
			}
			replicas = append(replicas, text)
		}
		leader, state := term.None, "ok"
		if p.Leader != 0 {
			leader = fmt.Sprint(p.Leader)
		}
		switch {
		case p.Finding != nil:
			state = p.Text
		case !p.Well:
			state = "no leader answers"
		}
		return []string{p.Name, leader, strings.Join(replicas, ", "), bytesize.Text(p.Bytes), state}
	})
}

func rebuildReplica(c *cli.Context, d *drivers) error {
	name := c.Args().First()
	i := strings.LastIndex(name, "-")
	if i < 0 || c.String("node") == "" {
		return failure.Misuse(fmt.Errorf("partition %q: want NAMESPACE-NUMBER, as in default-0, and --node with the replica's node", name))
	}
	var answer any
	err := d.change(c.Context, "DELETE", "/cluster/partition/remove_node", params("namespace", name[:i], "partition", name[i+1:], "node", c.String("node")), &answer)
	if err != nil {
		return err
	}
	return say(c, answer, "the replica of %s on node %s will be replaced", name, c.String("node"))
}
