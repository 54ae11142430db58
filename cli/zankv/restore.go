package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

func restoreCommand() *cli.Command {
	return &cli.Command{
		Name:  "restore",
		Usage: "restore namespaces that etcd lost, from nodes that still have their data",
		Description: `An etcd that was restored from an older backup lacks the namespaces that were created since.
The nodes still have their data and settings. Without --namespace, the command lists these namespaces.

With --namespace, it asks all live nodes and takes the newest placement of each partition. It refuses unless a majority
of each partition's nodes answers, because the others may know a newer placement.

Examples:
   zankv namespace restore --etcd 127.0.0.1:2379 --cluster-id dc-a
   zankv namespace restore --etcd 127.0.0.1:2379 --cluster-id dc-a --namespace orders`,
		Flags: append(namespaceFlags(),
			&cli.StringFlag{Name: "namespace", Aliases: []string{"name"}, Usage: "`NAME` of the namespace to restore"},
			&cli.BoolFlag{Name: "force", Usage: "restore even if most of a partition's nodes are missing"},
			&cli.DurationFlag{Name: "wait", Value: time.Minute,
				Usage: "total `TIME` to wait for the nodes and the leaders"},
		),
		Before: program.NoArguments,
		Action: func(c *cli.Context) error { return withCluster(c, restorer{c}.run) },
	}
}

type restorer struct{ *cli.Context }

func (r restorer) run(_ context.Context, store *etcdmeta.Store) error {
	ctx, cancel := contextWithTimeout(r.Context, "wait")
	defer cancel()
	view, ok := <-store.Watch(ctx)
	if !ok {
		return fmt.Errorf("etcd didn't answer: check that it runs at the given addresses")
	}
	nodes := view.LiveNodes()
	if len(nodes) == 0 {
		return fmt.Errorf("no data node of cluster %s is live: start them first, because they remember what etcd "+
			"lost", r.String("cluster-id"))
	}
	name := r.String("namespace")
	if name == "" {
		return r.list(ctx, nodes)
	}
	return r.restore(ctx, store, nodes, name)
}

// restore asks all nodes, and has one of them store the newest of what they remember.
func (r restorer) restore(ctx context.Context, store *etcdmeta.Store, nodes []*meta.NodeView, name string) error {
	lost, errs := r.askAll(ctx, nodes)
	holders := map[meta.NodeID]*admin.Remembered{}
	for i, n := range nodes {
		if errs[i] != nil {
			fmt.Fprintf(r.App.ErrWriter, "warning: %v\n", errs[i])
		}
		if at := slices.IndexFunc(lost[i], func(l admin.Remembered) bool { return l.Name == name }); at >= 0 {
			holders[n.ID] = &lost[i][at]
		}
	}
	plan := admin.PlanRestoration(holders)
	if plan.From == 0 {
		return fmt.Errorf("namespace %s can't be restored: no node that answers has lost it and remembers its settings", name)
	}
	if len(plan.Doubts) > 0 && !r.Bool("force") {
		return fmt.Errorf("namespace %s isn't restored, because a node that may know a newer placement is missing:\n  %s\n"+
			"Start or restart the missing nodes. If they are lost for good, use --force", name, strings.Join(plan.Doubts, "\n  "))
	}
	for _, text := range slices.Concat(plan.Doubts, plan.Warnings) {
		fmt.Fprintf(r.App.ErrWriter, "warning: %s\n", text)
	}
	from := nodes[slices.IndexFunc(nodes, func(n *meta.NodeView) bool { return n.ID == plan.From })]
	if err := r.askNode(ctx, http.MethodPost, from, "/namespaces/lost/"+name, plan.Placements, nil); err != nil {
		return fmt.Errorf("namespace %s can't be restored: %w", name, err)
	}
	if err := admin.WaitReady(ctx, store, name); err != nil {
		return fmt.Errorf("namespace %s is restored, but not ready: %w", name, err)
	}
	_, err := fmt.Fprintf(r.App.Writer, "namespace %s: restored, ready\n", name)
	return err
}

func (r restorer) list(ctx context.Context, nodes []*meta.NodeView) error {
	lost, errs := r.askAll(ctx, nodes)
	found := 0
	for i, n := range nodes {
		for _, l := range lost[i] {
			found++
			how := "can be restored from this node"
			if !l.Restorable {
				how = "this node doesn't remember its settings"
			}
			fmt.Fprintf(r.App.Writer, "namespace %s: node %d (%s) holds %s; %s\n", l.Name, n.ID, n.BroadcastAddr, strings.Join(l.Partitions, " "), how)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if found == 0 {
		fmt.Fprintln(r.App.Writer, "no live node holds data of a namespace that etcd lost. "+
			"A node of release 1.0.0 notices an emptied etcd only after a restart")
	}
	return nil
}

// askAll returns each node's lost namespaces, or its error.
func (r restorer) askAll(ctx context.Context, nodes []*meta.NodeView) (lost [][]admin.Remembered, errs []error) {
	lost, errs = make([][]admin.Remembered, len(nodes)), make([]error, len(nodes))
	var group sync.WaitGroup
	for i, n := range nodes {
		group.Go(func() { errs[i] = r.askNode(ctx, http.MethodGet, n, "/namespaces/lost", nil, &lost[i]) })
	}
	group.Wait()
	return lost, errs
}

// askNode calls a node's HTTP API, with the placements as the body if there are any. If into
// isn't nil, askNode decodes the JSON reply into it.
func (r restorer) askNode(ctx context.Context, method string, n *meta.NodeView, path string,
	placements []meta.Placement, into any) error {
	var request bytes.Buffer
	if len(placements) > 0 {
		if err := json.NewEncoder(&request).Encode(placements); err != nil {
			return err
		}
	}
	client := nodeapi.Client{HTTP: direct.PinTo(r.String("cluster-id")).HTTP(1, nil), Limit: 64 << 20}
	client.HTTP.Timeout = 10 * time.Second
	defer client.HTTP.CloseIdleConnections()
	req := nodeapi.Request{Method: method, Address: nodeapi.Address(&n.Node), Target: path, Body: request.Bytes()}
	req.Node = n.ID
	resp, err := client.Do(ctx, req)
	if resp == nil {
		return fmt.Errorf("node %d: %w", n.ID, err)
	}
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(resp.Body)))
	}
	if err == nil && into != nil {
		err = json.Unmarshal(resp.Body, into)
	}
	if err != nil {
		return fmt.Errorf("node %d (%s): %w", n.ID, n.BroadcastAddr, err)
	}
	return nil
}
