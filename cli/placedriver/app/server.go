package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/systemd"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/placedriver"
	"github.com/zankv/zankv/cluster/placedriver/config"
)

func serverFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "config", Usage: "JSON or TOML `FILE` with the settings; options override it"},
		&cli.StringFlag{Name: "cluster-id", Usage: "`ID` of the cluster"},
		&cli.StringFlag{Name: "cluster-leadership-addresses", Usage: "etcd's client `ADDRESSES`, separated by commas; https://host:port for TLS"},
		&cli.StringFlag{Name: "http-address", DefaultText: "0.0.0.0:18001", Usage: "`ADDRESS` of the HTTP API"},
		&cli.StringFlag{Name: "broadcast-address", Usage: "`ADDRESS` by which clients reach this placement driver"},
		&cli.StringFlag{Name: "broadcast-interface", Usage: "network `INTERFACE` that has the broadcast address"},
		&cli.StringFlag{Name: "allow", Usage: "`ADDRESSES` and networks that may change the cluster, besides its own processes; all for everybody"},
		&cli.BoolFlag{Name: "auto-balance-and-migrate", DisableDefaultText: true,
			Usage: "turn on rebalancing, in a cluster that starts for the first time"},
		&cli.StringFlag{Name: "balance-interval", DefaultText: "2,4",
			Usage: "first and last `HOUR,HOUR` of the day for rebalancing"},
		&cli.StringFlag{Name: "learner-role", Usage: "place only the learners of this `ROLE`: role_log_syncer for nodes that send changes to another cluster"},
		&cli.StringFlag{Name: "audit-log-file", DefaultText: "standard error", Usage: "`FILE` for the audit log"},
		&cli.StringFlag{Name: "log-level", Usage: loglevel.Usage},
		&cli.StringFlag{Name: "etcd-user", Usage: "`NAME` of the etcd user"},
		&cli.StringFlag{Name: "etcd-password-file", DefaultText: "the password in $" + meta.PasswordEnv,
			Usage: "`FILE` with the user's password on its first line"},
		&cli.StringFlag{Name: "etcd-ca-file", DefaultText: "the system's",
			Usage: "`FILE` (PEM) with the CA certificates that may sign etcd's certificate"},
		&cli.StringFlag{Name: "etcd-cert-file", Usage: "`FILE` (PEM) with the client certificate for etcd"},
		&cli.StringFlag{Name: "etcd-key-file", Usage: "`FILE` (PEM) with the client certificate's key"},
	}
}

// settings returns the configuration from the file and the options.
func settings(c *cli.Context) (*config.Config, error) {
	conf := config.Default()
	if file := c.String("config"); file != "" {
		var err error
		if conf, err = config.Load(file); err != nil {
			return nil, err
		}
	}
	for name, to := range map[string]*string{
		"cluster-id": &conf.ClusterID, "http-address": &conf.HTTPAddress, "broadcast-address": &conf.BroadcastAddress, "broadcast-interface": &conf.BroadcastInterface,
		"learner-role": &conf.LearnerRole, "audit-log-file": &conf.AuditLogFile,
		"etcd-user": &conf.User, "etcd-password-file": &conf.PasswordFile, "etcd-ca-file": &conf.CAFile, "etcd-cert-file": &conf.CertFile, "etcd-key-file": &conf.KeyFile,
	} {
		if c.IsSet(name) {
			*to = c.String(name)
		}
	}
	if c.IsSet("cluster-leadership-addresses") {
		conf.EtcdAddresses = strings.Split(c.String("cluster-leadership-addresses"), ",")
	}
	if c.IsSet("allow") {
		conf.Allow = strings.Split(c.String("allow"), ",")
	}
	if c.IsSet("balance-interval") {
		conf.BalanceInterval = strings.Split(c.String("balance-interval"), ",")
	}
	if c.IsSet("auto-balance-and-migrate") {
		conf.AutoBalance = c.Bool("auto-balance-and-migrate")
	}
	if c.IsSet("log-level") {
		if err := conf.LogLevel.Set(c.String("log-level")); err != nil {
			return nil, fmt.Errorf("--log-level: %w", err)
		}
	}
	program.ApplyServerFlags(c, &conf.Files, &conf.OperatorTokenFile)
	return conf, conf.Validate()
}

// isNewCluster reports whether etcd says that no node has joined yet. A driver keeps no data of its own, so
// nothing else tells whether it has run before. In doubt it has: a restart must not fail.
func isNewCluster(ctx context.Context, store meta.Watcher) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	view := <-store.Watch(ctx)
	return view != nil && len(view.Nodes)+len(view.Namespaces) == 0
}

// serve runs one placement driver until a signal stops it.
func serve(c *cli.Context) (err error) {
	conf, err := settings(c)
	if err != nil {
		return failure.Misuse(err)
	}
	self, err := conf.Driver()
	if err != nil {
		return err
	}
	self.Version = program.Version()
	self.Hostname, _ = os.Hostname() // only shown to people
	window, err := conf.Window()
	if err != nil {
		return err
	}
	allow, err := conf.Allowed()
	if err != nil {
		return err
	}
	keys, err := secure.Load(conf.Files)
	if err != nil {
		return err
	}
	token, err := access.ReadToken(conf.OperatorTokenFile)
	if err != nil {
		return err
	}
	program.IgnoreHangup(c.Context)
	level, stderr := conf.LogLevel.Var(), systemd.Journal(c.App.ErrWriter, systemd.Info)
	log := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: level}))
	store, err := etcdmeta.Open(etcdmeta.Options{Endpoints: conf.EtcdAddresses, ClusterID: conf.ClusterID, Access: conf.Access, DriverRole: conf.LearnerRole, Logger: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	program.WarnOfIgnored(c, log, conf.Ignored)
	if err := configfile.CheckReachable(self.BroadcastAddr); err != nil {
		if isNewCluster(c.Context, store) {
			return failure.Misuse(err)
		}
		log.Warn(err.Error())
	}
	changes := audit.NewStream(stderr)
	if conf.AuditLogFile != "" {
		if changes, err = audit.Open(conf.AuditLogFile, log.Error); err != nil {
			return err
		}
	}
	listener, err := net.Listen("tcp", conf.HTTPAddress)
	if err != nil {
		return err
	}
	log.Info("placement driver started", "address", self.ID, "cluster", conf.ClusterID, "version", program.Version())
	return placedriver.New(placedriver.Options{
		ClusterID: conf.ClusterID, Self: self, Meta: store, Drivers: store.Drivers(), Listener: listener, Allow: allow, Logger: log, LogLevel: level,
		Audit:         changes,
		OperatorToken: token, DistrustLoopback: !conf.TrustLoopback,
		LearnerRole: conf.LearnerRole, Balance: conf.AutoBalance, Window: window, Grace: time.Duration(conf.ReplaceAfterSeconds) * time.Second,
		TLS: keys, TLSMode: conf.FirstMode, SampleEvery: placedriver.UsualSampling, Doctor: doctor.ForConsole{},
		OtherCertificates: store.WatchCertificates(), OnStart: systemd.Started,
	}).Run(c.Context)
}
