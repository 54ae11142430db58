package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/nodeapi"
)

func repairTimeCommand() *cli.Command {
	return command("repair-time", "NAME", "reset the time of partitions that a wrong clock has moved ahead", repairTime,
		&cli.UintFlag{Name: "partition", Usage: "only the partition `NUMBER`, without the databases", DefaultText: "all"},
		&cli.BoolFlag{Name: "keep-deadlines", Usage: "don't adjust the expiry times that were set under the wrong time"},
	)
}

// repairedTimes is a node's answer to POST /cluster/time/repair, or the sum of several.
type repairedTimes nodeapi.TimeRepairs

// add adds the answer to the next request.
func (r *repairedTimes) add(next repairedTimes) {
	r.Complete = next.Complete
	for _, p := range next.Partitions {
		i := slices.IndexFunc(r.Partitions, func(q nodeapi.TimeRepair) bool { return q.Partition == p.Partition })
		if i < 0 {
			r.Partitions = append(r.Partitions, p)
			continue
		}
		was := r.Partitions[i]
		p.SetBack, p.Moved, p.Returned = p.SetBack+was.SetBack, p.Moved+was.Moved, p.Returned || was.Returned
		r.Partitions[i] = p
	}
}

func repairTime(c *cli.Context, d *drivers) error {
	if namespaceOf(c) == "" {
		return failure.Misuse(errors.New("NAME can't be empty"))
	}
	query := params("namespace", namespaceOf(c), "keep_deadlines", fmt.Sprint(c.Bool("keep-deadlines")))
	if c.IsSet("partition") {
		query.Set("partition", fmt.Sprint(c.Uint("partition")))
	}
	h, err := health(c.Context, d)
	if err != nil {
		return err
	}
	nodes := serving(h)
	i := slices.IndexFunc(nodes, func(n dataNode) bool { return n.Replicas > 0 })
	if i < 0 {
		return failure.New(failure.Unavailable, "start the data nodes", "no data node with a replica is running")
	}
	var sum repairedTimes
	for err == nil && !sum.Complete {
		var next repairedTimes
		ctx, cancel := context.WithTimeout(c.Context, answerWithin)
		err = d.sendToNode(ctx, http.MethodPost, nodes[i], "/cluster/time/repair?"+query.Encode(), &next)
		cancel()
		failed := slices.ContainsFunc(next.Partitions, func(p nodeapi.TimeRepair) bool { return p.Error != "" })
		if len(next.Partitions) > 0 && !failed {
			err = nil // 202 is no refusal
		}
		sum.add(next)
	}
	if len(sum.Partitions) == 0 {
		return err
	}
	if c.Bool("json") {
		return errors.Join(err, printJSON(c.App.Writer, sum))
	}
	return errors.Join(err, sum.print(c.App.Writer))
}

// print shows the partitions that were changed or aren't complete, and what is left to the operator.
func (r *repairedTimes) print(w io.Writer) error {
	text, right, returned, ahead := "", 0, false, 0.0
	for _, p := range r.Partitions {
		returned, ahead = returned || p.Returned, max(ahead, p.VersionsAhead)
		switch {
		case p.Error != "":
			text += fmt.Sprintf("%s: not repaired: %s\n", p.Partition, p.Error)
		case !p.Complete:
			text += p.Partition + ": not complete; repeat the command\n"
		case p.SetBack > 0 || p.Moved > 0:
			text += fmt.Sprintf("%s: set back by %s, %s moved\n",
				p.Partition, whole(p.SetBack), term.Count(p.Moved, "deadline"))
		default:
			right++
		}
	}
	if right > 0 {
		text += term.Count(right, "partition") + " needed no repair\n"
	}
	if returned {
		text += "keys that had expired early are back, as in the other clusters. " +
			"Backups and changefeeds that began under the wrong time lack them\n"
	}
	if ahead > 0 {
		text += fmt.Sprintf("versions stay ahead for %s: see clocks.md for replication and point-in-time recovery\n",
			whole(ahead))
	}
	_, err := io.WriteString(w, text)
	return err
}

// whole rounds a number of seconds.
func whole(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second)
}
