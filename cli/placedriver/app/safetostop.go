package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/placedriver"
)

func safeToStopCommand() *cli.Command {
	return command("safe-to-stop", "ID",
		"check that every partition keeps a healthy quorum without a data node; exit 1 if not", safeToStop,
		waitFlag("wait until it is safe, unless a partition has too few replicas for that"))
}

func safeToStop(c *cli.Context, d *drivers) error {
	check, err := d.checkStop(c.Context, c.Args().First())
	if err == nil && c.Bool("wait") {
		check, err = awaitStop(c, d, check)
	}
	if err != nil {
		return err
	}
	lines := []string{check.Message}
	for _, u := range check.Unsafe {
		lines = append(lines, u.Partition+": "+term.Plain(u.Why))
	}
	if lasting(check) {
		lines = append(lines, "    → with fewer than 3 replicas a partition needs all of them: raise --replicas, "+
			"or drain the node with placedriver ctl node remove")
	}
	if err := say(c, check, "%s", strings.Join(lines, "\n")); err != nil || check.Safe {
		return err
	}
	return failure.New(failure.Unhealthy, "", "")
}

func lasting(check *placedriver.StopCheck) bool {
	return slices.ContainsFunc(check.Unsafe, func(u placedriver.Unsafe) bool { return u.Lasting })
}

// awaitStop repeats a check until the node is safe to stop, or never will be. It lets the drivers
// fail for a while, because one of them may be replaced.
func awaitStop(c *cli.Context, d *drivers, check *placedriver.StopCheck) (*placedriver.StopCheck, error) {
	line := make(chan string, 1)
	line <- check.Message
	shown := term.ShowProgress(c.App.ErrWriter, func() string { s := <-line; line <- s; return s })
	defer shown.End()
	for answered := time.Now(); !check.Safe && !lasting(check); {
		if err := wait.For(c.Context, time.Second); err != nil {
			return nil, failure.New(failure.Error, "don't stop the node", "interrupted: %w", err)
		}
		again, err := d.checkStop(c.Context, c.Args().First())
		if err == nil {
			check, answered = again, time.Now()
			<-line
			line <- check.Message
		} else if time.Since(answered) > electionWithin {
			return nil, err
		}
	}
	return check, nil
}

// checkStop gets a check from a healthy driver, or else from any.
func (d *drivers) checkStop(ctx context.Context, node string) (*placedriver.StopCheck, error) {
	all, err := canvass.Ask(ctx, &d.list, func(ctx context.Context, address string) (*placedriver.StopCheck, error) {
		check := new(placedriver.StopCheck)
		err := d.send(ctx, http.MethodGet, address, "/cluster/node/safe-to-stop", params("node", node), check)
		why, answered := errors.AsType[*refused](err)
		switch {
		case answered && why.status == http.StatusConflict:
			err = json.Unmarshal(why.body, check)
		case answered && why.status == http.StatusNotFound && !json.Valid(why.body):
			why.Message = fmt.Sprintf("%s can't check that: it is no placement driver of this release", address)
		}
		return check, err
	})
	if err != nil {
		return nil, explain(ctx, err)
	}
	return all[0].Value, nil
}
