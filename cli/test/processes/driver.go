package processes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/placedriver"
)

// Driver is a placement driver's process.
type Driver struct {
	*Process
	Address string // of its HTTP API
}

func (c *Cluster) prepareDriver(i, port int) *Driver {
	name, at := "driver"+strconv.Itoa(i), address(c.home(), port)
	return &Driver{Address: at, Process: New(name, filepath.Join(c.Dir, name+".log"), c.Driver,
		"--cluster-id", c.ClusterID, "--cluster-leadership-addresses", "http://"+c.etcd, "--http-address", at)}
}

// Control runs placedriver ctl with --json, and decodes its answer into to. It asks whichever
// placement driver leads.
func (c *Cluster) Control(ctx context.Context, to any, args ...string) error {
	var drivers []string
	for _, d := range c.Drivers {
		drivers = append(drivers, d.Address)
	}
	cmd := exec.CommandContext(ctx, c.Driver, append(append([]string{"ctl"}, args...), "--json", "--driver", strings.Join(drivers, ","))...)
	out, err := cmd.Output()
	var failed *exec.ExitError
	if errors.As(err, &failed) && len(out) == 0 {
		return fmt.Errorf("processes: placedriver ctl %s: %w: %s", strings.Join(args, " "), err, failed.Stderr)
	}
	if err := json.Unmarshal(out, to); err != nil { // health exits with 1 and has an answer
		return fmt.Errorf("processes: placedriver ctl %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// Health asks the placement drivers how the cluster is.
func (c *Cluster) Health(ctx context.Context) (h placedriver.Health, err error) {
	err = c.Control(ctx, &h, "health")
	return h, err
}

// LeadingDriver returns the placement driver that leads, according to the others too.
func (c *Cluster) LeadingDriver(ctx context.Context) (*Driver, error) {
	var errs []error
	for _, d := range c.Drivers {
		var answer struct {
			Leader struct{ ID string } `json:"pdleader"`
		}
		if err := GetJSON(ctx, d.Address, "/listpd", &answer); err != nil {
			errs = append(errs, err)
			continue
		}
		for _, leader := range c.Drivers {
			if leader.Address == answer.Leader.ID {
				return leader, nil
			}
		}
	}
	return nil, fmt.Errorf("processes: no placement driver leads: %w", errors.Join(errs...))
}
