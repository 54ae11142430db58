package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
)

func memberFlags() []cli.Flag {
	return append(metadataFlags(), &cli.StringFlag{Name: "config",
		Usage: "JSON `FILE` of a data node or a placement driver, in place of the other options for etcd"})
}

// withEtcd is withMetadata, with the options that aren't given taken from --config.
func withEtcd(c *cli.Context, f func(context.Context, *etcdmeta.Store) error) error {
	if !c.IsSet("config") {
		return withMetadata(c, f)
	}
	var file struct {
		ClusterID string               `json:"cluster_id"`
		OfNode    configfile.Addresses `json:"etcd_cluster_addresses"`
		OfDriver  configfile.Addresses `json:"cluster_leadership_addresses"`
		meta.Access
	}
	text, err := configfile.Read(c.String("config"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &file); err != nil || len(file.OfNode)+len(file.OfDriver) == 0 {
		return errors.Join(fmt.Errorf("--config: %s names no addresses of etcd", c.String("config")), err)
	}
	for flag, value := range map[string]string{
		"etcd": strings.Join(append(file.OfNode, file.OfDriver...), ","), "cluster-id": file.ClusterID,
		"etcd-user": file.User, "etcd-password-file": file.PasswordFile,
		"etcd-ca-file": file.CAFile, "etcd-cert-file": file.CertFile, "etcd-key-file": file.KeyFile,
	} {
		if !c.IsSet(flag) {
			err = errors.Join(err, c.Set(flag, value))
		}
	}
	if err != nil {
		return err
	}
	return withMetadata(c, f)
}

func membersCommand() *cli.Command {
	return &cli.Command{
		Name:   "members",
		Usage:  "list etcd's members; exits with 1 if one is down",
		Flags:  memberFlags(),
		Before: program.NoArguments,
		Action: func(c *cli.Context) error {
			return withEtcd(c, func(ctx context.Context, store *etcdmeta.Store) error {
				u, err := store.Usage(ctx)
				if err != nil {
					return err
				}
				table := tabwriter.NewWriter(c.App.Writer, 0, 0, 2, ' ', 0)
				fmt.Fprintln(table, "MEMBER\tPEER URLS\tSTATE")
				for _, m := range u.Members {
					fmt.Fprintf(table, "%s\t%s\t%s\n", m.Name, m.Peers, cmp.Or(m.Down, "healthy"))
					if m.Down != "" {
						err = errors.Join(err, fmt.Errorf("member %s is down", m.Name))
					}
				}
				return errors.Join(table.Flush(), err)
			})
		},
	}
}

func replaceMemberCommand() *cli.Command {
	return &cli.Command{
		Name:      "replace",
		Usage:     "replace a member of etcd that has lost its disk or its machine",
		ArgsUsage: "NAME",
		Description: `The command removes the member and adds a new one, by default with the same peer URLs. Then it
prints the options with which that member starts.
It refuses if the member works, or if another one is down.

Example:
   zankv etcd replace --config /etc/zankv/node.json etcd-3`,
		Flags: append(memberFlags(), &cli.StringFlag{Name: "peer-urls",
			Usage: "the new member's peer `URLS`, separated by commas; needed at another address, and for a repeat"}),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return failure.Misuse(errors.New("want one NAME: zankv etcd members lists them"))
			}
			peers := strings.FieldsFunc(c.String("peer-urls"), func(r rune) bool { return r == ',' })
			return withEtcd(c, func(ctx context.Context, store *etcdmeta.Store) error {
				initial, err := store.ReplaceMember(ctx, c.Args().First(), peers)
				if err != nil {
					return err
				}
				_, err = fmt.Fprintf(c.App.Writer, "start member %s with an empty data directory and these options:\n"+
					"--initial-cluster-state existing --initial-cluster %s\n", c.Args().First(), initial)
				return err
			})
		},
	}
}
