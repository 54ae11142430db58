package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
)

// metadataFlags returns the flags for etcd's addresses, the cluster's id, and the login to etcd.
func metadataFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "etcd", Value: program.LocalEtcd,
			Usage: "etcd's client `ADDRESSES`, separated by commas; https://host:port for TLS"},
		&cli.StringFlag{Name: "cluster-id", Value: program.LocalCluster, Usage: "`ID` of the cluster; required with --etcd"},
		&cli.StringFlag{Name: "etcd-user", Usage: "`NAME` of the etcd user"},
		&cli.StringFlag{Name: "etcd-password-file", DefaultText: "the password in $" + meta.PasswordEnv,
			Usage: "`FILE` with the user's password on its first line"},
		&cli.StringFlag{Name: "etcd-ca-file", DefaultText: "the system's",
			Usage: "`FILE` (PEM) with the CA certificates that may sign etcd's certificate"},
		&cli.StringFlag{Name: "etcd-cert-file", Usage: "`FILE` (PEM) with the client certificate for etcd"},
		&cli.StringFlag{Name: "etcd-key-file", Usage: "`FILE` (PEM) with the client certificate's key"},
	}
}

// withMetadata opens a cluster's metadata and runs f on it. If etcd refuses the login, withMetadata
// returns that error at once. If etcd can't be reached, f has to wait for it.
func withMetadata(c *cli.Context, f func(context.Context, *etcdmeta.Store) error) (err error) {
	if c.IsSet("etcd") && !c.IsSet("cluster-id") {
		return errors.New("--etcd needs --cluster-id: one etcd may hold several clusters")
	}
	store, err := etcdmeta.Open(etcdmeta.Options{
		Endpoints: strings.Split(c.String("etcd"), ","), ClusterID: c.String("cluster-id"), Logger: logger(nil),
		Access: meta.Access{
			User: c.String("etcd-user"), PasswordFile: c.String("etcd-password-file"),
			CAFile: c.String("etcd-ca-file"), CertFile: c.String("etcd-cert-file"), KeyFile: c.String("etcd-key-file"),
		},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if err := store.Refused(c.Context); err != nil {
		return fmt.Errorf("etcd refuses: %w", err)
	}
	return f(c.Context, store)
}

func etcdCommand() *cli.Command {
	return &cli.Command{
		Name:        "etcd",
		Usage:       "run a single etcd member for a trial, or list and replace the members of another etcd",
		Subcommands: []*cli.Command{membersCommand(), replaceMemberCommand()},
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "data-dir", Usage: "`DIRECTORY` for etcd's data; required"},
			&cli.StringFlag{Name: "host", Value: "127.0.0.1", Usage: "`ADDRESS` to listen on"},
			&cli.IntFlag{Name: "client-port", Value: 2379, Usage: "`PORT` for clients"},
			&cli.StringFlag{Name: "cert-file", Usage: "`FILE` (PEM) with etcd's certificate; clients must then use TLS"},
			&cli.StringFlag{Name: "key-file", Usage: "`FILE` (PEM) with its key"},
			&cli.StringFlag{Name: "trusted-ca-file", Usage: "`FILE` (PEM) with CA certificates; clients need a certificate signed by one of them"},
		},
		Action: func(c *cli.Context) error {
			if err := program.NoArguments(c); err != nil {
				return err
			}
			if c.String("data-dir") == "" {
				return failure.Misuse(errors.New("--data-dir is missing: name the directory for etcd's data"))
			}
			cert, key, ca := c.String("cert-file"), c.String("key-file"), c.String("trusted-ca-file")
			if (cert == "") != (key == "") || cert == "" && ca != "" {
				return errors.New("TLS needs both --cert-file and --key-file")
			}
			program.IgnoreHangup(c.Context)
			server, err := etcdserver.Start(c.Context, etcdserver.Options{
				DataDir: c.String("data-dir"), Host: c.String("host"), ClientPort: c.Int("client-port"),
				CertFile: cert, KeyFile: key, ClientCAFile: ca,
			})
			if err != nil {
				return err
			}
			defer server.Close()
			fmt.Fprintf(c.App.Writer, "ready: etcd %s\n", server.Endpoint())
			select {
			case <-c.Done():
				return nil
			case <-server.Stopped():
				return errors.New("etcd stopped")
			}
		},
	}
}
