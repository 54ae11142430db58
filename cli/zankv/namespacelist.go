package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/program/nsflags"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
)

func listCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the namespaces, with an address for Redis clients",
		Description: "For their size and health, see placedriver ctl namespace list.",
		Flags: append(namespaceFlags(),
			&cli.DurationFlag{Name: "wait", Value: 10 * time.Second, Usage: "`TIME` to wait for etcd"},
			&cli.BoolFlag{Name: "json", Usage: "print JSON"}),
		Action: func(c *cli.Context) error {
			if err := program.NoArguments(c); err != nil {
				return err
			}
			return withCluster(c, func(_ context.Context, store *etcdmeta.Store) error {
				return listNamespaces(c, store)
			})
		},
	}
}

// listedNamespace is a row of zankv namespace list.
type listedNamespace struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Deleted    bool   `json:"deleted"`
	Address    string `json:"address,omitempty"` // of a port that serves only this namespace
}

func listNamespaces(c *cli.Context, store *etcdmeta.Store) error {
	ctx, cancel := contextWithTimeout(c, "wait")
	defer cancel()
	view, ok := <-store.Watch(ctx)
	if !ok {
		return fmt.Errorf("etcd at %s didn't answer: check that it runs, and check --etcd", c.String("etcd"))
	}
	if len(view.Nodes)+len(view.Namespaces) == 0 {
		return fmt.Errorf("etcd at %s knows no cluster %s: check --cluster-id",
			c.String("etcd"), c.String("cluster-id"))
	}
	all := namespacesOf(view)
	if c.Bool("json") {
		return json.NewEncoder(c.App.Writer).Encode(all)
	}
	t := term.NewTable("NAMESPACE", ">PARTITIONS", ">REPLICAS", "REDIS CLIENTS")
	for _, ns := range all {
		clients := ns.Address
		if ns.Deleted {
			clients = "none: it is deleted"
		} else if clients == "" {
			clients = "shared port"
		}
		t.Row(ns.Name, strconv.Itoa(ns.Partitions), strconv.Itoa(ns.Replicas), clients)
	}
	_, err := t.WriteTo(c.App.Writer)
	return err
}

// namespacesOf leaves out the databases 1 to 15, which belong to their namespace.
func namespacesOf(view *meta.View) []listedNamespace {
	all := []listedNamespace{}
	for _, name := range slices.Sorted(maps.Keys(view.Namespaces)) {
		if ns := view.Namespaces[name]; ns.Database == 0 {
			all = append(all, listedNamespace{
				Name: name, Partitions: len(ns.Partitions), Replicas: ns.Replicas, Deleted: ns.Deleted(),
				Address: nsflags.OwnAddress(name, view.LiveNodes()),
			})
		}
	}
	return all
}
