package app

import (
	"errors"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// usualWait is the default of --wait. A longer wait is announced.
const usualWait = 10 * time.Second

// regularFlags are for a backup that a timer starts.
func regularFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Name: "wait", Value: usualWait,
			Usage: "`TIME` to wait for a cluster that is starting: for its nodes, and for the partitions' leaders"},
		&cli.DurationFlag{Name: "overdue-after", DefaultText: "the cluster isn't told",
			Usage: "have the cluster report backup-overdue if no backup with this option succeeds for this `TIME`; " +
				"0 ends that. It needs the operator's rights"},
	}
}

func checkRegularFlags(c *cli.Context) error {
	if d := c.Duration("overdue-after"); d != 0 && (d < time.Second || d > 10*365*24*time.Hour) {
		return errors.New("--overdue-after: want 0, or a second to ten years")
	}
	if c.Duration("wait") < 0 {
		return errors.New("--wait: want no negative time")
	}
	return nil
}

// target is the cluster to back up.
type target struct {
	nodes []string
	top   *replaypb.TopologyResponse
	all   sources
}

// reach finds the cluster and prepares the backup. It tries until --wait is over if the cluster is unavailable.
// The caller closes all, also after an error.
func reach(c *cli.Context, say func(string)) (t target, err error) {
	end, noted := time.Now().Add(c.Duration("wait")), false
	for first := true; ; first = false {
		t.all = nil
		if t.nodes, t.top, err = client.LookupNamespace(c.Context, c.String("nodes"), c.String("namespace")); err == nil {
			noted = noted || t.note(c, false) == nil // so that a backup that never succeeds is reported, too
			t.all, err = prepare(c, t.nodes, t.top, say)
		}
		if err == nil || failure.Of(err).Code != failure.Unavailable || time.Now().After(end) {
			return t, err
		}
		if t.all.close(); first && c.Duration("wait") > usualWait {
			say("waiting up to " + c.Duration("wait").String() + " for the cluster: " + term.Plain(err.Error()))
		}
		if err := wait.For(c.Context, time.Second); err != nil {
			return target{}, err
		}
	}
}

// note tells the cluster about the backup, if --overdue-after asks for that.
func (t *target) note(c *cli.Context, succeeded bool) error {
	if !c.IsSet("overdue-after") {
		return nil
	}
	cluster := client.Dial(t.nodes)
	defer cluster.Close()
	return cluster.NoteBackup(c.Context, c.String("namespace"), c.Duration("overdue-after"), succeeded)
}
