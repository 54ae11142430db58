package app

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

// recoveredWithin bounds the wait for the surviving replica to lead.
const recoveredWithin = 2 * time.Minute

func recoverCommand() *cli.Command {
	return command("recover", "PARTITION", "continue with only the best replica, after a quorum is permanently lost", recoverPartition,
		&cli.StringFlag{Name: "yes", Usage: "repeat the `PARTITION` to skip the confirmation"},
		&cli.BoolFlag{Name: "force", Usage: "recover even if a quorum may come back soon"})
}

func recoverPartition(c *cli.Context, d *drivers) error {
	name := c.Args().First()
	path := "/cluster/raft/forcenew/" + name
	left := new(placedriver.Recovery)
	if err := d.askLeader(c.Context, path, left); err != nil {
		return err
	}
	if !c.IsSet("yes") || !c.Bool("json") {
		if err := say(c, left, "%s", strings.TrimSuffix(describeRemains(left), "\n")); err != nil {
			return err
		}
	}
	switch {
	case left.Leader != 0:
		return failure.New(failure.Conflict, "", "node %d leads %s: there is nothing to recover", left.Leader, name)
	case left.Survivor == 0:
		return failure.New(failure.Conflict, "start a node that has data of it, or restore a backup",
			"no node with data of %s answers", name)
	case len(left.Wait) > 0 && !c.Bool("force"):
		return failure.New(failure.Conflict, "start the missing nodes. If you know that they don't come back: --force", "%s may get its quorum back: %s", name, strings.Join(left.Wait, "; "))
	}
	if err := confirmName(c, name); err != nil {
		return err
	}
	var answer any
	order := params("survivor", fmt.Sprint(left.Survivor), "force", fmt.Sprint(c.Bool("force")))
	if err := d.change(c.Context, "POST", path, order, &answer); err != nil {
		return err
	}
	if err := awaitLeader(c, d, path); err != nil {
		return err
	}
	return say(c, answer, "%s is led by node %d. Missing replicas are rebuilt if there are nodes for them: "+
		"placedriver ctl health", name, left.Survivor)
}

// describeRemains lists a partition's remaining replicas and the writes that may be lost.
func describeRemains(left *placedriver.Recovery) string {
	var b strings.Builder
	t := term.NewTable(">NODE", "ADDRESS", "STATE", ">LAST ENTRY", "LAST WRITE")
	for i := range left.Replicas {
		r := &left.Replicas[i]
		state, last, at := r.State, term.None, term.None
		switch {
		case r.LostHistory:
			state = "lost a part of its log"
		case r.State == "away":
			state = "away for " + term.Seconds(float64(r.Away))
		}
		if r.Last != "" {
			last = r.Last
		}
		if !r.Time.IsZero() {
			at = r.Time.UTC().Format(time.RFC3339)
		}
		t.Row(fmt.Sprint(r.Node), r.Address, state, last, at)
	}
	_, _ = t.WriteTo(&b) // a Builder returns no error
	if left.Survivor == 0 || left.Leader != 0 {
		return b.String()
	}
	fmt.Fprintf(&b, "\n%s would continue with only the replica on node %d. This would be lost:\n",
		left.Partition, left.Survivor)
	for _, what := range left.Lost {
		fmt.Fprintf(&b, "  - %s\n", term.Plain(what))
	}
	b.WriteString("The other nodes delete their replicas of it when they come back. To keep what only they have, " +
		"copy their data directories first.\n")
	return b.String()
}

// confirmName asks for the partition's name, unless --yes has it.
func confirmName(c *cli.Context, name string) error {
	typed := c.String("yes")
	if !c.IsSet("yes") {
		if !term.Is(c.App.Reader) || !term.Is(c.App.ErrWriter) {
			return failure.New(failure.Unconfirmed, "add --yes "+name+" to proceed",
				"can't ask for confirmation without a terminal")
		}
		if _, err := fmt.Fprint(c.App.ErrWriter, "Type the partition's name to do it: "); err != nil {
			return err
		}
		line, err := bufio.NewReader(c.App.Reader).ReadString('\n')
		if err != nil && err != io.EOF {
			return err
		}
		typed = strings.TrimSpace(line)
	}
	if typed != name {
		return failure.New(failure.Unconfirmed, "", "got %.80q, want %s: nothing was done", typed, name)
	}
	return nil
}

// awaitLeader waits until the recovered partition has a leader.
func awaitLeader(c *cli.Context, d *drivers, path string) error {
	for end := time.Now().Add(recoveredWithin); ; {
		left := new(placedriver.Recovery)
		err := d.ask(c.Context, path, left)
		if err == nil && left.Leader != 0 {
			return nil
		}
		if time.Now().After(end) {
			return failure.New(failure.Unavailable, "see the log of the surviving node; repeating the command does no harm",
				"the recovery is ordered, but the partition has no leader yet (%w)", err)
		}
		if err := wait.For(c.Context, 300*time.Millisecond); err != nil {
			return err
		}
	}
}
