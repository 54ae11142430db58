package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// kvrocksServer is an Apache Kvrocks with its built-in defaults, but for the settings.
type kvrocksServer struct {
	o        *Options
	settings []string                // --key value
	wrap     func(node int) []string // as in processes.Options
	syncs    bool                    // each write, after filled
	process  *processes.Process
	dir      string
	port     int
}

func (k *kvrocksServer) Name() string {
	return strings.Join(append([]string{"kvrocks"}, k.settings...), " ")
}

func (k *kvrocksServer) Check() error {
	const advice = "`make bench` installs Kvrocks if micromamba is there; or name its binary with --kvrocks"
	if k.o.Kvrocks == "" {
		return fmt.Errorf("no Kvrocks: %s", advice)
	}
	return binary(k.o.Kvrocks, advice)
}

func (k *kvrocksServer) Version(ctx context.Context) (string, error) {
	return version(ctx, k.o.Kvrocks)
}

func (k *kvrocksServer) Start(ctx context.Context) (err error) {
	if k.dir, err = os.MkdirTemp(k.o.Dir, "kvrocks-"); err != nil {
		return err
	}
	if k.port, err = freeport.Range(1); err != nil {
		return err
	}
	return k.launch(ctx)
}

// filled restarts a Kvrocks that is to sync each write. Filling it with syncs would take too long.
func filled(ctx context.Context, s largeServer) error {
	k, ok := s.(*kvrocksServer)
	if !ok || !k.syncs {
		return nil
	}
	if err := k.process.Stop(ctx); err != nil {
		return err
	}
	k.settings = append(k.settings, "--rocksdb.write_options.sync", "yes")
	return k.launch(ctx)
}

func (k *kvrocksServer) launch(ctx context.Context) error {
	args := append([]string{
		"--bind", "127.0.0.1", "--port", strconv.Itoa(k.port), "--dir", k.dir, "--log-dir", "stdout",
		// It would keep up to 16 GiB of old log files for replicas. That costs it nothing but space.
		"--rocksdb.wal_ttl_seconds", "0", "--rocksdb.wal_size_limit_mb", "0",
	}, k.settings...)
	k.process = processes.New("kvrocks", filepath.Join(k.dir, "kvrocks.log"), k.o.Kvrocks, args...)
	if k.wrap != nil {
		k.process.Wrapper = k.wrap(0)
	}
	return within(ctx, startLimit, func(ctx context.Context) error {
		return k.process.StartUntil(ctx, "Ready to accept connections")
	})
}

func (k *kvrocksServer) Stop() {
	if k.process != nil {
		k.process.Kill()
	}
}

func (k *kvrocksServer) serving() serving {
	return serving{k.process, "127.0.0.1:" + strconv.Itoa(k.port), k.dir}
}
