package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
)

func restoreCommand() *cli.Command {
	return &cli.Command{
		Name:  "restore",
		Usage: "restore namespaces that etcd lost, from nodes that still have their data",
		Description: `After etcd was restored from an older backup, it lacks the namespaces that were created since. The nodes still have
their data and remember their settings. Without --name the command lists these namespaces.

Examples:

   zankv namespace restore --etcd 127.0.0.1:2379 --cluster-id dc-a
   zankv namespace restore --etcd 127.0.0.1:2379 --cluster-id dc-a --name orders`,
		Flags: append(metadataFlags(),
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the namespace to restore"},
			&cli.DurationFlag{Name: "wait", Value: time.Minute, Usage: "how long to wait for the nodes and the leaders together"},
		),
		Action: func(c *cli.Context) error { return withMetadata(c, restorer{c}.run) },
	}
}

type restorer struct{ *cli.Context }

func (r restorer) run(_ context.Context, store *etcdmeta.Store) error {
	ctx, cancel := contextWithTimeout(r.Context, "wait")
	defer cancel()
	view, ok := <-store.Watch(ctx)
	if !ok {
		return fmt.Errorf("the cluster's metadata was not reached: is etcd running at the addresses given?")
	}
	nodes := view.LiveNodes()
	if len(nodes) == 0 {
		return fmt.Errorf("no data node of cluster %s is live: start them first, they know what etcd lost", r.String("cluster-id"))
	}
	name := r.String("name")
	if name == "" {
		return r.list(ctx, nodes)
	}
	var failures []string
	for _, n := range nodes {
		err := askNode(ctx, http.MethodPost, n, "/namespaces/lost/"+name, nil)
		if err == nil {
			if err := admin.WaitReady(ctx, store, name); err != nil {
				return fmt.Errorf("namespace %s is restored, but not ready: %w", name, err)
			}
			_, err = fmt.Fprintf(r.App.Writer, "namespace %s: restored, ready\n", name)
			return err
		}
		failures = append(failures, err.Error())
	}
	return fmt.Errorf("namespace %s can't be restored:\n  %s", name, strings.Join(failures, "\n  "))
}

func (r restorer) list(ctx context.Context, nodes []*meta.NodeView) error {
	found := 0
	for _, n := range nodes {
		var lost []struct {
			Namespace  string
			Partitions []string
			Restorable bool
		}
		if err := askNode(ctx, http.MethodGet, n, "/namespaces/lost", &lost); err != nil {
			return err
		}
		for _, l := range lost {
			found++
			how := "can be restored from this node"
			if !l.Restorable {
				how = "this node doesn't remember its settings"
			}
			fmt.Fprintf(r.App.Writer, "namespace %s: node %d (%s) holds %s; %s\n", l.Namespace, n.ID, n.BroadcastAddr, strings.Join(l.Partitions, " "), how)
		}
	}
	if found == 0 {
		fmt.Fprintln(r.App.Writer, "no live node says that it holds data of a namespace that etcd lost; a node whose log says that etcd was wiped or restored has to be restarted first")
	}
	return nil
}

// askNode calls a node's HTTP API. If into isn't nil, askNode decodes the JSON reply into it.
func askNode(ctx context.Context, method string, n *meta.NodeView, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(n.BroadcastAddr, strconv.Itoa(n.HTTPPort))+path, nil)
	if err != nil {
		return err
	}
	client := direct.HTTP(1, nil)
	client.Timeout = 10 * time.Second
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("node %d: %w", n.ID, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(body)))
	}
	if err == nil && into != nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return fmt.Errorf("node %d (%s): %w", n.ID, n.BroadcastAddr, err)
	}
	return nil
}
