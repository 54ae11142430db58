package app

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver"
)

const (
	// unknown is the state of a partition whose leader doesn't tell it.
	unknown nodeapi.ScrubState = "unknown"
	// The command asks for the progress after a pause that doubles up to longestGlance.
	firstGlance   = 10 * time.Millisecond
	longestGlance = time.Second
)

func compareCommand() *cli.Command {
	return command("compare", "PARTITION", "compare the replicas now, and wait until one that differs is repaired", runCompare,
		&cli.StringFlag{Name: "keep", Usage: "the replica on node `ID` is correct: rebuild all that differ from it"})
}

func comparedCommand() *cli.Command {
	return command("compared", "", "list when the replicas of each partition were last compared", listCompared)
}

// leaderOf returns the node that leads a partition.
func leaderOf(h *placedriver.Health, name string) (dataNode, error) {
	p := slices.IndexFunc(h.Partitions, func(p placedriver.PartitionHealth) bool { return p.Name == name })
	if p < 0 {
		return dataNode{}, failure.New(failure.NotFound, "", "there is no partition %.80q", name)
	}
	n := slices.IndexFunc(h.Nodes, func(n dataNode) bool { return n.ID == h.Partitions[p].Leader })
	if n < 0 {
		return dataNode{}, failure.New(failure.Unavailable, "", "no leader of %s answers", name)
	}
	return h.Nodes[n], nil
}

// comparisons returns the status of the partitions that a node leads.
func (d *drivers) comparisons(ctx context.Context, n dataNode) ([]nodeapi.ScrubStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, glanceWithin)
	defer cancel()
	var answer struct{ Partitions []nodeapi.ScrubStatus }
	err := d.sendToNode(ctx, http.MethodGet, n, nodeapi.ScrubPath, &answer)
	return answer.Partitions, err
}

func statusOf(all []nodeapi.ScrubStatus, name string) (nodeapi.ScrubStatus, error) {
	i := slices.IndexFunc(all, func(s nodeapi.ScrubStatus) bool { return s.Partition == name })
	if i < 0 {
		return nodeapi.ScrubStatus{}, failure.New(failure.Unavailable, "", "the leader of %s has changed", name)
	}
	return all[i], nil
}

func runCompare(c *cli.Context, d *drivers) error {
	name := c.Args().First()
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	leader, err := leaderOf(h, name)
	if err != nil {
		return err
	}
	path := nodeapi.ScrubPath + "/" + name
	if c.IsSet("keep") {
		path += "?keep=" + url.QueryEscape(c.String("keep"))
	}
	var asked nodeapi.ScrubStatus
	if err := d.sendToNode(c.Context, http.MethodPost, leader, path, &asked); err != nil {
		return err
	}
	s, err := d.awaitComparison(c, leader, &asked)
	if err != nil {
		return err
	}
	if c.Bool("json") {
		err = printJSON(c.App.Writer, s)
	} else {
		err = printComparison(c.App.Writer, s, asked.Pass)
	}
	if err != nil {
		return err
	}
	switch s.State {
	case nodeapi.ScrubUndecided:
		return failure.New(failure.Unhealthy, "write the key again, or repeat the command with --keep and the node "+
			"whose replica is right", "the replicas of %s differ, and no majority says which is right", name)
	case nodeapi.ScrubIncomplete:
		return failure.New(failure.Unavailable, "", "not all replicas of %s were compared: %s", name, s.Missing)
	}
	return nil
}

// awaitComparison follows a pass, its repairs and the pass after them, whichever node leads.
func (d *drivers) awaitComparison(c *cli.Context, leader dataNode,
	asked *nodeapi.ScrubStatus) (*nodeapi.ScrubStatus, error) {
	var last atomic.Pointer[nodeapi.ScrubStatus]
	last.Store(asked)
	shown := term.ShowProgress(c.App.ErrWriter, func() string {
		s := last.Load()
		return fmt.Sprintf("%s: %s, %s read", s.Partition, s.State, bytesize.Text(s.Bytes))
	})
	defer shown.End()
	answered := time.Now()
	for pause := firstGlance; ; pause = min(2*pause, longestGlance) {
		if err := wait.For(c.Context, pause); err != nil {
			return nil, failure.New(failure.Error, "the comparison continues; partition compared shows it",
				"interrupted")
		}
		var s nodeapi.ScrubStatus
		all, err := d.comparisons(c.Context, leader)
		if err == nil {
			s, err = statusOf(all, asked.Partition)
		}
		if err == nil && s.Pass < asked.Pass {
			err = failure.New(failure.Unavailable, "repeat the command", "a new leader doesn't know of the request")
		}
		switch {
		case err == nil && s.State != nodeapi.ScrubRunning && s.State != nodeapi.ScrubRepairing:
			return &s, nil
		case err == nil:
			answered = time.Now()
			last.Store(&s)
		case time.Since(answered) > electionWithin:
			return nil, err
		default:
			if h, err := health(c.Context, d); err == nil {
				if next, err := leaderOf(h, asked.Partition); err == nil {
					leader = next
				}
			}
		}
	}
}

// printComparison prints a status, with a repair since the pass of this number.
func printComparison(w io.Writer, s *nodeapi.ScrubStatus, since uint64) error {
	var b strings.Builder
	if d := s.Rebuilt; d != nil && d.Pass >= since {
		fmt.Fprintf(&b, "the replica on node %d was rebuilt: %s\n", d.Odd, describeDifference(d))
	}
	for i := range s.Differences {
		fmt.Fprintln(&b, describeDifference(&s.Differences[i]))
	}
	fmt.Fprintf(&b, "%s: %s, %s read\n", s.Partition, s.State, bytesize.Text(s.Bytes))
	_, err := io.WriteString(w, b.String())
	return err
}

func describeDifference(d *nodeapi.ScrubDifference) string {
	groups := make([]string, len(d.Groups))
	for i, g := range d.Groups {
		groups[i] = fmt.Sprint(g)
	}
	text := "nodes " + strings.Join(groups, " and ") + " differ"
	if d.Where != "" {
		text += ", first in " + term.Plain(d.Where)
	}
	return text
}

func listCompared(c *cli.Context, d *drivers) error {
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	type told struct {
		all []nodeapi.ScrubStatus
		err error
	}
	byLeader, all, checked := map[string]*told{}, []nodeapi.ScrubStatus{}, true
	for _, p := range h.Partitions {
		var s nodeapi.ScrubStatus
		leader, err := leaderOf(h, p.Name)
		if err == nil {
			if byLeader[leader.Address] == nil {
				theirs, err := d.comparisons(c.Context, leader)
				byLeader[leader.Address] = &told{theirs, err}
			}
			err = byLeader[leader.Address].err
		}
		if err == nil {
			s, err = statusOf(byLeader[leader.Address].all, p.Name)
		}
		if err != nil {
			s = nodeapi.ScrubStatus{Partition: p.Name, State: unknown, Missing: failure.Of(err).Message}
		}
		all = append(all, s)
		checked = checked && !s.Compared.IsZero() && !s.Overdue && s.Missing == "" && len(s.Differences) == 0
	}
	err = list(c, all, []string{"PARTITION", "COMPARED", "STATE", "NOTE"}, comparedRow)
	if err == nil && !checked {
		return failure.New(failure.Unhealthy, "", "")
	}
	return err
}

func comparedRow(s nodeapi.ScrubStatus) []string {
	compared, state, note := term.None, string(s.State), s.Missing
	if !s.Compared.IsZero() {
		compared = term.Time(s.Compared.UnixNano())
	}
	if s.Overdue {
		state += ", overdue"
	}
	if len(s.Differences) > 0 {
		note = describeDifference(&s.Differences[0])
	}
	return []string{s.Partition, compared, state, note}
}
