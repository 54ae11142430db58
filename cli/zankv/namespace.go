package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/program/nsflags"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
)

func namespaceCommand() *cli.Command {
	ns := meta.DefaultNamespace()
	return &cli.Command{
		Name:  "namespace",
		Usage: "list and create namespaces, change their settings, restore lost ones",
		Subcommands: []*cli.Command{listCommand(), {
			Name:  "create",
			Usage: "create a namespace on the live data nodes",
			Description: `Waits for enough live nodes, places each partition's replicas on them, writes the namespace's metadata to etcd,
and returns when each partition has a leader.

Example:
   zankv namespace create --nodes 10.1.0.1:12382 --namespace orders --partitions 16 --replicas 3`,
			Flags: slices.Concat(namespaceFlags(), []cli.Flag{
				&cli.StringFlag{Name: "namespace", Aliases: []string{"name"}, Destination: &ns.Name, Required: true,
					Usage: "`NAME` of letters, digits and underscores"},
			}, nsflags.Flags(&ns), []cli.Flag{
				&cli.IntFlag{Name: "min-nodes", DefaultText: "the number of replicas",
					Usage: "`NUMBER` of live nodes to wait for; at least the number of replicas"},
				&cli.DurationFlag{Name: "wait", Value: time.Minute,
					Usage: "`TIME` to wait for the nodes, and then again for the leaders"},
			}),
			Before: program.NoArguments,
			Action: func(c *cli.Context) error {
				return withCluster(c, func(_ context.Context, store *etcdmeta.Store) error { return createNamespace(c, store, ns) })
			},
		}, {
			Name:  "set",
			Usage: "change a namespace's settings; nodes apply them at once",
			Description: `Example:
   zankv namespace set --nodes 10.1.0.1:12382 --namespace orders --conflict-policy element`,
			Flags: slices.Concat(namespaceFlags(), []cli.Flag{&cli.StringFlag{
				Name: "namespace", Aliases: []string{"name"}, Required: true, Usage: "`NAME` of the namespace",
			}}, nsflags.Changes()),
			Before: program.NoArguments,
			Action: func(c *cli.Context) error {
				return withCluster(c, func(_ context.Context, store *etcdmeta.Store) error { return setNamespace(c, store) })
			},
		}, restoreCommand()},
	}
}

// namespaceFlags returns the options that name a cluster: by its etcd, or by its nodes.
func namespaceFlags() []cli.Flag {
	return append([]cli.Flag{&cli.StringFlag{Name: "nodes",
		Usage: "`HOST:GRPC[,…]` of data nodes, which name etcd and the cluster; instead of --etcd and --cluster-id",
	}}, metadataFlags()...)
}

// withCluster is withMetadata for the cluster in namespaceFlags.
func withCluster(c *cli.Context, f func(context.Context, *etcdmeta.Store) error) error {
	if !c.IsSet("nodes") {
		return withMetadata(c, f)
	}
	if c.IsSet("etcd") || c.IsSet("cluster-id") {
		return errors.New("give either --nodes, or --etcd and --cluster-id")
	}
	cluster, endpoints, err := client.Etcd(c.Context, c.String("nodes"))
	if err != nil {
		return err
	}
	if err := errors.Join(c.Set("cluster-id", cluster), c.Set("etcd", strings.Join(endpoints, ","))); err != nil {
		return err
	}
	return withMetadata(c, f)
}

func createNamespace(c *cli.Context, store *etcdmeta.Store, ns meta.Namespace) error {
	if err := nsflags.SetPassword(c, &ns); err != nil {
		return err
	}
	var options []*meta.Option
	defaults := meta.DefaultNamespace()
	for i := range meta.Options {
		if o := &meta.Options[i]; o.Text(&ns) != o.Text(&defaults) {
			options = append(options, o)
		}
	}
	ns.AddEdit(newEdit(c, &ns, options))
	created, err := admin.CreateNamespace(c.Context, store, admin.CreateOptions{
		Namespace: ns, MinNodes: c.Int("min-nodes"), Wait: c.Duration("wait"), ImplyStandalone: !c.IsSet("standalone"),
	})
	if err != nil {
		return fmt.Errorf("create namespace %s: %w", ns.Name, err)
	}
	ctx, cancel := contextWithTimeout(c, "wait")
	defer cancel()
	if err := admin.WaitReady(ctx, store, ns.Name); err != nil {
		return fmt.Errorf("namespace %s is created, but not ready: %w", ns.Name, err)
	}
	_, err = fmt.Fprintf(c.App.Writer, "namespace %s: %s × %s, groups from %d, ready\n",
		created.Name, term.Count(created.Partitions, "partition"), term.Count(created.Replicas, "replica"), created.MinGID)
	if err == nil {
		hint := nsflags.HowToConnect(&created, store.View().LiveNodes(), c.IsSet("tls-ca"))
		_, err = io.WriteString(c.App.ErrWriter, hint)
	}
	return err
}

func setNamespace(c *cli.Context, store *etcdmeta.Store) error {
	changes, err := nsflags.Given(c)
	if err != nil {
		return err
	}
	var done []string
	ns, err := admin.Configure(c.Context, store, c.String("namespace"), func(ns *meta.Namespace) error {
		done = nil
		var options []*meta.Option
		for _, change := range changes {
			if err := change.Set(ns, change.Text); err != nil {
				return fmt.Errorf("--%s: %w", change.Flag, err)
			}
			text := strings.ReplaceAll(change.Flag, "-", " ")
			if change.Name != "password" {
				text += " " + change.Option.Text(ns)
			} else if change.Text == "" {
				text += " removed"
			}
			done, options = append(done, text), append(options, change.Option)
		}
		if ns.Name == c.String("namespace") { // and not one of its databases
			ns.AddEdit(newEdit(c, ns, options))
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.App.Writer, "namespace %s: %s\n", ns.Name, strings.Join(done, ", "))
	return err
}

// contextWithTimeout returns a command's context, limited to the duration in one of its flags.
func contextWithTimeout(c *cli.Context, flag string) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.Context, c.Duration(flag))
}
