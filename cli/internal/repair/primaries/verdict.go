package primaries

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// Cluster is a namespace in a cluster that has answered.
type Cluster struct {
	*primacy.Side
	// Nodes are gRPC addresses as one word for a shell, and HTTP is a node's address. Both are for commands.
	Nodes, HTTP string
	// Neighbours are the clusters that it replicates with in either direction. Targets take its changes.
	Neighbours, Targets []string
}

// Verdict names a namespace's primary, and the next command for the operator.
type Verdict struct {
	Namespace string `json:"namespace"`
	// Primary is the open cluster with the latest opening, or "". Open are all that clients can write to.
	Primary string   `json:"primary"`
	Open    []string `json:"open,omitempty"`
	Switch  *Switch  `json:"switch,omitempty"`
	// Problem says why the namespace has no primary, or two. Warning is something else to know.
	Problem string `json:"problem,omitempty"`
	Warning string `json:"warning,omitempty"`
	// Next is the command that continues the switch or ends the problem, and Undo the one that goes back.
	Next string `json:"next,omitempty"`
	Undo string `json:"undo,omitempty"`
}

// Switch is a planned switch that is under way.
type Switch struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Committed says that it can only go forward.
	Committed bool `json:"committed,omitempty"`
}

// Advice returns the commands as a sentence, or "".
func (v *Verdict) Advice() string {
	switch {
	case v.Next != "" && v.Undo != "":
		return fmt.Sprintf("continue with `%s`, or go back with `%s`", v.Next, v.Undo)
	case v.Next != "" || v.Undo != "":
		return fmt.Sprintf("run `%s`", v.Next+v.Undo)
	}
	return ""
}

// Judge returns the verdicts on namespaces, in the order of their names. It leaves out those that only one
// cluster knows.
func Judge(all map[string][]Cluster) (verdicts []Verdict) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		n := namespace{Verdict{Namespace: name}, slices.Clone(all[name]), all}
		if len(n.clusters) > 1 || len(n.unheard()) > 0 {
			verdicts = append(verdicts, n.judge())
		}
	}
	return verdicts
}

// namespace makes one verdict.
type namespace struct {
	Verdict
	clusters []Cluster
	all      map[string][]Cluster
}

func (n *namespace) find(id string) *Cluster {
	if i := slices.IndexFunc(n.clusters, func(c Cluster) bool { return c.Cluster == id }); i >= 0 {
		return &n.clusters[i]
	}
	return nil
}

// unheard returns the clusters that the others know of, and that didn't answer.
func (n *namespace) unheard() (ids []string) {
	for _, c := range n.clusters {
		if ids = append(ids, c.Neighbours...); c.Switch != nil {
			ids = append(ids, c.Switch.To.Cluster)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return n.find(id) != nil })
}

func (n *namespace) judge() Verdict {
	slices.SortFunc(n.clusters, func(a, b Cluster) int { // the latest opening first
		return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(b.Cluster, a.Cluster))
	})
	for i := range n.clusters {
		c := &n.clusters[i]
		if c.SomeOpen() {
			n.Open = append(n.Open, c.Cluster)
		}
		if c.Open() {
			n.Primary = cmp.Or(n.Primary, c.Cluster)
		}
	}
	for i := range n.clusters {
		if c := &n.clusters[i]; c.Switch != nil && n.Next+n.Undo == "" {
			n.unfinished(c)
		}
	}
	if n.Primary != "" {
		n.rivals()
	} else if n.Switch == nil {
		n.noneOpen()
	}
	return n.Verdict
}

// unfinished describes what is left of a planned switch away from a.
func (n *namespace) unfinished(a *Cluster) {
	s := a.Switch
	b := cmp.Or(n.find(s.To.Cluster), &Cluster{Side: &primacy.Side{Cluster: s.To.Cluster},
		Nodes: shell.Word(strings.Join(s.Nodes, ","))})
	names, committed := n.siblings(a)
	command := fmt.Sprintf("zankv-repair switchover --from %s --to %s --namespace %s", a.Nodes, b.Nodes, names)
	forward := Next(a.Side, b.Side, Intent{Switch: s.ID})
	switch {
	case forward.Action == Resume:
		n.Warning, n.Undo = "an aborted switchover has left changefeeds paused in "+a.Cluster, command+" --abort"
		return
	case s.Grant != nil && b.Generation >= s.Grant.To.Generation && len(s.Feeds) == 0:
		return
	}
	n.Switch, n.Next = &Switch{a.Cluster, b.Cluster, committed}, command
	if len(s.Feeds) > 0 {
		n.Next += " --changefeeds"
	}
	if back := Next(a.Side, b.Side, Intent{Abort: true}); !committed && back.Action == Undo {
		n.Undo = command + " --abort"
	}
	state := fmt.Sprintf("the switchover from %s to %s isn't finished", a.Cluster, b.Cluster)
	switch {
	case !b.Known():
		state += fmt.Sprintf(", and %s doesn't answer. Go back only if it is dead", b.Cluster)
		if n.Undo = command + " --abort --force"; committed {
			n.Undo = failover(a, b, names)
		}
	case forward.Action == Refuse:
		state += ": " + forward.Err.Error()
		n.stuck(a, b, command)
	}
	if n.Primary != "" {
		n.Warning = state
	} else {
		n.Problem = "clients can write to no cluster that answers: " + state
	}
}

// stuck replaces the commands of a switch that can't go forward.
func (n *namespace) stuck(a, b *Cluster, command string) {
	switch n.Next = ""; {
	case a.State == primacy.Leaving && b.SomeOpen() && a.Sole && a.Rank().Above(b.Rank()):
		n.Next = n.close(b)
	case a.State == primacy.Leaving && b.SomeOpen():
		n.Next = n.close(a)
	case a.State == primacy.Leaving:
		n.Undo = cmp.Or(n.Undo, command+" --abort --force")
	case n.Primary == "":
		n.Undo = failover(a, b, n.Namespace) + " --force"
	}
}

// siblings returns the namespaces of a cluster's switch, and whether one of them is committed.
func (n *namespace) siblings(a *Cluster) (names string, committed bool) {
	var all []string
	for name, clusters := range n.all {
		for _, c := range clusters {
			if c.Cluster == a.Cluster && c.Switch != nil && c.Switch.ID == a.Switch.ID {
				all, committed = append(all, name), committed || c.Switch.Grant != nil
			}
		}
	}
	slices.Sort(all)
	return strings.Join(all, ","), committed
}

func failover(to, from *Cluster, names string) string {
	if to.Switch != nil && len(to.Switch.Feeds) > 0 {
		names += " --changefeeds"
	}
	return fmt.Sprintf("zankv-repair failover --to %s --from %s --from-nodes %s --namespace %s",
		to.Nodes, from.Cluster, from.Nodes, names)
}

func (n *namespace) close(c *Cluster) string {
	return fmt.Sprintf("zankv-repair close --nodes %s --namespace %s", c.Nodes, n.Namespace)
}

func (n *namespace) open(c *Cluster) string {
	return fmt.Sprintf("curl -X POST 'http://%s/synceronly?enable=false&namespace=%s'", c.HTTP, n.Namespace)
}

// rivals looks for clusters that are open beside a sole primary. Those that were opened by hand after it, or
// that no switch has replaced, are active-active on request.
func (n *namespace) rivals() {
	i := slices.IndexFunc(n.clusters, func(c Cluster) bool { return c.Sole && c.State.Open() && c.SomeOpen() })
	if i < 0 {
		return
	}
	sole := &n.clusters[i]
	for j := range n.clusters {
		switch c := &n.clusters[j]; {
		case j == i || !c.SomeOpen():
		case j > i:
			n.Problem = fmt.Sprintf("clients can write to both %s and %s, although a switch has made %[1]s the only primary",
				sole.Cluster, c.Cluster)
			n.Next, n.Undo = n.close(c), ""
			return
		case sole.State != primacy.Shared:
			n.Warning = fmt.Sprintf("%s was opened by hand after a switch made %s the only primary, so both take "+
				"writes. Unless they are to be active-active, close one: `%s`", c.Cluster, sole.Cluster, n.close(c))
		}
	}
}

// noneOpen advises on a namespace without a primary and without a switch.
func (n *namespace) noneOpen() {
	last := &n.clusters[0]
	if unheard := n.unheard(); len(unheard) > 0 && !last.SomeOpen() {
		n.Warning = "the primary may be " + strings.Join(unheard, " or ") + ", which wasn't asked or doesn't answer"
		return
	}
	n.Problem = "clients can write to no cluster"
	if len(n.Open) > 0 {
		last = n.find(n.Open[0])
		n.Problem, n.Next = "clients can write only to a part of "+last.Cluster, n.open(last)
		return
	}
	for _, c := range n.clusters {
		if heard := n.find(c.Heard.Cluster); heard != nil && c.Heard.Above(last.Rank()) &&
			c.Heard.Generation > heard.Generation {
			n.Problem += fmt.Sprintf(": %s has closed for %s, which wasn't opened", c.Cluster, heard.Cluster)
			n.Next = failover(heard, &c, n.Namespace) + " --force"
			return
		}
	}
	if last.Generation > 0 {
		n.Problem, n.Next = n.Problem+": "+last.Cluster+" was open last", n.open(last)
		return
	}
	// No switch tells which one was the primary. Between two clusters, a switchover loses nothing either way.
	for _, c := range n.clusters {
		if len(n.clusters) == 2 && len(c.Targets) == 1 {
			n.Next = fmt.Sprintf("zankv-repair switchover --from %s --to %s --namespace %s",
				c.Nodes, n.find(c.Targets[0]).Nodes, n.Namespace)
			return
		}
	}
	n.Problem += ". Open the one that was the primary"
	n.Next = n.open(&Cluster{HTTP: "ITS-NODE:12380"})
}
