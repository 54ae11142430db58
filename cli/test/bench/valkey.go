package bench

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// valkeyGroup is a Valkey with its replicas. All sync each write to their append-only files. Rewrites of
// those files are off, as in redisServer.
type valkeyGroup struct {
	o        *Options
	replicas int
	servers  []*processes.Redis // the primary first
}

func (v *valkeyGroup) Name() string {
	return fmt.Sprintf("valkey-server, appendfsync always, %d replicas", v.replicas)
}

func (v *valkeyGroup) Check() error {
	const advice = "`make bench` installs Valkey if micromamba is there; or name its directory with --valkey"
	if v.o.Valkey == "" {
		return fmt.Errorf("no Valkey: %s", advice)
	}
	if err := binary(v.o.valkey("server"), advice); err != nil {
		return err
	}
	return binary(v.o.valkey("benchmark"), advice)
}

func (v *valkeyGroup) Version(ctx context.Context) (string, error) {
	out, err := version(ctx, v.o.valkey("server"))
	out, _, _ = strings.Cut(out, " sha=")
	return out, err
}

func (v *valkeyGroup) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for i := range 1 + v.replicas {
		dir, err := os.MkdirTemp(v.o.Dir, "valkey-")
		if err != nil {
			return err
		}
		args := append([]string{"--repl-diskless-sync-delay", "0"}, syncEachWrite...)
		if i > 0 {
			args = append(args, "--replicaof", "127.0.0.1", strconv.Itoa(v.servers[0].Port))
		}
		server, err := processes.StartRedis(ctx, v.o.valkey("server"), dir, args...)
		if err != nil {
			return err
		}
		v.servers = append(v.servers, server)
	}
	return awaitReplicas(ctx, redis.NewClient(&redis.Options{Addr: v.servers[0].Addr()}), v.replicas)
}

// awaitReplicas waits until a primary's replicas are in sync, and closes its client.
func awaitReplicas(ctx context.Context, client *redis.Client, replicas int) error {
	defer client.Close()
	return wait.Until(ctx, func(ctx context.Context) error { return inSync(ctx, client, replicas) })
}

// inSync returns nil if all replicas have a new write on their disks.
func inSync(ctx context.Context, client *redis.Client, replicas int) error {
	if err := client.Set(ctx, "in-sync", "", 0).Err(); err != nil {
		return err
	}
	const patienceMs = 1000
	synced, err := client.Do(ctx, "WAITAOF", 1, replicas, patienceMs).Int64Slice()
	if err == nil && synced[1] != int64(replicas) {
		err = fmt.Errorf("%d of %d replicas are in sync", synced[1], replicas)
	}
	return err
}

func (v *valkeyGroup) Stop() {
	for _, server := range v.servers {
		stopProcess(server.Process)
	}
}

// entrance returns the primary. With replicas, its writes wait for the disks of a majority.
func (v *valkeyGroup) entrance(name string) *entrance {
	e := &entrance{o: v.o, name: name}
	e.port = func(context.Context) (int, error) { return v.servers[0].Port, nil }
	e.pids = func() (all []int) {
		for _, server := range v.servers {
			all = append(all, server.PID())
		}
		return all
	}
	if v.replicas > 0 {
		e.afterWrites = []string{"WAITAOF", "1", strconv.Itoa((v.replicas + 1) / 2), "0"}
	}
	return e
}
