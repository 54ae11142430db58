package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/rollout"
	"github.com/zankv/zankv/cluster/placedriver"
)

func rolloutCommand() *cli.Command {
	return command("rollout", "STATEFULSET",
		"in a Kubernetes pod: replace the outdated pods of the data nodes, each when it is safe to stop", rollOut,
		&cli.StringFlag{Name: "etcd", Usage: "`STATEFULSET` of etcd, whose pods are replaced too"},
		&cli.StringFlag{Name: "account", Value: "/var/run/secrets/kubernetes.io/serviceaccount",
			Usage: "`DIRECTORY` of the pod's service account"})
}

func rollOut(c *cli.Context, d *drivers) error {
	api, err := rollout.Connect(c.String("account"))
	if err != nil {
		return err
	}
	sets := []rollout.Set{{Name: c.Args().First(), Obstacle: d.podObstacle}}
	if name := c.String("etcd"); name != "" {
		sets = append(sets, rollout.Set{Name: name})
	}
	return rollout.Run(c.Context, api, c.App.Writer, sets...)
}

// podObstacle returns why the data node in a pod must not stop. A partition with fewer than three replicas is no
// obstacle, because waiting doesn't help it. Without a driver's answer, only a pod that isn't ready may stop: the
// upgrade may be its cure.
func (d *drivers) podObstacle(ctx context.Context, pod string, ready bool) error {
	checks, err := d.checkPod(ctx, pod)
	if err != nil && ready {
		return fmt.Errorf("no placement driver says whether it is safe to stop: %w", err)
	}
	for _, check := range checks {
		if i := slices.IndexFunc(check.Unsafe, func(u placedriver.Unsafe) bool { return !u.Lasting }); i >= 0 {
			return errors.New(check.Message + "; " + check.Unsafe[i].Partition + ": " + check.Unsafe[i].Why)
		}
	}
	return nil
}

// checkPod checks the live nodes whose host names begin with a pod's name.
func (d *drivers) checkPod(ctx context.Context, pod string) (checks []*placedriver.StopCheck, err error) {
	h, err := health(ctx, d)
	if err != nil {
		return nil, err
	}
	for _, n := range h.Nodes {
		if n.Live && strings.HasPrefix(n.Address, pod+".") {
			check, err := d.checkStop(ctx, fmt.Sprint(n.ID))
			if err != nil {
				return nil, err
			}
			checks = append(checks, check)
		}
	}
	if len(checks) == 0 {
		return nil, fmt.Errorf("no live data node has an address in %s", pod)
	}
	return checks, nil
}
