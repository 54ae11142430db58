package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	_ "net/http/pprof" // registers handlers in the default mux; only servePprof serves it
	"os"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/systemd"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/datanode/config"
	"github.com/zankv/zankv/cluster/datanode/scrub"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/cluster/local/process"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/partition"
	_ "github.com/zankv/zankv/replay"          // the sink zankv://
	_ "github.com/zankv/zankv/replay/viakafka" // the definitions of links through Kafka
)

func logger(level slog.Leveler) *slog.Logger {
	w := &patientWriter{to: systemd.Journal(os.Stderr, systemd.Info)}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level}))
}

// logLevel returns the level of --log-level, or else the configured one.
func logLevel(c *cli.Context, level loglevel.Level) (*slog.LevelVar, error) {
	if c.IsSet("log-level") {
		if err := level.Set(c.String("log-level")); err != nil {
			return nil, fmt.Errorf("--log-level: %w", err)
		}
	}
	return level.Var(), nil
}

// servePprof serves Go's pprof profiles on addr. If addr is empty, it does nothing.
func servePprof(addr string) error {
	if addr == "" {
		return nil
	}
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("profiles: %w", err)
	}
	go func() { _ = http.Serve(ln, http.DefaultServeMux) }() // ends with the process
	return nil
}

// clockEnv is the environment variable for the offset of the node's clock, a duration. It is only
// for tests. The node logs the offset.
const clockEnv = "ZANKV_CLOCK_OFFSET"

func clockOffset() (time.Duration, error) {
	text := os.Getenv(clockEnv)
	if text == "" {
		return 0, nil
	}
	offset, err := duration.Parse(text)
	if err != nil {
		return 0, fmt.Errorf("%s (for tests only): %w", clockEnv, err)
	}
	return offset, nil
}

// startedAfter is when a node that is still opening counts as started. It may be recovering a long log, or be new and
// wait for its id from an etcd without a quorum.
const startedAfter = 5 * time.Second

// runNode runs one data node until a signal stops it. Without --config it prints the help.
func runNode(c *cli.Context) (err error) {
	if c.Args().Present() {
		return program.UnknownCommand(c)
	}
	if !c.IsSet("config") {
		return cli.ShowAppHelp(c)
	}
	program.IgnoreHangup(c.Context)
	conf, err := config.Load(c.String("config"))
	if err != nil {
		return err
	}
	program.ApplyServerFlags(c, &conf.Files, &conf.OperatorTokenFile)
	if err := conf.Settings.Validate(); err != nil {
		return err
	}
	level, err := logLevel(c, conf.LogLevel)
	if err != nil {
		return err
	}
	log := logger(level)
	program.WarnOfIgnored(c, log, conf.Ignored)
	defer limitStop(c.Context, log, time.Duration(conf.StopSeconds)*time.Second)()
	store, err := etcdmeta.Open(etcdmeta.Options{
		Endpoints: conf.EtcdAddresses, ClusterID: conf.ClusterID, Access: conf.Access, Logger: log,
		CompactAfter: time.Duration(conf.CompactSeconds) * time.Second, QuotaBytes: conf.QuotaBytes,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	shared, err := process.Start(process.Options{
		Settings: conf.Memory(), WriteBytesPerSecond: uint64(conf.RocksDB.RateBytesPerSec), Logger: log,
		LargestValue: conf.Limits().Value,
	})
	if err != nil {
		return fmt.Errorf("config: %s: %w", c.String("config"), err)
	}
	defer shared.Close()
	keys, err := secure.Load(conf.Files)
	if err != nil {
		return err
	}
	advertise, err := conf.Broadcast()
	if err != nil {
		return err
	}
	isNew := datanode.IsNew(conf.DataDir)
	if err := configfile.CheckReachable(advertise); err != nil {
		if isNew {
			return fmt.Errorf("config: %s: %w", c.String("config"), err)
		}
		log.Warn(err.Error()) // it works on a single machine
	}
	allow, err := conf.Allowed()
	if err != nil {
		return err
	}
	token, err := access.ReadToken(conf.OperatorTokenFile)
	if err != nil {
		return err
	}
	offset, err := clockOffset()
	if err != nil {
		return err
	}
	defer time.AfterFunc(startedAfter, systemd.Started).Stop()
	if isNew {
		gate := secure.GateOptions{Keys: keys, Cluster: conf.ClusterID, Host: advertise, Logger: log}
		if err := awaitEtcd(c.Context, store, conf, gate); err != nil {
			return err
		}
	}
	listeners, err := listen(conf)
	if err != nil {
		return err
	}
	var node *datanode.Node
	tls := datanode.TLSOf(&node)
	known := sink.All(registry.Options{
		Cluster: conf.ClusterID, Nodes: []string{net.JoinHostPort(advertise, strconv.Itoa(conf.GRPCPort))}, Logger: log,
		TLS: tls,
	})
	ofEtcd := store.WatchCertificates()
	node, err = datanode.Open(c.Context, datanode.Options{
		ClusterID: conf.ClusterID, DataDir: conf.DataDir, Advertise: advertise, Tags: conf.Tags, Version: program.Version(),
		Listeners: listeners, Meta: store, Logger: log, LogLevel: level, EngineName: rocks.Library(), OpenEngine: opener(shared.Rocks, conf),
		Etcd: conf.EtcdAddresses, Drivers: store.Drivers(),
		SyncRole: syncRole(conf, shared.Parts.Changefeeds, tls, log), ProbeDisk: true, AuditFile: conf.AuditLogFile,
		Memory: shared.Parts, Guard: shared.Guard, Gauge: shared.Gauge, EngineMemory: shared.Rocks.Use,
		EngineReads: shared.Rocks.ReadStats, Disk: shared.Disk,
		Tick: time.Duration(conf.TickMS) * time.Millisecond, ElectionTicks: conf.ElectionTick,
		MaxClients: conf.MaxClients, IdleTimeout: conf.IdleTimeout(), SlowCommands: conf.SlowCommands(),
		LogDiskBytes: conf.WALMaxDiskBytes,
		Retention: partition.Retention{
			Age: meta.RetainFor(conf.WALRetainSeconds), Bytes: conf.WALRetainBytes,
			ConsumerAge: time.Duration(conf.WALConsumerSeconds) * time.Second, MaxBytes: conf.WALConsumerBytes,
		},
		Limits: conf.LimitsWithin(shared.Parts), MaxScanJobs: conf.MaxScanJob, DiskReserveBytes: conf.DiskReserveBytes, SyncerOnly: conf.SyncerWriteOnly, StartClosed: conf.StartClosed || c.Bool("start-closed"),
		Replication: conf.Replication(), ClockOffset: offset, OperatorToken: token,
		DistrustLoopback: conf.DistrustsLoopback(),
		Allow:            allow, HandOver: time.Duration(conf.StopSeconds) * time.Second / 2,
		LeaderReturn: leaderReturn(conf),
		Snapshots:    datanode.Snapshots{KiBPerSecond: conf.RsyncLimit, RsyncModule: conf.Module(), RsyncPort: conf.DataRsyncPort},
		Scrub: scrub.Settings{
			Off: conf.ScrubSeconds == 0, Period: time.Duration(conf.ScrubSeconds) * time.Second,
			BytesPerSecond: conf.ScrubBytesPerSecond,
		},
		TLS: keys, TLSMode: conf.FirstMode,
		OtherCertificates: func() []secure.Lifetime { return append(secure.OfSinks(), ofEtcd()...) },
		Changefeeds: datanode.Changefeeds{
			Registry: store.Changefeeds(), Sinks: known.Open, Checks: known.Check, OpenArchive: known.OpenArchive, CloseSinks: known.Close,
			Off: !conf.RunChangefeeds,
		},
	})
	if err != nil {
		return err
	}
	log.Info("node started", "id", node.ID(), "cluster", conf.ClusterID, "version", program.Version(),
		"memory_bytes", shared.Parts.Limit.Bytes, "memory_from", shared.Parts.Limit.Source)
	systemd.Started()
	err = node.Run(c.Context)
	return errors.Join(err, node.Close())
}

// limitStop ends the process if it still runs after this time has passed since ctx ended. Nothing
// acknowledged is lost by that. It returns a function that lifts the limit.
func limitStop(ctx context.Context, log *slog.Logger, limit time.Duration) (lift func()) {
	over := make(chan struct{})
	go func() {
		select {
		case <-over:
			return
		case <-ctx.Done():
			log.Info("stopping; a second signal ends the process at once", "at_most", limit)
		}
		select {
		case <-over:
		case <-time.After(limit):
			log.Error("the stop took too long, the process ends; the next start recovers from the log", "stop_seconds", limit.Seconds())
			os.Exit(1)
		}
	}()
	return func() { close(over) }
}

func opener(shared *rocks.Shared, conf *config.Config) func(string) (engine.Engine, error) {
	return func(dir string) (engine.Engine, error) {
		options := rocks.Options{MemtableBytes: uint64(conf.RocksDB.WriteBufferSize), Zstd: conf.RocksDB.Zstd}
		e, err := rocks.Open(dir, shared, options)
		if err != nil {
			return nil, err
		}
		return e, nil
	}
}

// leaderReturn returns the datanode.Options.LeaderReturn of a configuration.
func leaderReturn(conf *config.Config) time.Duration {
	if conf.LeaderReturnSeconds == nil {
		return datanode.ReturnInWaves
	}
	return time.Duration(*conf.LeaderReturnSeconds) * time.Second
}
