package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver"
)

const (
	optimizePath = "/kv/optimize"
	// glanceWithin bounds a question about progress, and the request that stops a job.
	glanceWithin = 5 * time.Second
)

type dataNode = placedriver.NodeHealth

func optimizeCommand() *cli.Command {
	return command("optimize", "", "compact the stores of the data nodes, one node at a time", runOptimize,
		&cli.StringFlag{Name: "namespace", Usage: "only the namespace `NAME`, with its databases"},
		program.TablesFlag(),
		&cli.StringFlag{Name: "node", Usage: "only the nodes `ID[,…]`"},
	)
}

// optimized is the result for one node. Job is nil if the node has reported none.
type optimized struct {
	Node meta.NodeID               `json:"node_id"`
	Done bool                      `json:"done"`
	Job  *nodeapi.OptimizeProgress `json:"job,omitempty"`
}

func runOptimize(c *cli.Context, d *drivers) error {
	tables := program.Names(c, "table")
	if len(tables) == 0 {
		return optimizeTable(c, d, "")
	}
	for i, table := range tables {
		if err := optimizeTable(c, d, table); err != nil {
			if left := tables[i+1:]; len(left) > 0 {
				program.Warn(c.App, fmt.Sprintf("no node has optimised the tables %q", left))
			}
			return err
		}
	}
	return nil
}

// optimizeTable compacts one table on the nodes, or all keys if table is "".
func optimizeTable(c *cli.Context, d *drivers, table string) error {
	path, err := optimizeRoute(c, table)
	if err != nil {
		return err
	}
	nodes, err := nodesToOptimize(c, d)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Live {
			if err := d.mayOptimize(c.Context, n); err != nil {
				return fmt.Errorf("%w; nothing was done", err)
			}
		}
	}
	results, left := make([]optimized, len(nodes)), []string(nil)
	for i, n := range nodes {
		results[i].Node = n.ID
		if n.Live && err == nil {
			results[i].Job, err = d.optimizeNode(c, n, path, fmt.Sprintf("node %d (%d of %d)", n.ID, i+1, len(nodes)))
			results[i].Done = err == nil
		}
		if !results[i].Done {
			left = append(left, fmt.Sprint(n.ID))
		}
	}
	if c.Bool("json") {
		if err := printJSON(c.App.Writer, results); err != nil {
			return err
		}
	}
	if len(left) == 0 {
		return nil
	}
	why := failure.Of(cmp.Or(err, error(failure.New(failure.Unavailable, "", "nodes that are down aren't optimised"))))
	return failure.New(why.Code, "repeat the command with --node "+strings.Join(left, ","), "%s", why.Message)
}

func optimizeRoute(c *cli.Context, table string) (string, error) {
	namespace := c.String("namespace")
	switch {
	case c.IsSet("namespace") && namespace == "", c.IsSet("table") && table == "":
		return "", failure.Misuse(errors.New("--namespace and --table can't be empty"))
	case table != "" && namespace == "":
		return "", failure.Misuse(errors.New("--table needs --namespace"))
	}
	path := optimizePath
	for _, name := range []string{namespace, table} {
		if name != "" {
			path += "/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E") // a table may be called ".."
		}
	}
	return path, nil
}

// nodesToOptimize returns the nodes that --node names, or else all that hold replicas.
func nodesToOptimize(c *cli.Context, d *drivers) ([]dataNode, error) {
	h, err := health(c.Context, d)
	if err != nil {
		return nil, err
	}
	if name := c.String("namespace"); name != "" &&
		!slices.ContainsFunc(h.Namespaces, func(ns placedriver.NamespaceHealth) bool { return ns.Name == name }) {
		return nil, failure.New(failure.NotFound, "", "there is no namespace %.80q", name)
	}
	var named []string
	if c.IsSet("node") {
		named = strings.Split(c.String("node"), ",")
	}
	for _, id := range named {
		if !slices.ContainsFunc(h.Nodes, func(n dataNode) bool { return fmt.Sprint(n.ID) == id }) {
			return nil, failure.New(failure.NotFound, "", "there is no data node %.40q", id)
		}
	}
	return slices.DeleteFunc(h.Nodes, func(n dataNode) bool {
		if len(named) > 0 {
			return !slices.Contains(named, fmt.Sprint(n.ID))
		}
		return n.Replicas == 0
	}), nil
}

// mayOptimize returns an error if a node would refuse a job. A node that is busy with somebody else's
// job must not have its neighbours optimising at the same time, either.
func (d *drivers) mayOptimize(ctx context.Context, n dataNode) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var s nodeapi.OptimizeStatus
	switch err := d.sendToNode(ctx, http.MethodGet, n, optimizePath, &s); {
	case err != nil:
		return err
	case !s.Enabled:
		return failure.New(failure.Conflict, "", "node %d: %w", n.ID, nodeapi.ErrOptimizeOff)
	case s.Running:
		return failure.New(failure.Conflict, "", "node %d: %w", n.ID, nodeapi.ErrOptimizeRunning)
	}
	return nil
}

// optimizeNode runs a job on one node, shows its progress and prints its result. If the command is
// interrupted, it stops the job.
func (d *drivers) optimizeNode(c *cli.Context, n dataNode, path, label string) (*nodeapi.OptimizeProgress, error) {
	glance := func(method string) (s nodeapi.OptimizeStatus, err error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), glanceWithin)
		defer cancel()
		err = d.sendToNode(ctx, method, n, optimizePath, &s)
		return s, err
	}
	shown := term.ShowProgress(c.App.ErrWriter, func() string {
		s, err := glance(http.MethodGet)
		if err != nil || s.Job == nil {
			return label + ": no answer"
		}
		return fmt.Sprintf("%s: %d of %s, %s of %s", label, s.Job.PartitionsDone,
			term.Count(s.Job.Partitions, "partition"), bytesize.Text(s.Job.BytesDone), bytesize.Text(s.Job.Bytes))
	})
	job := new(nodeapi.OptimizeProgress)
	err := d.sendToNode(c.Context, http.MethodPost, n, path, job)
	shown.End()
	if err != nil && c.Context.Err() != nil {
		s, err := glance(http.MethodDelete)
		if err != nil {
			return nil, fmt.Errorf("interrupted, and the job may continue: %w", err)
		}
		return s.Job, errors.New("interrupted")
	}
	if job.State == "" {
		return nil, err
	}
	if err == nil && !c.Bool("json") {
		_, err = fmt.Fprintf(c.App.Writer, "node %d: %s\n", n.ID, summary(job))
	}
	return job, err
}

func summary(job *nodeapi.OptimizeProgress) string {
	text := fmt.Sprintf("%s in %s, %s before, %s after", term.Count(job.PartitionsDone, "partition"),
		term.Seconds(job.Seconds), bytesize.Text(job.DiskBefore), bytesize.Text(job.DiskAfter))
	if len(job.Skipped) > 0 {
		text += "; left the node meanwhile: " + strings.Join(job.Skipped, ", ")
	}
	return text
}

// sendToNode sends a request without a body to a data node. It decodes a refusal into answer, too.
func (d *drivers) sendToNode(ctx context.Context, method string, n dataNode, path string, answer any) error {
	req := nodeapi.Request{Method: method, Address: n.Address, Node: n.ID, Target: path}
	resp, err := nodeapi.Client{HTTP: d.http, Limit: maxAnswer}.Do(ctx, req)
	if err != nil {
		return failure.New(failure.Unavailable, "", "node %d doesn't answer: %w", n.ID, err)
	}
	err = json.Unmarshal(resp.Body, answer)
	if resp.StatusCode == http.StatusOK {
		return err
	}
	why := &refused{status: resp.StatusCode}
	if json.Unmarshal(resp.Body, why) != nil {
		return failure.New(failure.NotSupported, "upgrade the node",
			"node %d answers %s with %s", n.ID, path, resp.Status)
	}
	why.Message = fmt.Sprintf("node %d: %s", n.ID, why.Message)
	return explain(ctx, why)
}
