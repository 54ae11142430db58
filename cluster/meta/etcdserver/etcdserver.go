// Package etcdserver runs a single etcd member inside this process, for clusters on one machine and
// for tests.
//
// The member has no peers: it listens for clients only. It keeps its data in one directory, and a
// restart on that directory finds it again. Its footprint is small: a bounded backend, few log
// entries in memory, and a history compacted to the last thousand revisions. etcd's own warnings
// and errors go to etcd.log in the directory.
//
// Crash safety is etcd's: every acknowledged write is synced. But etcd can't continue a first start that was cut
// short, and waits for ever. So a marker file exists from before that start until the first client is served,
// and a start that finds the marker begins again.
package etcdserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/private"
)

const (
	quotaBytes      = 2 << 30 // etcd's default, which nodes expect too (etcd_quota_bytes)
	snapshotEntries = 5000
	keptRevisions   = "1000"
	tickMS          = 100
	electionMS      = 500 // short: a single member waits for it at each start

	memberDir    = "member.etcd"
	foundingFile = "founding"
	// foundedWithin is how long a member may take to apply the first entry of its log, which names it.
	foundedWithin = 15 * time.Second
)

// Options configure the member.
type Options struct {
	// DataDir holds all of the member's files. It is created if necessary.
	DataDir string
	// Host is the address to listen on, 127.0.0.1 by default.
	Host string
	// ClientPort is the port for clients. 0 takes a free one (see Server.Endpoint).
	ClientPort int
	// CertFile and KeyFile (PEM) turn on TLS. With ClientCAFile, clients must present a certificate
	// signed by one of the authorities in that file.
	CertFile, KeyFile, ClientCAFile string
	// QuotaBytes is the database size at which the member refuses writes, 2 GiB by default.
	QuotaBytes int64
	// BcryptCost is the bcrypt cost of users' passwords, 4 to 31, 10 by default.
	BcryptCost uint
}

// Server is a running member.
type Server struct {
	etcd *embed.Etcd
	// mu.grpc holds etcd's servers for clients, which Close stops. etcd may add one after it has
	// reported ready.
	mu struct {
		sync.Mutex
		grpc []*grpc.Server
	}
	log   *zap.Logger
	lock  *os.File
	close sync.Once
	// endFounding removes foundingFile, once.
	endFounding func() error
}

// lockDir locks the directory for this process, until the file is closed or the process ends. etcd
// has its own lock, but waits for it silently and without a limit.
func lockDir(dir string) (*os.File, error) {
	f, err := filelock.Open(filepath.Join(dir, "lock"))
	if errors.Is(err, filelock.ErrHeld) {
		return nil, fmt.Errorf("etcdserver: data directory %s is in use by another process: %w", dir, err)
	}
	return f, err
}

// Start runs a member and returns when it answers requests or ctx is done. It returns an error if
// another process uses the directory.
func Start(ctx context.Context, o Options) (*Server, error) {
	if o.Host == "" {
		o.Host = "127.0.0.1"
	}
	if err := durable.MkdirAll(o.DataDir); err != nil {
		return nil, fmt.Errorf("etcdserver: %w", err)
	}
	lock, err := lockDir(o.DataDir)
	if err != nil {
		return nil, err
	}
	_ = private.Tighten(o.DataDir) // for the log of an earlier release; etcd keeps its own directory private
	log, err := logger(filepath.Join(o.DataDir, "etcd.log"))
	if err != nil {
		_ = lock.Close() // the file is only used as a lock
		return nil, fmt.Errorf("etcdserver: log: %w", err)
	}
	s := &Server{log: log, lock: lock}
	s.endFounding = sync.OnceValue(func() error { return durable.Remove(filepath.Join(o.DataDir, foundingFile)) })
	if err = beginFounding(o.DataDir); err == nil {
		s.etcd, err = embed.StartEtcd(s.config(o))
	}
	if err != nil {
		_ = lock.Close() // the file is only used as a lock
		return nil, fmt.Errorf("etcdserver: start on %s, port %d: %w", o.DataDir, o.ClientPort, err)
	}
	if err := s.awaitReady(ctx, filepath.Join(o.DataDir, memberDir)); err != nil {
		s.Close()
		return nil, fmt.Errorf("etcdserver: start on %s, port %d: %w", o.DataDir, o.ClientPort, err)
	}
	return s, nil
}

// beginFounding sets the marker if there is no member yet, and removes a member that has never served.
func beginFounding(dir string) error {
	marker, member := filepath.Join(dir, foundingFile), filepath.Join(dir, memberDir)
	if _, err := os.Stat(marker); err == nil {
		return durable.Remove(member)
	}
	if _, err := os.Stat(member); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.ReplacePrivate(marker, ".new", durable.Content(nil))
}

func (s *Server) awaitReady(ctx context.Context, member string) error {
	for late := time.After(foundedWithin); ; {
		select {
		case <-s.etcd.Server.ReadyNotify():
			return s.endFounding()
		case <-late: // an earlier release sets no marker
			if len(s.etcd.Server.Cluster().Members()) == 0 {
				return fmt.Errorf("its first start was cut short before it stored anything: remove %s", member)
			}
		case err := <-s.etcd.Err():
			return err
		case <-s.etcd.Server.StopNotify():
			return errors.New("etcd stopped")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Server) config(o Options) *embed.Config {
	client := url.URL{Scheme: "http", Host: net.JoinHostPort(o.Host, strconv.Itoa(o.ClientPort))}
	c := embed.NewConfig()
	if o.CertFile != "" {
		client.Scheme = "https"
		c.ClientTLSInfo.CertFile, c.ClientTLSInfo.KeyFile = o.CertFile, o.KeyFile
		c.ClientTLSInfo.TrustedCAFile, c.ClientTLSInfo.ClientCertAuth = o.ClientCAFile, o.ClientCAFile != ""
	}
	c.Dir = filepath.Join(o.DataDir, memberDir)
	c.Name = "local"
	c.InitialCluster = c.InitialClusterFromName(c.Name)
	c.ListenPeerUrls = nil
	c.ListenClientUrls = []url.URL{client}
	c.AdvertiseClientUrls = []url.URL{client}
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(s.log)
	c.TickMs, c.ElectionMs = tickMS, electionMS
	c.QuotaBackendBytes = cmp.Or(o.QuotaBytes, quotaBytes)
	c.BcryptCost = cmp.Or(o.BcryptCost, c.BcryptCost)
	c.SnapshotCount, c.SnapshotCatchUpEntries = snapshotEntries, snapshotEntries
	c.AutoCompactionMode, c.AutoCompactionRetention = embed.CompactorModeRevision, keptRevisions
	c.EnableGRPCGateway = false
	c.ServiceRegister = func(g *grpc.Server) { // etcd calls it when it is ready, before it serves
		_ = s.endFounding() // Start returns the error
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.grpc = append(s.mu.grpc, g)
	}
	return c
}

func logger(file string) (*zap.Logger, error) {
	c := zap.NewProductionConfig()
	c.Level = zap.NewAtomicLevelAt(zap.WarnLevel)
	c.OutputPaths, c.ErrorOutputPaths = []string{file}, []string{file}
	return c.Build()
}

// Endpoint returns the address for clients, host:port.
func (s *Server) Endpoint() string { return s.etcd.Clients[0].Addr().String() }

// Stopped returns a channel that is closed when the member has ended, by Close or by itself.
func (s *Server) Stopped() <-chan struct{} { return s.etcd.Server.StopNotify() }

// Close stops the member and waits for it. It first cuts off the clients, because etcd would wait
// seconds for their open watches.
func (s *Server) Close() {
	s.close.Do(func() {
		s.mu.Lock()
		servers := s.mu.grpc
		s.mu.Unlock()
		for _, g := range servers {
			g.Stop()
		}
		s.etcd.Close()
		_ = s.log.Sync() // only etcd's log messages; etcd syncs the data itself
		_ = s.lock.Close()
	})
}
